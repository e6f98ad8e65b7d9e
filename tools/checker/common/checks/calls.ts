/** Checks of how calls end: each result comes from a handler, and each error has a cause. */
import { type CallRecord, type HandlerRun, type History, isBefore, type ProcessRecord } from "../history.ts";
import { isKind, isSubscribed, messageKinds, modelOf, requestKinds } from "../plan.ts";
import { costOf, detectionMs, endedAbruptly, hadEnding, listedSince, steadyMembers } from "./conditions.ts";
import { blockedMs, bytesOf, queuedMs, transitMs } from "./delays.ts";
import { runningDuring, wasDisconnected } from "./outages.ts";
import { type Violation, violation } from "./violation.ts";

/** The default `timeoutMs` of requests. */
const requestTimeoutMs = 30_000;
/** The most bytes of payload that may wait to be published, or to be acknowledged by one receiver. */
const queueMaxBytes = 16_777_216;
/** A responder whose queue has not been empty for `afterMs` refuses requests that would wait more than `waitMaxMs`. */
const standingQueue = { afterMs: 25_000, waitMaxMs: 1_000 } as const;

/** A request without `retry` runs at most once, as does a job with one attempt, and `ask` at each peer. */
export function* atMostOnce({ calls }: History): Iterable<Violation> {
  for (const { name, plan, runs } of calls.values()) {
    if (!isKind(plan, ...requestKinds) || plan.retry || (plan.attempts ?? 1) > 1) continue;
    const allowed = plan.kind === "ask" ? new Set(runs.map(({ process }) => process)).size : 1;
    if (runs.length > allowed)
      yield violation("at most once", `${name} ran ${runs.length} times`, runs[0]!.began, runs.at(-1)!.began);
  }
}

/** Each outcome is explained by the handler's script, or by a fault. */
export function* resultOrStatedError(history: History): Iterable<Violation> {
  for (const call of history.calls.values()) {
    const { name, called, settled } = call;
    if (settled === undefined) continue;
    const flaw = settled.code === "resolved" ? flawOfResult(history, call) : flawOfError(history, call);
    const text = flaw ?? differenceFromModel(history, call);
    if (text !== undefined) yield violation("result or stated error", `${name} ${text}`, called, settled);
  }
}

function flawOfResult(history: History, call: CallRecord): string | undefined {
  const { plan, caller, called } = call;
  const settled = call.settled!;
  const runs = (settled.runs ?? []).map((id) => history.runs.get(id));
  const isBrokenOff = plan.reads !== undefined;
  if (runs.some((run) => run?.call !== call || (!isBrokenOff && run.ended?.event !== "returned"))) {
    return "has a result that none of its handlers returned";
  }
  if (plan.kind === "stream" && settled.pieces !== (plan.reads ?? plan.pieces))
    return `ended after ${settled.pieces} pieces`;
  if (plan.kind !== "ask") return undefined;
  const mayFail =
    plan.timeoutMs !== undefined || modelOf(plan).outcome === "failed" || isBefore(caller.ending, settled);
  const isAccountedFor = (member: ProcessRecord): boolean =>
    member === caller ||
    runs.some((run) => run!.process === member) ||
    wasDisconnected(history, caller, member, called.at, settled.at) ||
    (settled.missing!.some(([name]) => name === member.started!.name) &&
      (mayFail || member.slot.concurrency === 0 || wasTooSlow(history, call, member)));
  const absent = steadyMembers(history, caller, called, settled).find((member) => !isAccountedFor(member));
  return absent && `lacks the answer of peer ${absent.number}`;
}

function flawOfError(history: History, call: CallRecord): string | undefined {
  return hasCause(history, call) ? undefined : `failed with ${call.settled!.code} without a cause`;
}

function hasCause(history: History, call: CallRecord): boolean {
  const { plan, caller, called, runs } = call;
  const settled = call.settled!;
  const steady = steadyMembers(history, caller, called, settled);
  const isCutOff = (one: ProcessRecord): boolean => wasDisconnected(history, caller, one, called.at, settled.at);
  const partners = partnersOf(history, call);
  const isRequest = isKind(plan, ...requestKinds);
  const isLate = (one: ProcessRecord): boolean => isCutOff(one) || wasTooSlow(history, call, one);
  // A responder refuses a request as soon as it expects to miss the timeout.
  const isOverloaded = (): boolean =>
    blockedMs(history, partners, called.at, called.at + requestTimeoutMs) > requestTimeoutMs / 2;
  switch (settled.code) {
    case "closed":
      return isBefore(caller.ending, settled);
    case "alone":
      return !plan.allowAlone && partners.every(isCutOff);
    case "no-responder":
      return (
        (runs.length === 0 || plan.retry === true) &&
        steady.every((one) => one.slot.concurrency === 0 || (one !== caller && isCutOff(one)))
      );
    case "failed":
      return isExcused(history, call) || runs.some(({ ended }) => ended?.event === "threw");
    case "busy":
      if (isExcused(history, call) || plan.timeoutMs !== undefined) return true;
      // Failovers may leave so little of the timeout that even an idle responder expects to miss it.
      if (plan.retry && settled.at - called.at >= 0.9 * requestTimeoutMs && hasFailedOverUntil(runs, settled.at))
        return true;
      if (isRequest && partners.some((one) => hadStandingQueue(history, call, one))) return true;
      if (isRequest && partners.some((one) => expectedLongWait(history, call, one))) return true;
      return (isRequest && isOverloaded()) || hadFullQueue(history, call, partners);
    case "timeout":
      if (isExcused(history, call) || plan.timeoutMs !== undefined) return true;
      if (plan.retry && hasFailedOverUntil(runs, settled.at)) return true;
      if (isRequest || called.to !== undefined) return partners.some(isLate);
      if (partners.length > 0) return partners.every(isLate);
      // A message or write is never acknowledged if the last other peer leaves while it is in flight.
      return hadEnding(history, called.at, settled.at);
    case "gone":
      if (isExcused(history, call)) return true;
      // A successful drain fails no request and no job.
      if (isRequest) return lostPartner(history, call);
      return !steady.some(({ started }) => started!.name === called.to);
    default:
      return false;
  }
}

/**
 * Whether an outage would explain an error of this call. A call to one peer depends on the path to that peer, which
 * may be any of its partners. A published message or a write needs only one acknowledgement, so all paths must be affected.
 */
export function isExcused(history: History, call: CallRecord): boolean {
  const { plan, caller, called, settled = history.last } = call;
  const isCutOff = (one: ProcessRecord): boolean => wasDisconnected(history, caller, one, called.at, settled.at);
  const partners = partnersOf(history, call);
  if (isCutOff(caller)) return true;
  if (called.to !== undefined || isKind(plan, ...requestKinds)) return partners.some(isCutOff);
  if (partners.length > 0) return partners.every(isCutOff);
  // Without a steady member, the call may have gone to any peer that had a connection for a moment.
  return runningDuring(history, called.at, settled.at).some(isCutOff);
}

/** The processes that a call has gone to, or may have gone to. */
function partnersOf(history: History, call: CallRecord): ProcessRecord[] {
  const { plan, caller, called, runs, settled = history.last } = call;
  if (called.to !== undefined) return history.processes.filter(({ started }) => started?.name === called.to);
  if (!isKind(plan, ...requestKinds)) {
    const mayAcknowledge = (one: ProcessRecord): boolean =>
      one !== caller && (plan.kind !== "live" || isSubscribed(one.slot, plan));
    return steadyMembers(history, caller, called, settled).filter(mayAcknowledge);
  }
  // An attempt that has not reached its handler leaves no trace of its destination. It need not count toward
  // `attempts`, but it takes a number.
  const attempts = Math.max(plan.attempts ?? 1, runs.at(-1)?.began.attempt ?? 1);
  const isTraced = plan.kind !== "ask" && !plan.retry && runs.length >= attempts;
  if (isTraced) return runs.map(({ process }) => process);
  return listedDuring(history, call).filter(({ slot }) => slot.concurrency > 0);
}

/** The processes that the caller has listed at any time during a call. */
function listedDuring(history: History, { caller, called, settled }: CallRecord): ProcessRecord[] {
  const events = caller.memberEvents.filter((line) => isBefore(called, line) && isBefore(line, settled));
  return history.processes.filter(
    (one) =>
      listedSince(caller, one, called) !== undefined || events.some(({ subject }) => subject === one.started?.name),
  );
}

/** Whether link speeds, handler times and declared pauses explain that a call got no reply from this process in time. */
function wasTooSlow(history: History, call: CallRecord, partner: ProcessRecord): boolean {
  const { plan, caller, called } = call;
  const { at } = call.settled!;
  const handlersMs = isKind(plan, ...requestKinds)
    ? (plan.waitMs ?? 0) + queuedMs(partner, called.at, at) + queuedMs(caller, called.at, at)
    : 0;
  return transitMs(history, call, partner, at) + handlersMs >= at - called.at;
}

/** Whether a responder had been busy for so long when a request arrived that it accepted only a short wait. */
function hadStandingQueue(history: History, { called, settled }: CallRecord, responder: ProcessRecord): boolean {
  const { afterMs, waitMaxMs } = standingQueue;
  return (
    blockedMs(history, [responder], called.at - afterMs, settled!.at) > afterMs &&
    blockedMs(history, [responder], called.at, called.at + requestTimeoutMs) > waitMaxMs
  );
}

/**
 * Whether a responder's queue was too long for a request, judging by its last handlers. It cannot know that the waiting
 * requests will be quicker than those. It forecasts only while requests pile up, so something must have blocked it.
 */
function expectedLongWait(history: History, { called, settled }: CallRecord, responder: ProcessRecord): boolean {
  const runs = responder.runs.filter(({ began }) => began.reader === "responder");
  const waiting = runs.filter((run) => isBefore(run.call.called, settled) && isBefore(called, run.began));
  const waitingSince = waiting.reduce((since, run) => Math.min(since, run.call.called.at), called.at);
  if (blockedMs(history, [responder], waitingSince, settled!.at) === 0) return false;
  // The history doesn't tell when the request arrived, so each handler that began meanwhile may have been the last.
  const costs = runs.filter(({ began }) => isBefore(began, settled)).map(costOf);
  for (let count = runs.filter(({ began }) => isBefore(began, called)).length; count <= costs.length; count++)
    if ((waiting.length + 2) * movingAverageMax(costs.slice(0, count)) > 0.9 * requestTimeoutMs) return true;
  return false;
}

/** An upper bound for any average that favors newer values: the highest mean of the last n values, for any n. */
function movingAverageMax(values: readonly number[]): number {
  let [sum, max] = [0, 0];
  for (const [index, value] of values.toReversed().entries()) {
    sum += value;
    max = Math.max(max, sum / (index + 1));
  }
  return max;
}

/** Whether the caller's queue was full, with calls that none of its partners could have acknowledged yet. */
function hadFullQueue(history: History, { caller, called }: CallRecord, partners: readonly ProcessRecord[]): boolean {
  const open = caller.calls.filter((one) => !isBefore(called, one.called) && isBefore(called, one.settled));
  const oldest = open.find(({ plan }) => isKind(plan, ...messageKinds, "request"));
  if (oldest === undefined || open.reduce((sum, one) => sum + bytesOf(one), 0) < queueMaxBytes) return false;
  const sinceMs = oldest.called.at;
  return partners.every(
    (one) =>
      wasDisconnected(history, caller, one, sinceMs, called.at) ||
      transitMs(history, oldest, one, called.at) >= called.at - sinceMs,
  );
}

/** Whether a process that a request or job may have gone to has ended abruptly. */
function lostPartner(history: History, call: CallRecord): boolean {
  const partners = partnersOf(history, call);
  // A process that ends before its application has started has no name, but may already have announced its handlers.
  const matches = (one: ProcessRecord): boolean => endedAbruptly(one) && (partners.includes(one) || !one.started);
  return hadEnding(history, call.called.at, call.settled!.at, matches);
}

/** Whether responders were killed until just now, and none was left to reply. Only the timeout limits `retry`. */
function hasFailedOverUntil(runs: CallRecord["runs"], atMs: number): boolean {
  const killedAt = ({ process }: HandlerRun): number => process.killed?.at ?? Number.POSITIVE_INFINITY;
  const wasTooLate = (run: HandlerRun): boolean => run === runs.at(-1) && (run.ended?.at ?? atMs) >= atMs;
  const killed = runs.filter((run) => killedAt(run) <= atMs);
  return (
    runs.every((run) => killed.includes(run) || wasTooLate(run)) &&
    killed.some((run) => atMs - killedAt(run) < detectionMs)
  );
}

/** Unless a fault interferes, a call ends as it would in a single process. A drain is not such a fault. */
function differenceFromModel(history: History, call: CallRecord): string | undefined {
  const { plan, runs } = call;
  const { code } = call.settled!;
  if (!isKind(plan, "request", "job") || (code !== "resolved" && code !== "failed")) return undefined;
  if (isExcused(history, call) || lostPartner(history, call)) return undefined;
  const model = modelOf(plan);
  if (code === model.outcome && runs.length === model.runs) return undefined;
  return `is ${code} after ${runs.length} runs without a fault, not ${model.outcome} after ${model.runs}`;
}

/** Each promise of a process settles, unless the process is killed or exits first. */
export function* callsSettle({ processes, last }: History): Iterable<Violation> {
  for (const { number, calls, spawned, ready, ending, closed, exited } of processes) {
    if (exited !== undefined) continue;
    if (!ready && !ending) yield violation("calls settle", `peer ${number} has not become ready`, spawned, last);
    if (ending && !closed)
      yield violation("calls settle", `the ${ending.how} of peer ${number} has not settled`, ending, last);
    for (const { name, called, settled, runs } of calls) {
      if (settled === undefined)
        yield violation("calls settle", `${name} has not settled`, called, runs.at(-1)?.began ?? last);
    }
  }
}
