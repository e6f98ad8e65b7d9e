/** Code that compiled with release 0.3, beyond `topics.ts` and `untyped.ts`. Don't change it to suit new types. */
import {
  type Answer,
  addMetrics,
  type CloseOptions,
  createPeer,
  type EnqueueOptions,
  type Exchange,
  type Interceptor,
  type Job,
  json,
  type Listening,
  type MessageHandler,
  type NativePeerState,
  type Peer,
  type PeerCounters,
  type PeerOptions,
  type PeerState,
  type PeerTopics,
  type QuestionHandler,
  type ReceivedMessage,
  type SendOptions,
  type Worker,
} from "hearsay";
import { createAdmin, registerMetrics, serveAdmin } from "hearsay/admin";
import { HearsayPubSub } from "hearsay/graphql";
import { tracePeer } from "hearsay/otel";
import { serveRedis } from "hearsay/redis";
import { Registry } from "prom-client";

declare const peer: Peer;
declare const state: PeerState;

// `listen` as a text.
const text: string = process.env.LISTEN ?? ":7946";
await createPeer({ listen: text });
await createPeer({ listen: "0.0.0.0:7946-7955" });
await createPeer({ listen: text === "" ? { port: 7946, lastPort: 7955 } : text });
export function portOf({ listen }: PeerOptions): number | undefined {
  return typeof listen === "string" ? Number(/\d+$/.exec(listen)) : listen?.port;
}
export function withHost({ listen }: PeerOptions): PeerOptions {
  return { listen: typeof listen === "object" ? { ...listen, host: "::" } : listen };
}
// @ts-expect-error
await createPeer({ listen: 7946 });
// @ts-expect-error
await createPeer({ listen: { prot: 7946 } });
// @ts-expect-error
await createPeer({ listen: [":7946"] });

// The fields that came with this release.
export const flags: boolean[] = [state.isObserver, state.isDialable];
export const changed: PeerState = { ...state, isObserver: true, isDialable: false };
export const owner: NativePeerState | undefined = peer.owner("key");
export const headersOf = (message: ReceivedMessage) => Object.values(message.headers).map((value) => value?.length);

// Generic names.
export async function calls<Name extends "a" | "b">(name: Name): Promise<Answer[]> {
  peer.work(name, (job) => job.text());
  peer.listen([name], (message) => message.text());
  await peer.enqueue(name, "text");
  for await (const piece of peer.requestStream(name)) piece.text();
  return [await peer.request(name), await peer.request(name, json(1)), await peer.dispatch(name, "text")];
}
interface Topics {
  orders: { id: number };
  price: Exchange<string, number>;
}
export async function typed<Name extends keyof Topics>(own: Peer<Topics>, name: Name): Promise<string[]> {
  own.listen(name, (message) => message.topic);
  own.listen("orders", (message) => message.json().id.toFixed());
  own.answer("price", (question) => json(question.text().length));
  return [(await own.request("price", "tea")).json().toFixed()];
}
export const start = <Own extends Topics>(options: PeerOptions): Promise<Peer<Own>> => createPeer<Own>(options);

// Handlers and options with names.
const onOrder: MessageHandler<{ id: number }> = (message) => message.json().id;
const onPrice: QuestionHandler = async ({ signal }) => String(signal.aborted);
const onJob: Worker = (job: Job) => String(job.attempt);
const interceptor: Interceptor = { handling: (_call, next) => next() };
export const ends: (() => void)[] = [peer.answer("a", onPrice), peer.work("a", onJob), peer.intercept(interceptor)];
export const listening: Listening = (peer as Peer<Topics>).listen("orders", onOrder);
const sendOptions: SendOptions = { headers: { a: "b" }, inParts: true };
const enqueueOptions: EnqueueOptions = { ...sendOptions, to: state.id, signal: AbortSignal.timeout(1) };
await peer.send(state.id, "a", "b", sendOptions);
await peer.enqueue("a", "b", enqueueOptions);
const closeOptions: CloseOptions = { timeoutMs: 1_000 };
await peer.close(closeOptions);
await peer.close.bind(peer)(closeOptions);
export const close = (...args: Parameters<Peer["close"]>) => peer.close(...args);
await close({ timeoutMs: 0 });
// @ts-expect-error
await peer.close({ timeout: 1_000 });

// Test doubles.
const counters: PeerCounters = { delivered: 0, published: 0, duplicates: 0, gaps: 0 };
declare const topics: PeerTopics[];
declare const answer: Answer;
export const double: Pick<Peer, "counters" | "topics" | "findPeers" | "drain" | "work"> = {
  counters: () => counters,
  topics: async () => topics,
  findPeers: async () => [],
  drain: async () => {},
  work: () => () => answer.text(),
};

// The other entry points.
await serveAdmin(peer, { port: 0 });
createAdmin(peer, { auth: "application" });
registerMetrics(peer, new Registry());
addMetrics(peer, []);
tracePeer(peer);
await serveRedis(peer, { port: 0 });
new HearsayPubSub(peer, {
  serializer: (value) => Buffer.from(String(value)),
  deserializer: (content) => (typeof content === "string" ? content : content.readUInt8(0)),
});
new HearsayPubSub(peer, { deserializer: (content: Buffer) => content.length });

// The members that this release has added are required, and its jobs have no `drainSignal`.
declare const message: ReceivedMessage;
type Noted = { readonly headers: Readonly<Record<string, string>>; readonly expiresAt: number | undefined };
export const noted: [Noted & { partCount: number }, Noted] = [message, answer];
export const readable: { ready(): Promise<void> } = peer.subscribe("a");
export const job: Job = Object.assign(message, { signal: AbortSignal.abort(), attempt: 1 });
export const withHeaders: Answer = Object.assign(answer, { headers: { a: "b" } });
export const pairs: [string, string][] = Object.entries({ ...message.headers, ...answer.headers });
export const trace: string | undefined = message.headers.traceparent;
export const parts: number = message.partCount;
export const ownerId: string = peer.owner("key")!.id;
await peer.publish("a", "b", { headers: message.headers });
await peer
  .subscribe("a")
  .ready()
  .then((nothing) => nothing);
// @ts-expect-error
message.headers.traceparent = "";

// An owner has an id, also in a wrapper and in a double.
export const ownerIds: (string[] | undefined)[] = ["a"].map((key) =>
  peer
    .owner(key)
    ?.id.split("")
    .map((one) => one),
);
export const idOfOwner = (owner: NonNullable<ReturnType<Peer["owner"]>>): string => owner.id;
peer.follow("a", (owner) => owner?.id.split("").map((one) => one));
export const owning: Pick<Peer, "owner" | "follow">[] = [
  { owner: (...all) => peer.owner(...all), follow: (...all) => peer.follow(...all) },
  {
    owner: (key, options) => peer.owner(key, { where: options?.where }),
    follow: (key, listener) => () => listener(peer.owner(key)),
  },
  { owner: peer.owner.bind(peer), follow: peer.follow.bind(peer) },
];

// Each counter is a number.
export const counter = (name: keyof PeerCounters): number => peer.counters()[name];
export const growth = (before: PeerCounters, name: keyof PeerCounters): number => counters[name] - before[name];
export const generic = <Name extends keyof PeerCounters>(name: Name): number => peer.counters()[name];
export const byName: Record<string, number> = { ...peer.counters() };
export const printed: string[] = Object.values({ ...counters }).map((value) => value.toFixed());
