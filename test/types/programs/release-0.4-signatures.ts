/**
 * The parameter and result types that release 0.4 declared. Don't change them to suit new types.
 *
 * A narrower result is not harmless: a variable whose type was inferred from it no longer takes the declared type.
 */
import type * as h from "hearsay";
import { createPeer, createSeed, createTestNetwork } from "hearsay";
import type * as admin from "hearsay/admin";
import { createAdmin, serveAdmin } from "hearsay/admin";
import { type PeerTracing, type TraceOptions, tracePeer } from "hearsay/otel";
import { type RedisOptions, type RedisServer, serveRedis } from "hearsay/redis";
import type * as sim from "hearsay/sim";
import { runScenario, shrinkScenario, swarmScenario } from "hearsay/sim";

/** Any value of a type. */
declare function of<Type>(): Type;
/** Like `let variable: Declared = call`, and `let variable = call; variable = declared`. */
declare function returns<Declared>(): <Result extends Declared>(
  result: Result,
  ...isNarrower: [Declared] extends [Result] ? [] : [never]
) => void;
declare const peer: h.Peer;
declare const payload: string | Uint8Array;

// The helper must notice a result that has become narrower.
// @ts-expect-error
returns<h.PeerState>()(of<h.NativePeerState>());

type Stream = AsyncGenerator<h.Answer, void, void>;
type Owner = h.NativePeerState | undefined;
type Dead = h.PeerEventMap["dead"];

returns<Promise<h.Published>>()(peer.publish("t", payload, of<h.PublishOptions>()));
returns<Promise<h.Queued>>()(peer.enqueue("t", payload, of<h.EnqueueOptions>()));
returns<Promise<void>>()(peer.send(peer.id, "t", payload, of<h.SendOptions>()));
returns<Promise<h.Answer>>()(peer.request("t", payload, of<h.RequestOptions>()));
returns<Stream>()(peer.requestStream("t", payload, of<h.RequestOptions>()));
returns<Promise<h.Answer>>()(peer.dispatch("t", payload, of<h.DispatchOptions>()));
returns<() => void>()(peer.work("t", of<h.Worker>(), of<h.WorkOptions>()));
returns<Promise<h.Answers>>()(peer.ask("t", payload, of<h.AskOptions>()));
returns<() => void>()(peer.answer("t", of<h.QuestionHandler>()));
returns<Promise<h.NativePeerState[]>>()(peer.findPeers(of<h.FindOptions>()));
returns<h.NativePeerState[]>()(peer.mayAnswer("t"));
returns<Promise<h.TopicsSurvey>>()(peer.topics(of<h.TopicsOptions>()));
returns<h.TopicsSurvey>()(await peer.topics());
returns<h.TopicState[]>()(peer.ownTopics());
returns<() => void>()(peer.intercept(of<h.Interceptor>()));
returns<Owner>()(peer.owner("key", { where: of<h.PeersWhere>() }));
returns<() => void>()(peer.follow("key", of<(owner: Owner) => void>()));
returns<h.Latest>()(peer.latest("map", of<h.LatestOptions>()));
returns<h.Presence>()(peer.presence("map"));
returns<h.Subscription>()(peer.subscribe("t", of<h.SubscribeOptions>()));
returns<h.Listening>()(peer.listen("t", of<h.MessageHandler>(), of<h.MessageListenOptions>()));
returns<() => void>()(peer.on("dead", of<h.Listener<Dead>>(), of<h.ListenOptions>()));
returns<Promise<Dead>>()(peer.once("dead", of<h.ListenOptions>()));
returns<h.NeighborState[]>()(peer.neighbors());
returns<h.PeerState[]>()(peer.peers({ where: of<h.PeersWhere>() }));
returns<Promise<h.PeerState[]>>()(peer.ready(of<h.ReadyOptions>()));
returns<h.PeerCounters>()(peer.counters());
returns<Promise<void>>()(peer.close(of<h.CloseOptions>()));
returns<Promise<void>>()(peer.drain(of<h.DrainOptions>()));
returns<Promise<h.Peer>>()(createPeer(of<h.PeerOptions>()));
returns<Promise<h.Seed>>()(createSeed(of<h.CreateSeedOptions>()));
returns<Promise<h.TestNetwork>>()(createTestNetwork(of<h.TestNetworkOptions>()));
returns<h.Peer>()(of<h.TestNetwork>().addPeer(of<h.TestPeerOptions>()));
returns<Promise<void>>()(of<h.TestNetwork>().until(of<() => boolean>(), of<h.UntilOptions>()));
returns<admin.Admin>()(createAdmin(peer, of<admin.CreateAdminOptions>()));
returns<Promise<admin.AdminServer>>()(serveAdmin(peer, of<admin.ServeAdminOptions>()));
returns<Promise<RedisServer>>()(serveRedis(peer, of<RedisOptions>()));
returns<PeerTracing>()(tracePeer(peer, of<TraceOptions>()));
returns<sim.ScenarioReport>()(runScenario(of<sim.Scenario>(), of<sim.RunOptions>()));
returns<sim.Scenario>()(swarmScenario(1, of<sim.SwarmLimits>()));
returns<Promise<sim.Scenario>>()(shrinkScenario(of<sim.Scenario>(), () => true, of<sim.ShrinkOptions>()));

// Results that are replaced, merged and filtered.
export let topics = await peer.topics();
if (topics.missing?.length) topics = await of<Promise<h.TopicsSurvey>>();
topics = topics.filter(({ peer }) => !peer.isSelf);
topics = Object.assign(of<h.PeerTopics[]>(), { missing: of<h.MissingAnswer[]>() });
export const history = [await peer.topics()];
history.push(of<h.TopicsSurvey>(), []);
export const cache = new Map([["now", peer.topics()]]).set("before", of<Promise<h.TopicsSurvey>>());
export const spelledOut: h.PeerTopics[] & { readonly missing?: readonly h.MissingAnswer[] } = of<h.TopicsSurvey>();
export let counters = peer.counters();
counters = { delivered: 0, published: 0, duplicates: 0, gaps: 0 };
counters = { ...counters, ...of<Partial<h.PeerCounters>>() };
