/** `hearsay/queue`: durable job queues, replicated among the application's own processes. */
import type { Peer } from "../api/peer.js";
import { openOnDisk } from "./entry/file-storage.js";
import type { Queue, QueueOptions } from "./types.js";

export type { AddedData } from "../api/added.js";
export { type DeletionResult, deleteQueue } from "./entry/delete-queue.js";
export { listQueues } from "./entry/open-queue.js";
export { recoverQueue } from "./entry/recover-queue.js";
export { type RetirementResult, reinstateDirectory, retireDirectory } from "./entry/retire-directory.js";
export { localQueues } from "./local-queues.js";
export type {
  AddDefaults,
  AddOptions,
  EvictedJobs,
  FailedJob,
  FailedOptions,
  Job,
  JobChanges,
  JobDefaults,
  JobHandler,
  JobInfo,
  JobListState,
  JobName,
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
  QueueStorage,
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
  WithData,
} from "./types.js";

/**
 * Opens a queue whose jobs outlive the process that adds them. It reads the file, but waits for no other process.
 *
 * ```ts
 * const peer = await createPeer({ dataDir: "data" });
 * const mail = await openQueue<{ to: string }>(peer, "mail");
 * mail.work((job) => send(job.data.to), { concurrency: 4 });
 * await mail.addJson({ to: "ann@example.com" });
 * ```
 *
 * @typeParam Value - the type of the payloads. Default: `unknown`
 * @typeParam Result - the type of what handlers return. Default: `unknown`
 * @param name - 1 to 200 bytes of UTF-8, without `*` at the end
 * @throws HearsayError as a rejection: `storage` if the file can't be used; `bad-topic`, `bad-option`, `closed`
 */
export function openQueue<Value = unknown, Result = unknown>(
  peer: Peer,
  name: string,
  options: QueueOptions = {},
): Promise<Queue<Value, Result>> {
  return openOnDisk(peer, name, options);
}
