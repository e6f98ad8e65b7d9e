/** Generic wrappers, options and test doubles that compiled with release 0.2. Don't change them to suit new types. */
import {
  type Address,
  type Answers,
  ClassicPeer,
  type CreateSeedOptions,
  createPeer,
  createSeed,
  createTestNetwork,
  type Gap,
  HearsayError,
  json,
  type Latest,
  type MissingAnswer,
  type Peer,
  type PeerCounters,
  type PeerEventMap,
  type PeerId,
  type PeerOptions,
  type PeerState,
  type PeersWhere,
  type Presence,
  type Published,
  type PublishOptions,
  peerDefaults,
  type ReceivedMessage,
  type Responder,
  type SubscribeOptions,
  type Subscription,
} from "hearsay";
import { hearsayBusDriver } from "hearsay/bentocache";
import { hearsay } from "hearsay/crossws";
import { HearsayPubSub, type HearsayPubSubOptions } from "hearsay/graphql";
import { HearsayTransporter } from "hearsay/moleculer";
import { mqemitter } from "hearsay/mqemitter";
import { ClientHearsay, type HearsayContext, ServerHearsay } from "hearsay/nestjs";
import { HearsayRunCoordinator } from "hearsay/node-cron";
import { HearsayMessageProvider } from "hearsay/qified";
import { at, crash, runScenario, scenario, these } from "hearsay/sim";
import { createAdapter } from "hearsay/socket.io";

declare const peer: Peer;
declare const id: PeerId;
declare const address: Address;

// Topics whose names are type parameters, enums or templates.
export class Bus<Events extends Record<string, unknown>> {
  emit<Name extends keyof Events & string>(name: Name, event: Events[Name], options?: PublishOptions) {
    return peer.publish(name, json(event), options);
  }
  tell<Name extends Extract<keyof Events, string>>(name: Name, event: Events[Name]): Promise<void> {
    return peer.send(id, name, JSON.stringify(event));
  }
  async *read<Name extends keyof Events & string>(
    name: Name,
    options?: SubscribeOptions,
  ): AsyncGenerator<Events[Name]> {
    for await (const message of peer.subscribe(name, options)) yield message.json<Events[Name]>();
  }
  async gather<Name extends keyof Events & string>(name: Name): Promise<Events[Name][]> {
    const { answers } = await peer.ask(name, "");
    return answers.map((answer) => answer.json<Events[Name]>());
  }
  serve<Name extends keyof Events & string>(name: Name, reply: (event: Events[Name]) => Promise<unknown>): () => void {
    return peer.answer(name, async (question) => json(await reply(question.json())));
  }
}
export function generic<Name extends "a" | "b", Prefix extends string>(name: Name, prefix: Prefix, given: Responder) {
  peer.answer(name, () => "text");
  peer.answer(name, () => undefined);
  peer.answer(`${prefix}/${name}` as const, given);
  const subscription: Subscription = peer.subscribe(`${prefix}/*` as const);
  const answers: Promise<Answers> = peer.ask(prefix, new Uint8Array(1));
  return [subscription, answers, peer.publish(prefix, name)];
}
enum Topic {
  Orders = "orders",
}
await peer.publish(Topic.Orders, "text");
peer.subscribe(Topic.Orders);
export const many: Subscription[] = ["a", "b"].map((topic) => peer.subscribe(topic));
export const through = <Own extends Peer>(own: Own) => [own.publish("a", "b"), own.subscribe("a"), own.ask("a")];
export const decode = <Value>(message: ReceivedMessage): Value => message.json<Value>();
export const encode = <Value>(value: Value): Uint8Array => json(value);
export function onEvent<Type extends keyof PeerEventMap>(type: Type, listener: (event: PeerEventMap[Type]) => void) {
  return peer.on(type, listener);
}

// Types that are derived from methods.
const derived: ReturnType<Peer["subscribe"]> = peer.subscribe("a");
for await (const message of derived) message.json<{ item: string }>().item.toUpperCase();
const gathered: Awaited<ReturnType<Peer["ask"]>> = await peer.ask("a");
gathered.answers[0]?.json<number>().toFixed();
const responder: Parameters<Peer["answer"]>[1] = (question) => question.text();
peer.answer("a", responder);
export const send = (...args: Parameters<Peer["send"]>) => peer.send(...args);
export const subscribe = (...args: Parameters<Peer["subscribe"]>): Subscription => peer.subscribe(...args);

// Methods as listeners, and the peer as data.
process.once("SIGTERM", peer.close.bind(peer));
process.once("beforeExit", peer.close.bind(peer));
export const shown: { id: string; address: string; network: string } = { ...peer };

// Options that are read and changed.
export function onPort(options: PeerOptions, port: number): PeerOptions {
  const { host = "127.0.0.1" } = options.listen ?? {};
  return { ...options, listen: { ...options.listen, host, port: options.listen?.port ?? port } };
}
const place: NonNullable<PeerOptions["listen"]> = { port: 7946 };
const seedOptions: CreateSeedOptions = { listen: place, onEvent: (event) => console.log(event.type) };
await using seed = await createSeed(seedOptions);
await createPeer({ ...onPort({}, 0), seeds: [seed.address], config: { broadcast: { ...peerDefaults.broadcast } } });
export const classic = (peer: ClassicPeer) => peer instanceof ClassicPeer && peer.neighbors().map(String);

// Test doubles.
const state: PeerState = {
  id,
  address,
  dialect: "native",
  status: "alive",
  epoch: 1,
  incarnation: 0,
  tags: {},
  secrets: [],
  since: 1,
  seenAt: undefined,
  rttMs: undefined,
  isSelf: false,
};
export const died: PeerEventMap["dead"]["peer"] = { ...state, status: "dead" };
export const missing: MissingAnswer = { peer: state, reason: "timeout", message: "late" };
export const where: PeersWhere = (one) => one.tags.role === state.tags.role;
const counters: PeerCounters = { delivered: 0, published: 0, duplicates: 0, gaps: 0 };
declare const published: Published;
export const double: Pick<Peer, "id" | "address" | "peers" | "ready" | "counters" | "publish" | "ask" | "close"> = {
  id,
  address,
  peers: () => [state],
  ready: async () => [state],
  counters: () => counters,
  publish: async (_topic: string, _payload: Uint8Array | string) => published,
  ask: async () => ({ answers: [], missing: [missing] }),
  close: async () => {},
};
export const recording: Pick<Peer, "publish" | "send"> = {
  publish: (topic, payload, options) => peer.publish(topic.toUpperCase(), payload.slice(1), options),
  send: (to, topic, payload) => peer.send(to, `test/${topic}`, payload),
};

// Maps, events, errors and the simulator.
const settings: Latest = peer.latest("settings", { file: "settings.map" });
settings.set("mode", json({ fast: true }));
settings.get("mode")?.json<{ fast: boolean }>().fast.valueOf();
const room: Presence = peer.presence("room");
export const present: PeerState[] = room.list().map((entry) => entry.peer);
peer.on("gap", (gap: Gap) => gap.count.toFixed());
export const isAlone = (error: unknown) => error instanceof HearsayError && error.code === "alone";
const network = await createTestNetwork({ peers: 2 });
network.crash(network.addPeer({ tags: { role: "worker" } }));
runScenario(scenario({ peers: 3, steps: [at(1_000, crash(these(2)))] })).violations.map(({ message }) => message);

// Adapters.
new HearsayPubSub(peer, { serializer: (value) => JSON.stringify(value), deserializer: (text) => JSON.parse(text) });
export const codec: HearsayPubSubOptions = { deserializer: (text: string) => text.split(",") };
createAdapter(peer);
hearsay({ peer, channel: "chat" });
hearsayBusDriver({ peer });
mqemitter({ peer });
new HearsayTransporter(peer);
new HearsayRunCoordinator(peer);
new HearsayMessageProvider(peer);
new ServerHearsay({ peer });
new ClientHearsay({ peer });
export const messageOf = (context: HearsayContext): ReceivedMessage => context.getMessage();
