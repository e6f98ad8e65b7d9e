/** What the checker does with a queue after the last fault. */

import type { QueueStatus } from "../../../src/durable/queue/types.ts";
import { callsSettle } from "../common/checks/calls.ts";
import { hadOutage } from "../common/checks/conditions.ts";
import { boundedConcurrency } from "../common/checks/jobs.ts";
import { membersConverge } from "../common/checks/members.ts";
import { type Check, type Eventually, type Phase, type Violation, violation } from "../common/checks/violation.ts";
import type { Cluster } from "../common/cluster.ts";
import { copiesAreEqual, databasesAreIdentical } from "../common/databases.ts";
import { type CallRecord, type History, isBefore, type LineOf, type ProcessRecord } from "../common/history.ts";
import type { Call } from "../common/plan.ts";
import type { WorkloadChecks } from "../common/run.ts";
import { attemptsCount, failedListIsTrue, noEarlyStart, noJobRepeated } from "./attempts.ts";
import { farMs } from "./client.ts";
import { deduplication, errorsHaveCauses, pauseHolds, resumeHolds, retryAndRemove } from "./commands.ts";
import { maxJobsOf, repairMs, wasDisturbed } from "./conditions.ts";
import { pauseRepeatsNoJob, stalledReplicaIsReplaced } from "./declared-pauses.ts";
import { drainFinishes, drainReportsLosses, type JobTally, noJobLost, tallyJobs } from "./durability.ts";
import { fileHasOneOwner, finishedStaysFinished } from "./files.ts";
import { gracefulStopRepeatsNothing, interruptionIsFree } from "./graceful-stops.ts";
import { eachJobIsSentOnce, reportNamesOnlyLosses } from "./handover.ts";
import { callsOf } from "./jobs.ts";
import { conflictsHaveOneWinner, keysFindTheirJobs } from "./keys.ts";
import { globalConcurrency, rateLimitHolds } from "./limits.ts";
import { firstFatalLossOf } from "./majorities.ts";
import { noMixedCalls, sidesRemember } from "./model/merges.ts";
import { type Coverage, coverageOf, likeASingleServer } from "./model/single-server.ts";
import { completedJobsAreKept, retentionIsBounded } from "./retention.ts";
import { oneRunEachTime, runsAreDue, schedulesGoOn, schedulesSurvive } from "./schedules.ts";
import { dueJobsStart } from "./stalls.ts";
import { isProtected } from "./volumes.ts";
import { waitsAreTrue, waitsEnd } from "./waits.ts";

/** A call may have removed the job, a full queue evicted it, or a fault lost or failed it. */
function mayBeGone(history: History, _add: CallRecord, line: LineOf): boolean {
  const claimsLoss = line.event === "waited" && line.code === "gone";
  return (
    callsOf(history, "remove").length > 0 ||
    callsOf(history, "add").length >= maxJobsOf(history) ||
    (wasDisturbed(history, 0, line.at) && !(claimsLoss && isProtected(history)))
  );
}

/** These must hold for every history with a queue. */
const queueSafety: readonly Check[] = [
  likeASingleServer,
  sidesRemember,
  noMixedCalls,
  noJobLost,
  noJobRepeated,
  noEarlyStart,
  attemptsCount,
  failedListIsTrue,
  retryAndRemove,
  pauseHolds,
  deduplication,
  errorsHaveCauses,
  boundedConcurrency,
  drainReportsLosses,
  drainFinishes,
  interruptionIsFree,
  gracefulStopRepeatsNothing,
  eachJobIsSentOnce,
  reportNamesOnlyLosses,
  finishedStaysFinished,
  fileHasOneOwner,
  dueJobsStart,
  stalledReplicaIsReplaced,
  pauseRepeatsNoJob,
  keysFindTheirJobs,
  conflictsHaveOneWinner,
  retentionIsBounded,
  completedJobsAreKept,
  oneRunEachTime,
  runsAreDue,
  schedulesSurvive,
  globalConcurrency,
  rateLimitHolds,
  waitsAreTrue(mayBeGone),
  databasesAreIdentical,
];

/**
 * The most runs of one job: far more than any plan's attempts and retries. Without a limit, a job that runs forever
 * would count as progress.
 */
const runsMax = 100;
const dayMs = 86_400_000;

/** Waits until the queue has done its work, adds a job from each process, and reads the failed list. */
function queueRecovery(cluster: Cluster, eventually: Eventually): Phase[] {
  const { history } = cluster;
  const sendCommand = ({ number }: ProcessRecord, ...calls: Call[]): void =>
    cluster.sendCommand(number, { do: "calls", stages: calls.map((call) => [call]) });
  const settle = async (...more: Check[]): Promise<Violation[]> => {
    const checks = [callsSettle, membersConverge, replicasConverge, ...more];
    const stalled = await eventually([
      () => (endlessJobs(history).length > 0 ? [] : checks.flatMap((check) => [...check(history)])),
    ]);
    return [...endlessJobs(history), ...stalled];
  };
  const isPaused = (): boolean => statusOf(history)?.isPaused === true;
  // The work is never done while a schedule exists.
  const endSchedules: Phase[] = [
    () => settle(),
    () => {
      sendCommand(usersOf(history)[0]!, { kind: "schedules" });
      return settle(() => (isPaused() ? [] : schedulesGoOn(history)));
    },
    async () => {
      const names = callsOf(history, "schedules").at(-1)?.settled?.schedules ?? [];
      sendCommand(usersOf(history)[0]!, ...names.map((key): Call => ({ kind: "unschedule", key })));
      return [];
    },
  ];
  // The last reads show what has become of each call. Then the jobs that would outlast the run are made due.
  const endDelays: Phase[] = [
    () => {
      sendCommand(usersOf(history)[0]!, ...lastReadsOf(history));
      return settle();
    },
    async () => {
      const hasFarJobs = [...history.calls.values()].some(({ plan }) => (plan.delayMs ?? 0) >= farMs);
      if (hasFarJobs) sendCommand(usersOf(history)[0]!, { kind: "update", delayMs: 0 });
      return [];
    },
  ];
  // An operator recovers only if faults may have destroyed a majority, and only once all other disks are back.
  const recover: Phase = async () => {
    await eventually([]);
    if (firstFatalLossOf(history) === undefined) return [];
    const stalled = await eventually([membersConverge, allAreBack]);
    sendCommand(usersOf(history).find(({ slot }) => slot.store)!, { kind: "recover" });
    return stalled;
  };
  const { features, slots } = history.plan;
  return [
    ...(slots.some(({ store }) => store === "directory") ? [recover] : []),
    ...(features ? [...endSchedules, ...endDelays] : []),
    () => settle(() => (isPaused() ? [] : workIsDone(history))),
    async () => [...resumeHolds(history)],
    async () => {
      if (!isPaused()) return [];
      sendCommand(usersOf(history)[0]!, { kind: "resume" });
      return settle(workIsDone);
    },
    () => {
      cluster.record(0, { event: "phase", phase: "probe" });
      for (const process of usersOf(history)) sendCommand(process, { kind: "add" });
      return settle(workIsDone, waitsEnd, copiesAreEqual);
    },
    () => {
      // The delayed job is left for the last drains to save or report.
      const users = usersOf(history);
      if (features) sendCommand(users[0]!, { kind: "completed" });
      sendCommand(users[0]!, { kind: "failed" }, { kind: "add", delayMs: dayMs });
      return settle();
    },
  ];
}

function lastReadsOf(history: History): Call[] {
  const keys = new Set(callsOf(history, "add").flatMap(({ plan }) => plan.key ?? []));
  const counts = callsOf(history, "count").slice(0, 1);
  return [
    { kind: "settings" },
    ...[...keys].map((key): Call => ({ kind: "get", key })),
    ...counts.map(({ plan }): Call => ({ kind: "count", state: plan.state! })),
  ];
}

function usersOf({ survivors }: History): ProcessRecord[] {
  return survivors.filter(({ slot }) => !slot.isBystander);
}

function statusOf({ survivors }: History): QueueStatus | undefined {
  return survivors.flatMap(({ state }) => state?.queue?.status ?? [])[0];
}

function endlessJobs({ calls }: History): Violation[] {
  return [...calls.values()]
    .filter(
      ({ runs }) =>
        runs.length > runsMax &&
        runs.filter(({ began }) => !began.due || began.job === runs.at(-1)!.began.job).length > runsMax,
    )
    .map(({ name, called, runs }) =>
      violation("attempts count", `${name} runs without end`, called, runs.at(-1)!.began),
    );
}

/** All processes have run without an outage for long enough to elect a leader, if they can. */
function* allAreBack(history: History): Iterable<Violation> {
  const { last } = history;
  for (const { number, spawned, ready = last } of usersOf(history))
    if (last.at < ready.at + repairMs || hadOutage(history, last.at, last.at))
      yield violation("queue finishes", `peer ${number} is not back`, spawned, last);
}

/** All processes agree on one leader, whose followers are in sync up to `copies` and one spare. */
function* replicasConverge(history: History): Iterable<Violation> {
  const users = usersOf(history);
  const status = statusOf(history);
  const lastResult = history.lines.findLast(({ event }) => event === "settled");
  // Where a directory has the queue, the replicas in memory become clients.
  const directories = users.filter(({ slot }) => slot.store === "directory").length;
  const replicas = directories || users.filter(({ slot }) => slot.store).length;
  for (const { number, spawned, state } of users) {
    const wrong = (text: string): Violation =>
      violation("queue finishes", `peer ${number} ${text}`, spawned, state ?? history.last);
    if (status === undefined || state?.queue?.leader !== status.leader) yield wrong("does not know the leader");
    else if (lastResult && isBefore(state, lastResult)) yield wrong("has not reported since the last call");
    else if (state.queue.fileError !== undefined) yield wrong("does not write its file");
    else if (state.queue.status) {
      const synced = status.replicas.filter(({ isSynced }) => isSynced).length;
      // The directory of a bystander is listed too, if its files are those of another network.
      const listed = status.replicas.filter(({ address }) => users.some(({ started }) => started?.address === address));
      const strays = history.survivors.filter(({ slot }) => slot.isBystander && slot.volume !== undefined).length;
      if (
        listed.length !== replicas ||
        status.replicas.length > replicas + strays ||
        synced < Math.min(replicas, status.copies + 1)
      )
        yield wrong("lacks copies");
    }
  }
}

/** Only finished jobs remain, and each follower has as many as the leader. */
function* workIsDone(history: History): Iterable<Violation> {
  const users = usersOf(history);
  const status = statusOf(history);
  const finished = status && status.counts.failed + (status.doubtfulJobs ?? 0) + (status.completedJobs ?? 0);
  for (const user of users) {
    const { number, spawned, state } = user;
    const { role, storedJobs, runningJobs } = state?.queue ?? {};
    const expected = role === "leader" || role === "follower" ? finished : 0;
    if (storedJobs === expected && runningJobs === 0) continue;
    yield violation(
      "queue finishes",
      `peer ${number} stores ${storedJobs} jobs and runs ${runningJobs}, with ${finished} finished`,
      spawned,
      state ?? history.last,
    );
  }
}

/** The counts of a run with a queue. */
export interface QueueTally {
  readonly jobs: JobTally;
  readonly coverage: Coverage;
}

/** The checks of a plan with a queue. */
export const queueChecks: WorkloadChecks<QueueTally> = {
  safety: queueSafety,
  recovery: queueRecovery,
  tally: (history) => ({ jobs: tallyJobs(history), coverage: coverageOf(history) }),
};
