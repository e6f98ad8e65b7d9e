/**
 * All that BullMQ's backend and the operator's tools use of the queue beyond its public API. The linter keeps them from
 * importing its inner files, so whatever is not listed here can change without them.
 *
 * This file must only re-export: the bundler skips it, so that an importer loads just the modules that it uses.
 */

export { firstReaching } from "../../protocol/core/collections/binary-search.ts";
export { BusySet } from "../../protocol/core/collections/busy-map.ts";
export { Directory } from "../engine/directory.ts";
export { keepAlone } from "../engine/memory/lone-replica.ts";
export { olderReleaseAt } from "../engine/older-processes.ts";
export { afterElapsed, type CommandOptions, callNameOf } from "./client/client.ts";
export { errorOf, queueClosedError } from "./client/errors.ts";
export { heapBudget } from "./client/heap-budget.ts";
export { runInJobContext } from "./client/job-context.ts";
export {
  countSchedules,
  readLog,
  readNames,
  readRange,
  readScheduleRange,
  readSchedules,
  type Send,
  sweep,
} from "./client/paging.ts";
export { Transfer } from "./client/transfer.ts";
export { Endpoint, type LockUser } from "./endpoint/endpoint.ts";
export { checkDeletable, deleteVisited } from "./entry/delete-queue.ts";
export { openOnDisk, storeDirectory } from "./entry/file-storage.ts";
export { checkedJob } from "./entry/handle.ts";
export { type FactoryQueues, keepInMemory } from "./entry/keep-in-memory.ts";
export { checkNotStore, listQueuesAndStores } from "./entry/open-queue.ts";
export { recoverQueue } from "./entry/recover-queue.ts";
export { refuseFolder } from "./entry/removed-options.ts";
export { type StagedJob, stageJob } from "./entry/staged-job.ts";
export { checkedScheduleName, checkedSettings, timingOf } from "./entry/stored-options.ts";
export {
  checkHasReplica,
  listQueuesAndStoresWithin,
  listQueuesWithin,
  visitQueue,
  withVisitor,
} from "./entry/visit-queue.ts";
export { describeFirstStartWait } from "./group/first-start-wait.ts";
export type { Group } from "./group/group.ts";
export { memberOf, queuePrefix, replicasOf } from "./group/members.ts";
export { isBullmqName, Requests } from "./group/storage-requests.ts";
export { hasQueueListener, repeatedCrashes, warnOfUnheard } from "./group/unheard-failures.ts";
export {
  describeShortage,
  ownServicesOf,
  runningReplicasIn,
  voterShortageOf,
} from "./group/voter-shortage.ts";
export { LastingTroubles } from "./health/lasting-troubles.ts";
export { publishedForMs } from "./health/trouble-watch.ts";
export {
  damageOf,
  disagreementOf,
  shortageOf,
  storedJobsOf,
  type Trouble,
  troublesOf,
  upgradeTroubleOf,
} from "./health/troubles.ts";
export { localQueues, noteWorker, registryOf, upgradeWaitOf } from "./local-queues.ts";
export { type Activity, type ActivitySample, activitySteps, activityStepsMs, thinned } from "./model/activity.ts";
export { type AttributeName, type AttributeValues, attributeRecords, logFloor, logPrefix } from "./model/attributes.ts";
export type { EntryKind } from "./model/entries.ts";
export { databaseLabel, isDatabaseLabel } from "./model/entries.ts";
export { type EventHead, idsPerMs } from "./model/events.ts";
export { type Item, isJob, scheduleIn, splitName, type WholeJob, withProducers } from "./model/export-items.ts";
export {
  type Child,
  type ChildState,
  childAttribute,
  childrenDetail,
  childrenEndAttribute,
  childrenMax,
  childStates,
  decodeChild,
  encodeChild,
  type FlowPlace,
  type FlowRefusal,
  failureRules,
  type JobAddress,
  type ParentLink,
} from "./model/flows.ts";
export { footprintOf } from "./model/footprint.ts";
export { lockPrefix, type RawValueRecord, type ValueRecord } from "./model/key-records.ts";
export type { MissingJobs } from "./model/missing-jobs.ts";
export {
  type AttributeRecord,
  awaitsChildren,
  contentBytes,
  type DedupeMode,
  dedupeRoles,
  defaultAttempts,
  defaultBackoff,
  durationMaxMs,
  type EntryRecord,
  type EventRecord,
  extensionOf,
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
} from "./model/records.ts";
export type { ScheduleEntry } from "./model/schedule-entry.ts";
export {
  commandFor,
  contentOf,
  isStore,
  queueOfStore,
  storeNameMaxBytes,
  storeOfQueue,
  titleOf,
} from "./model/store-name.ts";
export { truncate } from "./model/truncate.ts";
export { type JobView, viewsOf } from "./model/views.ts";
export {
  badOption,
  checkedKey,
  checkedPriority,
  checkName,
  integer,
  jobOf,
  keyMaxBytes,
  optionsOf,
  replicaSettingsOf,
  waitMsOf,
} from "./options.ts";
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
  type TransactionStep,
} from "./protocol/commands.ts";
export { nextDueAt } from "./schedules/timing.ts";
export type { Claims, Grant } from "./worker/claims.ts";
export { JobSnapshot } from "./worker/jobs.ts";
export { warnOfLossyResult } from "./worker/lossy-result.ts";
export { framesOf, messageOf } from "./worker/thrown.ts";
