/** Checks of how calls end: each result comes from a handler, and each error has a cause. */
import { type CallRecord, type HandlerRun, type History, isBefore, type ProcessRecord } from "../history.js";
import { isKind, modelOf, questionKinds } from "../plan.js";
import {
  areCurrent,
  computedMs,
  detectionMs,
  endedAbruptly,
  hadEnding,
  steadyMembers,
  wasDisconnected,
} from "./conditions.js";
import { type Violation, violation } from "./violation.js";

/** The default `timeoutMs` of requests. */
const requestTimeoutMs = 30_000;

/** A request without `retry` runs at most once, as does a job with one attempt, and `ask` at each peer. */
export function* atMostOnce({ calls }: History): Iterable<Violation> {
  for (const { name, plan, runs } of calls.values()) {
    if (!isKind(plan, ...questionKinds) || plan.retry || (plan.attempts ?? 1) > 1) continue;
    const allowed = plan.kind === "ask" ? new Set(runs.map(({ process }) => process)).size : 1;
    if (runs.length > allowed)
      yield violation("at most once", `${name} ran ${runs.length} times`, runs[0]!.began, runs.at(-1)!.began);
  }
}

/** Each outcome is explained by the handler's script, or by a fault. */
export function* resultOrStatedError(history: History): Iterable<Violation> {
  for (const call of history.calls.values()) {
    const { name, called, settled, caller } = call;
    if (settled === undefined || !areCurrent(caller)) continue;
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
  if (plan.kind !== "ask" || wasDisconnected(history, called.at, settled.at)) return undefined;
  const mayFail =
    plan.timeoutMs !== undefined || modelOf(plan).outcome === "failed" || isBefore(caller.ending, settled);
  const isAccountedFor = (member: ProcessRecord): boolean =>
    member === caller ||
    runs.some((run) => run!.process === member) ||
    ((mayFail || member.slot.concurrency === 0) && settled.missing!.some(([name]) => name === member.started!.name));
  const absent = steadyMembers(history, caller, called, settled).find((member) => !isAccountedFor(member));
  return absent && `lacks the answer of peer ${absent.number}`;
}

function flawOfError(history: History, call: CallRecord): string | undefined {
  return hasCause(history, call) ? undefined : `failed with ${call.settled!.code} without a cause`;
}

function hasCause(history: History, { plan, caller, called, runs, ...call }: CallRecord): boolean {
  const settled = call.settled!;
  const isDisconnected = wasDisconnected(history, called.at, settled.at);
  const steady = steadyMembers(history, caller, called, settled);
  const isAlone = steady.every((member) => member === caller);
  const isQuestion = isKind(plan, ...questionKinds);
  const isOverloaded = (): boolean =>
    computedMs(history.processes, called.at, called.at + requestTimeoutMs) > requestTimeoutMs / 2;
  switch (settled.code) {
    case "closed":
      return isBefore(caller.ending, settled);
    case "alone":
      return !plan.allowAlone && (isDisconnected || isAlone);
    case "no-responder":
      return (
        (runs.length === 0 || plan.retry === true) &&
        (isDisconnected || steady.every(({ slot }) => slot.concurrency === 0))
      );
    case "failed":
      return isDisconnected || runs.some(({ ended }) => ended?.event === "threw");
    case "busy":
      return isDisconnected || plan.timeoutMs !== undefined || isOverloaded();
    case "timeout":
      if (isDisconnected || plan.timeoutMs !== undefined) return true;
      if (plan.retry && hasFailedOverUntil(runs, settled.at)) return true;
      // Nobody confirms a message or a write that crosses the goodbye of the last other peer.
      return isQuestion ? isOverloaded() : isAlone && hadEnding(history, called.at, settled.at, () => true);
    case "gone":
      if (isDisconnected) return true;
      // A successful drain fails no request and no job.
      if (isQuestion) return hadEnding(history, called.at, settled.at, endedAbruptly);
      return !steady.some(({ started }) => started!.name === called.to);
    default:
      return false;
  }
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

/** Unless a fault interferes, a call ends as it would with one queue and no network. A drain is not such a fault. */
function differenceFromModel(history: History, { plan, called, settled, runs }: CallRecord): string | undefined {
  const { code, at } = settled!;
  if (!isKind(plan, "request", "job") || (code !== "resolved" && code !== "failed")) return undefined;
  if (wasDisconnected(history, called.at, at) || hadEnding(history, called.at, at, endedAbruptly)) return undefined;
  const model = modelOf(plan);
  if (code === model.outcome && runs.length === model.runs) return undefined;
  return `is ${code} after ${runs.length} runs without a fault, not ${model.outcome} after ${model.runs}`;
}

/** Each promise of a process settles, unless it is killed or exits first. */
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
