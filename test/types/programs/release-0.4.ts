/** Code that compiled with release 0.4. Don't change it to suit new types. */
import {
  AnswerError,
  createPeer,
  createTestNetwork,
  type ErrorDetail,
  type HandlerErrorEvent,
  type HearsayError,
  type Job,
  type MissingAnswer,
  type NoWorkerEvent,
  type Peer,
  type PeerCounters,
  type PeerTopics,
  type ProcessorModel,
  type ReceivedMessage,
  type TestNetwork,
  type TopicsSurvey,
} from "hearsay";
import { serveRedis } from "hearsay/redis";
import { at, overload, runScenario, scenario, swarmScenario, type WorkReport, workCosts } from "hearsay/sim";

const peer = await createPeer({ maxPauseMs: 20_000 });

// Members that this release declared as optional.
export const dials: number = peer.counters().dials ?? 0;
export const checks: string | undefined = peer.counters().checks?.toFixed();
export const repairs: number = peer.counters().repairs! + 1;
export const read = (name: keyof PeerCounters): number => peer.counters()[name] ?? 0;
export const complete = (counters: Required<PeerCounters>): number => counters.dials * 2;
const survey: TopicsSurvey = await peer.topics();
export const reasons: string[] = survey.missing?.map(({ reason }) => reason) ?? [];
for (const { message } of survey.missing ?? []) message.trim();

// Errors, events and signals.
peer.answer("price", ({ drainSignal }) => {
  drainSignal.throwIfAborted();
  throw new AnswerError("unknown-item");
});
export const detailOf = (failure: HearsayError | MissingAnswer): ErrorDetail | undefined => failure.detail;
peer.on("handler-error", ({ kind }): "answer" | "work" => kind);
peer.on("no-worker", ({ waitingJobs }) => waitingJobs.toFixed());
for (const { id } of peer.mayAnswer("price")) await peer.send(id, "a", "b", { signal: AbortSignal.timeout(1) });

// Test doubles.
const zeros = { delivered: 0, published: 0, duplicates: 0, gaps: 0 };
export const countersWith = (changes: Partial<PeerCounters>): PeerCounters => ({ ...zeros, ...changes });
export const unset: PeerCounters = { ...zeros, dials: undefined };
export const counting: Pick<Peer, "counters"> = { counters: () => ({ ...zeros, dials: undefined }) };
export const mocked: ReturnType<Peer["counters"]>[] = [zeros, unset];
export const copy: PeerCounters = { ...peer.counters(), dials: peer.counters().checks };
export interface OwnCounters extends PeerCounters {
  readonly dials: number;
}
declare const topics: PeerTopics[];
declare const missing: MissingAnswer[];
declare const message: ReceivedMessage;
export class FakePeer implements Pick<Peer, "counters" | "topics" | "mayAnswer"> {
  counters() {
    return { ...zeros, dials: 1, checks: 2, repairs: 3 };
  }
  async topics() {
    return Object.assign(topics, { missing });
  }
  mayAnswer() {
    return [];
  }
}
export const surveys: TopicsSurvey[] = [[], topics, Object.assign(topics, { missing: undefined })];
export const surveying: Pick<Peer, "topics"> = { topics: async () => Object.assign(topics, { missing: undefined }) };
export const mockedSurveys: Awaited<ReturnType<Peer["topics"]>>[] = surveys;
const signal = AbortSignal.abort();
export const job: Job = Object.assign(message, { signal, drainSignal: signal, attempt: 1 });
export const events: [HandlerErrorEvent, NoWorkerEvent] = [
  { type: "handler-error", kind: "work", topic: "a", origin: peer.id, error: null, message: "" },
  { type: "no-worker", topic: "a", waitingJobs: 1, message: "" },
];

// Simulations and the Redis server.
const processors: ProcessorModel = { cores: 2, costs: workCosts };
const network: TestNetwork = await createTestNetwork({ peers: 2, processors });
network.overload(peer, network.busyMs(peer));
const crowded = scenario({ ...swarmScenario(1), processors, steps: [at(0, overload(8, 500))] });
export const work: WorkReport | undefined = runScenario(crowded).work;
await serveRedis(peer, { port: 0, publishCount: "network" });
