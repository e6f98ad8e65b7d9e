/** Checks of the jobs and calls in the workload `directories`. */
import { type Violation, violation } from "../common/checks/violation.ts";
import { type CallRecord, type HandlerRun, type History, isBefore, type ProcessRecord } from "../common/history.ts";
import { contradictionIn, type Operation } from "../queues/model/linearize.ts";
import { queueOf } from "./app.ts";
import {
  allTenures,
  changesOf,
  disruptionsOf,
  freezesOf,
  longestCalmMs,
  outagesOf,
  overlaps,
  overstaysOf,
  planOf,
  promptMs,
  type Span,
  splitsOf,
} from "./conditions.ts";

const absent = "absent";

function jobsOf({ calls }: History): CallRecord[] {
  return [...calls.values()].filter(({ plan }) => plan.kind === "add" && plan.key === undefined);
}

/** No plan destroys the last copy of a job, so nothing excuses a loss. */
export function* noJobLost(history: History): Iterable<Violation> {
  for (const { name, settled, runs } of jobsOf(history)) {
    if (settled?.code === "resolved" && !runs.some(({ ended }) => ended?.event === "returned"))
      yield violation("no job lost", `${name} was accepted, and has not succeeded`, settled, history.last);
  }
}

/** All processes that have a queue open follow one leader, which has all its copies, and no job that is due. */
export function* queuesFinish({ survivors }: History): Iterable<Violation> {
  const all = survivors.flatMap(({ state }) => state?.queues ?? []);
  for (const { number, spawned, state } of survivors) {
    for (const { name, leader } of state?.queues ?? []) {
      const status = all.find((other) => other.name === name && other.status)?.status;
      if (status === undefined || status.leader !== leader)
        yield violation("queue finishes", `peer ${number} does not know the leader of ${name}`, spawned, state!);
      else if (status.missingCopies + status.counts.waiting + status.counts.running + status.counts.failed > 0)
        yield violation("queue finishes", `${name} has not finished: ${JSON.stringify(status)}`, spawned, state!);
    }
  }
}

/** The times in which a process was being killed or closed without a drain, or has outlasted its `maxPauseMs`. */
function failuresOf(history: History, process: ProcessRecord): Span[] {
  const { ending, killed, closed, exited = history.last } = process;
  const isAbrupt = killed !== undefined || ending?.how === "close" || (closed && closed.code !== "resolved");
  return [...overstaysOf(history, process), ...(isAbrupt ? [[ending!.at, exited.at] as const] : [])];
}

/**
 * Whether a run's result has gone straight into the socket of a stalled holder, which must read it even if the worker
 * has ended meanwhile. A worker has one report under way, so that holds only for its first result of the stall.
 */
function isFirstResultOfStall(history: History, { process, ended }: HandlerRun): boolean {
  if (ended === undefined || planOf(history).directories.length > 1) return false;
  const tenure = allTenures(history).find(({ from, to = history.last }) => from.at <= ended.at && ended.at <= to.at);
  const stall = tenure && freezesOf(history, tenure.holder).find((span) => overlaps([span], [ended.at, ended.at]));
  if (stall === undefined) return false;
  const [fromMs, toMs] = [stall[0] - promptMs(history), stall[1]];
  const resets = history.outages.filter(({ outage }) => outage.do === "reset" || outage.do === "reset-pipes");
  const earlier = [...history.runs.values()].filter((run) => run.process === process && isBefore(run.ended, ended));
  return (
    tenure!.from.at < fromMs &&
    !overlaps(freezesOf(history, process), [fromMs, toMs]) &&
    !resets.some(({ at }) => at >= fromMs && at <= toMs) &&
    !earlier.some((run) => run.ended!.at >= fromMs)
  );
}

/** A job runs again only after a failure of its worker or of a holder, and never once its result has had time to be stored. */
export function* repeatsHaveCauses(history: History): Iterable<Violation> {
  const shared = [
    ...outagesOf(history, "partition"),
    ...splitsOf(history),
    ...allTenures(history).flatMap(({ holder, from, to = history.last }) =>
      failuresOf(history, holder).filter((span) => overlaps([span], [from.at, to.at])),
    ),
  ];
  const withoutFreezes = [...disruptionsOf(history), ...changesOf(history)];
  const disturbances = [...withoutFreezes, ...outagesOf(history, "freeze")];
  const hasCause = (run: HandlerRun, next: HandlerRun): boolean => {
    const { process, began, ended } = run;
    const explains = (failure: Span, delays: Span[]): boolean =>
      overlaps([failure], [began.at - promptMs(history), next.began.at]) &&
      (ended?.event !== "returned" || longestCalmMs(delays, [ended.at, failure[0]]) <= promptMs(history));
    const ownDelays = isFirstResultOfStall(history, run) ? withoutFreezes : disturbances;
    return (
      shared.some((failure) => explains(failure, disturbances)) ||
      failuresOf(history, process).some((failure) => explains(failure, ownDelays))
    );
  };
  for (const { name, runs } of jobsOf(history)) {
    for (const [index, run] of runs.slice(1).entries()) {
      const before = runs[index]!;
      // A worker that wakes late starts what it was sent before its stall, so either run may be the repeated one.
      const isLate = overlaps(overstaysOf(history, run.process), [run.began.at - promptMs(history), run.began.at]);
      if (!isLate && !hasCause(before, run))
        yield violation("no job repeated", `${name} ran again without a cause`, before.began, run.began);
    }
  }
}

function operationOf({ name, plan, called, settled }: CallRecord): Operation<string> {
  const to = settled?.code === "resolved" ? settled : undefined;
  const base = { name, from: called, to };
  if (plan.kind === "add") return { ...base, apply: () => [called.call] };
  if (plan.kind === "remove")
    return { ...base, apply: (state) => (to === undefined || to.isFound === (state !== absent) ? [absent] : []) };
  return { ...base, isRead: true, apply: (state) => (state === (to?.sighting?.call ?? absent) ? [state] : []) };
}

/** The calls on each key are linearizable, so a confirmed `add` or `remove` is never undone. See also {@link splitsOf}. */
export function* keysAreRegisters(history: History): Iterable<Violation> {
  const byKey = new Map<string, CallRecord[]>();
  for (const call of history.calls.values()) {
    const key = `${queueOf(call.plan)} ${call.plan.key}`;
    if (call.plan.key !== undefined) byKey.set(key, [...(byKey.get(key) ?? []), call]);
  }
  const splits = splitsOf(history);
  for (const [key, calls] of byKey) {
    if (calls.some(({ called, settled = called }) => overlaps(splits, [called.at, settled.at]))) continue;
    const found = contradictionIn({ initial: [absent] }, calls.map(operationOf));
    if (found === undefined) continue;
    const { operation, state, previous = operation } = found;
    const message = `${operation.name} contradicts the value ${state} of the key ${key}`;
    yield violation("like a single server", message, previous.to ?? previous.from, operation.to!);
  }
}

/**
 * A call fails only with `timeout`, or with `closed` as its process ends. `callsResume` checks the cause of a timeout.
 */
export function* errorsHaveCauses(history: History): Iterable<Violation> {
  for (const { name, caller, called, settled } of history.calls.values()) {
    if (settled === undefined || settled.code === "resolved" || settled.code === "timeout") continue;
    if (settled.code !== "closed" || !isBefore(caller.ending, settled))
      yield violation("result or stated error", `${name} failed with ${settled.code}`, called, settled);
  }
}

/** A drain fails only around an outage, or if calls have lacked copies. */
export function* drainsSucceed(history: History): Iterable<Violation> {
  const { shutdown } = history.phases;
  const outages = [...outagesOf(history, "freeze"), ...disruptionsOf(history)];
  for (const { number, ending, closed } of history.processes) {
    if (ending?.how !== "drain" || closed === undefined || closed.code === "resolved") continue;
    // The last drain has no work left, so it needs no copies.
    const excuses = isBefore(shutdown, ending) ? [] : outages;
    if (!overlaps(excuses, [ending.at, closed.at]))
      yield violation("graceful shutdown", `the drain of peer ${number} failed: ${closed.text}`, ending, closed);
  }
}
