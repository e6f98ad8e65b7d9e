/** `hearsay/queue`: durable job queues, replicated among the application's own processes. */
import type { Peer } from "../../peer/api/peer.ts";
import { openOnDisk } from "./entry/file-storage.ts";
import type { Queue, QueueOptions } from "./types.ts";

export { type DeletionResult, deleteQueue } from "./entry/delete-queue.ts";
export { listQueues } from "./entry/open-queue.ts";
export { recoverQueue } from "./entry/recover-queue.ts";
export { type RetirementResult, reinstateDirectory, retireDirectory } from "./entry/retire-directory.ts";
export { localQueues } from "./local-queues.ts";
export type {
  AddDefaults,
  AddOptions,
  EvictedJobs,
  FailedJob,
  FailedOptions,
  FoundingWait,
  Job,
  JobChanges,
  JobDefaults,
  JobHandler,
  JobInfo,
  JobListState,
  JobName,
  JobOptions,
  LocalQueue,
  PurgeOptions,
  Queue,
  QueueCallOptions,
  QueueCounts,
  QueueEvent,
  QueueJob,
  QueueListing,
  QueueOptions,
  QueueSettings,
  QueueSettingsChanges,
  QueueStatus,
  QueueTotals,
  RateLimit,
  RecoveryOptions,
  RecoveryResult,
  ReplicaRole,
  ReplicaStatus,
  Retention,
  ScheduleDefinition,
  ScheduleInfo,
  ScheduleOptions,
  VoterStatus,
  VotingStatus,
} from "./types.ts";

/**
 * Opens a queue whose jobs outlive the process that adds them. It opens the files, but waits for no other process.
 *
 * ```ts
 * const peer = await createPeer({ dataDir: "/var/lib/shop" });
 * const mail = await openQueue<{ to: string }>(peer, "mail");
 * mail.work((job) => send(job.data.to), { concurrency: 4 });
 * await mail.addJson({ to: "ann@example.com" });
 * ```
 *
 * A process or data directory that stores the queue is a replica, and one replica is the leader. The data directories of
 * a service keep all its queues together. A peer can open a queue several times, but has at most one replica and one
 * worker for it. An observer can be a replica, but not a worker.
 *
 * @typeParam Value - the type of the payloads, which nothing checks at run time. Default: `unknown`
 * @typeParam Result - the type of what handlers return. Default: `unknown`
 * @param name - 1 to 200 bytes of UTF-8, without `*` at the end
 * @throws HearsayError as a rejection: `storage` if the files of the data directory are inaccessible, belong to another
 *   network, or have a newer format, all of which leave them unchanged; `bad-topic`, `bad-option`, `closed`
 */
export function openQueue<Value = unknown, Result = unknown>(
  peer: Peer,
  name: string,
  options: QueueOptions = {},
): Promise<Queue<Value, Result>> {
  return openOnDisk(peer, name, options);
}
