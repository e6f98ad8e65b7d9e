/**
 * All that BullMQ's backend and the operator's tools use of the queue beyond its public API. The linter keeps them from
 * importing its inner files, so whatever is not listed here can change without them.
 *
 * This file must only re-export: the bundler skips it, so that an importer loads just the modules that it uses.
 */

export { firstReaching } from "../../protocol/core/collections/binary-search.js";
export { type CommandOptions, callNameOf } from "./client/client.js";
export { queueClosedError } from "./client/errors.js";
export { runInJobContext } from "./client/job-context.js";
export {
  countSchedules,
  readLog,
  readNames,
  readRange,
  readScheduleRange,
  readSchedules,
  type Send,
  sweep,
} from "./client/paging.js";
export { Transfer } from "./client/transfer.js";
export { isBinding, type VoterList } from "./consensus/voter-list.js";
export { Endpoint, type LockUser } from "./endpoint/endpoint.js";
export { checkDeletable, deleteVisited } from "./entry/delete-queue.js";
export { measureHeap, openOnDisk, storeDirectory } from "./entry/file-storage.js";
export { checkedJob } from "./entry/handle.js";
export { checkNotStore, listQueuesAndStores } from "./entry/open-queue.js";
export { recoverQueue } from "./entry/recover-queue.js";
export { refuseFolder } from "./entry/removed-options.js";
export { checkedScheduleName, checkedSettings, timingOf } from "./entry/stored-options.js";
export {
  checkHasReplica,
  listQueuesAndStoresWithin,
  listQueuesWithin,
  visitQueue,
  withVisitor,
} from "./entry/visit-queue.js";
export { DiskBytes } from "./file/disk-bytes.js";
export { DiskFolder } from "./file/disk-folder.js";
export type { FileBytes } from "./file/file-bytes.js";
export { whyForeign } from "./file/format.js";
export { recordsInPage } from "./file/load.js";
export { isLocked } from "./file/lock.js";
export type { QueueFolder } from "./file/queue-folder.js";
export { readHead } from "./file/read-head.js";
export { readOnlyFile } from "./file/read-only-file.js";
export { readPages } from "./file/read-pages.js";
export { describeFoundingWait } from "./group/founding.js";
export type { Group } from "./group/group.js";
export { memberOf, queuePrefix, replicasOf } from "./group/members.js";
export { isBullmqName, Requests } from "./group/storage-requests.js";
export { hasQueueListener, repeatedCrashes, warnOfUnheard } from "./group/unheard-failures.js";
export {
  describeShortage,
  ownServicesOf,
  recoverAloneRemedy,
  runningReplicasIn,
  voterShortageOf,
} from "./group/voter-shortage.js";
export { LastingTroubles } from "./health/lasting-troubles.js";
export { publishedForMs } from "./health/trouble-watch.js";
export {
  damageAt,
  damageOf,
  disagreementOf,
  shortageOf,
  storedJobsOf,
  type Trouble,
  troublesOf,
} from "./health/troubles.js";
export { DirectoryStorage } from "./host/directory-storage.js";
export { storeInMemory } from "./host/memory-storage.js";
export type { StoragePolicy } from "./host/storage-policy.js";
export { StoredQueues } from "./host/stored-queues.js";
export { localQueues, noteWorker, registryOf } from "./local-queues.js";
export { type Activity, type ActivitySample, activitySteps, activityStepsMs, thinned } from "./model/activity.js";
export { type AttributeName, type AttributeValues, attributeRecords, logFloor, logPrefix } from "./model/attributes.js";
export type { EntryKind } from "./model/entries.js";
export { databaseLabel, isDatabaseLabel } from "./model/entries.js";
export { type EventHead, idsPerMs } from "./model/event-log.js";
export { type Item, isJob, scheduleIn, splitName, type WholeJob, withProducers } from "./model/export-items.js";
export { addTo, footprintOf, noFootprint } from "./model/footprint.js";
export { lockPrefix, type ValueRecord } from "./model/key-records.js";
export { type MissingJobs, missingJobsOf } from "./model/missing-jobs.js";
export {
  type AttributeRecord,
  contentBytes,
  type DedupeMode,
  dedupeRoles,
  defaultAttempts,
  defaultBackoff,
  durationMaxMs,
  type EntryRecord,
  type EventRecord,
  idOf,
  isMarkedOverdue,
  isOfBullmq,
  type JobKey,
  type JobRecord,
  type JobSettings,
  keyOf,
  nameOf,
  placements,
  processOf,
  recordBytes,
  runKeyOf,
  runKeyPrefix,
  type StateExtension,
  type StateRecord,
  settingsOf,
} from "./model/records.js";
export type { ScheduleEntry } from "./model/schedule-entry.js";
export { Store } from "./model/store.js";
export {
  commandFor,
  contentOf,
  isStore,
  queueOfStore,
  storeNameMaxBytes,
  storeOfQueue,
  titleOf,
} from "./model/store-name.js";
export { extensionOf } from "./model/transitions.js";
export { truncate } from "./model/truncate.js";
export { type JobView, viewsOf } from "./model/views.js";
export {
  badOption,
  checkedKey,
  checkedPriority,
  checkName,
  integer,
  jobOf,
  optionsOf,
  replicaSettingsOf,
  waitMsOf,
} from "./options.js";
export {
  type ArgsOf,
  type ClaimTerms,
  type CommandName,
  type Destination,
  type ImportCounts,
  type KeyImportCounts,
  lanes,
  lockPollMs,
  type Range,
  type Refusal,
  type ResultOf,
  type Selection,
} from "./protocol/commands.js";
export { nextDueAt } from "./schedules/timing.js";
export type { Claims, Grant } from "./worker/claims.js";
export { JobSnapshot } from "./worker/jobs.js";
export { warnOfLossyResult } from "./worker/lossy-result.js";
export { framesOf, messageOf } from "./worker/thrown.js";
