/** Runs a plan on a back end, and checks its history. */
import { atMostOnce, callsSettle, isExcused, resultOrStatedError } from "./checks/calls.ts";
import { catchUpMs } from "./checks/delays.ts";
import { failuresAreNoticed } from "./checks/detection.ts";
import { exitsLoseNothing } from "./checks/exits.ts";
import { noFalseGap } from "./checks/gaps.ts";
import { incidentsAreContained } from "./checks/incidents.ts";
import { allSlotsWork, boundedConcurrency, firstResultCounts, noIdleWorker, poisonFailsAlone } from "./checks/jobs.ts";
import { dropsAreReported, noIdleDrop } from "./checks/loops.ts";
import { flushesAreShared, latestConverges, presenceConverges } from "./checks/maps.ts";
import { aliveMeansAlive, membersConverge } from "./checks/members.ts";
import {
  acknowledgedMeansDelivered,
  arrivalOrder,
  noSilentLoss,
  noStarvation,
  onceInOrder,
} from "./checks/messages.ts";
import { gracefulShutdown, nothingLeftOver, recordedFailures } from "./checks/processes.ts";
import { callsArrive, handlersKeepUp } from "./checks/progress.ts";
import type { Check, Eventually, Phase, Violation } from "./checks/violation.ts";
import type { Cluster } from "./cluster.ts";
import { handoffsArrive } from "./handoffs.ts";
import type { History } from "./history.ts";
import type { Call } from "./plan.ts";
import { noFalseAddressReport, sharedAddressesAreNamed } from "./shared-addresses.ts";
import { Supervisor } from "./supervisor.ts";

/** These must hold for every history. */
const safety: readonly Check[] = [
  onceInOrder,
  arrivalOrder,
  noStarvation,
  callsArrive,
  handlersKeepUp,
  noFalseGap,
  noIdleDrop,
  atMostOnce,
  resultOrStatedError,
  flushesAreShared,
  firstResultCounts,
  poisonFailsAlone,
  boundedConcurrency,
  noIdleWorker,
  allSlotsWork,
  gracefulShutdown,
  incidentsAreContained,
  exitsLoseNothing,
  aliveMeansAlive,
  failuresAreNoticed,
  noFalseAddressReport,
];
/** These must eventually hold once faults have stopped. */
const liveness: readonly Check[] = [
  callsSettle,
  membersConverge,
  acknowledgedMeansDelivered,
  handoffsArrive,
  noSilentLoss,
  dropsAreReported,
  presenceConverges,
  latestConverges,
];

/**
 * A liveness check fails after this long without a handler run. The longest documented wait is two minutes, for a
 * missing message.
 */
const stallMs = 180_000;
/** A peer keeps an incomplete message in parts for up to 20 minutes, and has a timer for that long. */
const partsKeptMs = 1_200_000;
/** How long each job of the last phase runs: far longer than the round trips that find a free worker. */
const probeJobMs = 3_000;

/** How long peers with a shared address run without faults, so that a false report has time to come. */
const quietMs = 30_000;

/** The result of a run. */
export interface CheckReport {
  readonly violations: readonly Violation[];
  readonly history: History;
  readonly lastedMs: number;
  /** Number of calls by `resolved`, or by the code of their error. */
  readonly outcomes: Readonly<Record<string, number>>;
}

/** What is checked in one kind of plan. `Tally` has the counts that this workload adds to the report. */
export interface WorkloadChecks<Tally extends object = object> {
  readonly safety: readonly Check[];
  /** The phases between the last fault and the final drain. */
  recovery(cluster: Cluster, eventually: Eventually): Phase[];
  tally(history: History): Tally;
}

/** The counts of the workload `peers`. */
export interface PeerTally {
  /** The number of calls whose failure an outage would have excused. */
  readonly excusedCalls: number;
}

/** The checks of the workload `peers`. */
export const peerChecks: WorkloadChecks<PeerTally> = {
  safety,
  recovery,
  tally: (history) => ({ excusedCalls: [...history.calls.values()].filter((call) => isExcused(history, call)).length }),
};

/** The checks of a plan of that workload whose slots share an address. */
export const sharedAddressChecks: WorkloadChecks<PeerTally> = {
  safety: [noFalseAddressReport],
  recovery: (cluster, eventually) => [
    async () => {
      await eventually([]);
      await cluster.advance(quietMs);
      return eventually([sharedAddressesAreNamed]);
    },
  ],
  tally: peerChecks.tally,
};

/** Plays the steps, waits for recovery, verifies that everything works again, and drains all processes. */
export async function runPlan<Tally extends object>(
  cluster: Cluster,
  checks: WorkloadChecks<Tally>,
): Promise<CheckReport & Tally> {
  const { history } = cluster;
  const supervisor = new Supervisor(cluster);
  const eventually: Eventually = (awaited, limitMs = stallMs) =>
    waitFor(cluster, supervisor, awaited, limitMs + catchUpMs(history));
  const phases: readonly Phase[] = [
    async () => {
      await supervisor.play();
      cluster.record(0, { event: "phase", phase: "recovery" });
      return [];
    },
    ...checks.recovery(cluster, eventually),
    () => {
      cluster.record(0, { event: "phase", phase: "shutdown" });
      supervisor.shutDown();
      return eventually([callsSettle, nothingLeftOver]);
    },
  ];
  let violations: Violation[] = [];
  for (const phase of phases) if (violations.length + history.failures.length === 0) violations = await phase();
  // A failure cuts the history short, so other checks would only report its consequences.
  violations =
    history.failures.length > 0 ? [...recordedFailures(history)] : [...run(checks.safety, history), ...violations];
  const outcomes: Record<string, number> = {};
  for (const { settled } of history.calls.values())
    if (settled) outcomes[settled.code] = (outcomes[settled.code] ?? 0) + 1;
  return { violations, history, lastedMs: cluster.now, outcomes, ...checks.tally(history) };
}

function recovery(cluster: Cluster, eventually: Eventually): Phase[] {
  return [
    () => eventually(liveness),
    () => {
      const hadParts = [...cluster.history.calls.values()].some(({ plan }) => plan.inParts);
      return eventually([nothingLeftOver, ...liveness], stallMs + (hadParts ? partsKeptMs : 0));
    },
    () => {
      probe(cluster);
      return eventually(liveness);
    },
  ];
}

function run(checks: readonly Check[], history: History): Violation[] {
  return checks.flatMap((check) => [...check(history)]);
}

/** Lets time pass until the checks hold. @returns their violations, if the system has stalled instead */
async function waitFor(
  cluster: Cluster,
  supervisor: Supervisor,
  checks: readonly Check[],
  limitMs: number,
): Promise<Violation[]> {
  const { history } = cluster;
  let [progressAt, runs] = [cluster.now, progressOf(history)];
  while (history.failures.length === 0) {
    const askedAt = cluster.now;
    for (const { number } of history.survivors) cluster.sendCommand(number, { do: "report" });
    await supervisor.advance(Math.max(1_000, Math.floor((cluster.now - progressAt) / 4)));
    const haveReported = history.survivors.every(({ state }) => state !== undefined && state.at >= askedAt);
    if (haveReported && supervisor.isSteady && checks.every((check) => check(history)[Symbol.iterator]().next().done))
      break;
    if (progressOf(history) > runs) [progressAt, runs] = [cluster.now, progressOf(history)];
    if (cluster.now - progressAt <= limitMs) continue;
    if (haveReported) return run(checks, history);
    cluster.record(0, { event: "failure", text: "a process no longer runs its application's code" });
  }
  return [];
}

/** A schedule would keep a stalled run going forever, so its runs are not progress. */
function progressOf({ runs }: History): number {
  return [...runs.values()].filter(({ began }) => began.due === undefined).length;
}

function probe(cluster: Cluster): void {
  const { survivors } = cluster.history;
  cluster.record(0, { event: "phase", phase: "probe" });
  const calls = (["publish", "live", "request", "ask"] as const).map((kind): Call => ({ kind, allowAlone: true }));
  for (const { number } of survivors) cluster.sendCommand(number, { do: "calls", stages: [calls] });
  const times = survivors.reduce((sum, { slot }) => sum + slot.concurrency, 0);
  // The `ask` comes first, to show that no connection still waits for a retransmission. A job that was held up by one
  // would look like a leaked worker slot.
  const stages = [[{ kind: "ask" }], [{ kind: "job", times, waitMs: probeJobMs }]] as const;
  cluster.sendCommand(survivors.find(({ slot }) => !slot.isBystander)!.number, { do: "calls", stages });
}
