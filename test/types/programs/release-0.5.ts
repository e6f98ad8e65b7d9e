/** Code that compiled with release 0.5. Don't change it to suit new types. */
import {
  type BackoffOptions,
  createPeer,
  createTestNetwork,
  type DrainHook,
  type Listening,
  type MissingAnswer,
  type Peer,
  type PeerCounters,
  type PeerCounterValues,
  type PeerTopics,
  type TopicsResult,
  type TopicsSurvey,
} from "hearsay";
import { HearsayRunCoordinator } from "hearsay/node-cron";
import {
  type FailedJob,
  type LocalQueue,
  listQueues,
  localQueues,
  openQueue,
  type Queue,
  type QueueCounts,
  type QueueListing,
  type QueueStatus,
  type QueueStorage,
} from "hearsay/queue";

const peer = await createPeer();
/** Any value of a type. */
declare function of<Type>(): Type;

// Members that a peer always sets.
export const result: TopicsResult = await peer.topics<TopicsResult>();
export const reasons: string[] = result.missing.map(({ reason }) => reason);
export const missing: readonly MissingAnswer[] = (await peer.topics()).missing;
export const results: TopicsResult[] = [[], of<PeerTopics[]>(), Object.assign(of<PeerTopics[]>(), { missing })];
export const survey: TopicsSurvey = result;
export const list: PeerTopics[] = result;
export const values: PeerCounterValues = peer.counters();
export const counters: PeerCounters = values;
export const jobs: number[] = peer.ownTopics().map(({ completedJobs, failedJobs }) => completedJobs + failedJobs);
// @ts-expect-error
survey.missing.length;

// Shutdown.
const hook: DrainHook = (signal) => signal.aborted;
for (const remove of [peer.onDrain(hook), peer.onDrain({ backlog: () => 0 })]) remove();
const listening: Listening = peer.listen("t", () => {});
await listening.drain();
export const draining: Pick<Peer, "onDrain"> = {
  onDrain(work) {
    if (typeof work === "function") work(AbortSignal.abort());
    else work.backlog().toFixed();
    return () => {};
  },
};
export class FakePeer implements Pick<Peer, "onDrain"> {
  onDrain(_hook: DrainHook | { backlog(): number }): () => void {
    return () => {};
  }
}
export class LoggingCoordinator extends HearsayRunCoordinator {
  override shouldRun(key: string): Promise<boolean> {
    return super.shouldRun(key);
  }
  override onComplete(key: string): void {
    super.onComplete(key);
  }
}

// Jobs, events and test networks.
await peer.dispatch("t", "", { backoff: of<BackoffOptions>() });
peer.on("duplicate-identity", ({ id, address, epoch, message }) => `${id} ${address} ${epoch.toFixed()} ${message}`);
await (await createTestNetwork({ peers: 2 })).until(async () => true);

// Queues. Each variable also takes the type that this release declared.
export let queue = await openQueue(peer, "mail", { store: true, copies: 1, file: of<string | QueueStorage>() });
queue = of<Queue>();
export let id = await queue.add("", { delayMs: 1, priority: 1, dedupeKey: "a", attempts: 1, timeoutMs: 1, waitMs: 1 });
id = of<string>();
export let counts = await queue.counts();
counts = { waiting: 0, delayed: 0, running: 0, failed: 0 } satisfies QueueCounts;
export let status = await queue.status();
status = of<QueueStatus>();
export let failed = queue.failed();
failed = of<AsyncGenerator<FailedJob, void, void>>();
export let listed = await listQueues(peer);
listed = of<QueueListing[]>();
export let local = localQueues(peer);
local = of<LocalQueue[]>();
export const disk: QueueStorage = {
  path: "mail",
  open: async () => new Uint8Array(),
  append: async () => {},
  replace: async () => {},
  setAside: async () => "mail.damaged",
  close: async () => {},
};
