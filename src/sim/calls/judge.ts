/** Checks the promises of requests and jobs against what callers and handlers have seen. */
import type { TraceLine } from "../trace/trace-lines.js";
import type { App } from "./app.js";
import type { PlannedCall } from "./plan.js";
import { modelOf } from "./script.js";

/** A promise that was not kept, with the two lines of the trace that contradict it. */
export interface CallViolation {
  readonly promise:
    | "calls settle"
    | "at most once"
    | "result or stated error"
    | "first result counts"
    | "poison fails alone"
    | "alive means alive"
    | "calm again";
  readonly message: string;
  readonly lines: readonly [TraceLine, TraceLine];
}

/** One call of a handler. */
export interface HandlerRun {
  readonly app: App;
  readonly began: TraceLine;
  /** The event is `returned` or `threw`. */
  ended?: TraceLine;
}

/** All that is known of one request or job. */
export interface CallRecord {
  readonly id: number;
  readonly plan: PlannedCall;
  readonly caller: App;
  readonly called: TraceLine;
  readonly runs: HandlerRun[];
  outcome?: CallOutcome;
}

/** How a call has ended. */
export interface CallOutcome {
  readonly line: TraceLine;
  /** `resolved`, or the code of the error. */
  readonly code: string;
  /** The result, or the message of the error. */
  readonly text: string;
  /** Whether no process had ended or was paused until then. */
  readonly isUndisturbed: boolean;
}

/** A process that was taken for dead needs this long at most to come back and deliver a result. */
const returnMaxMs = 3_000;

/** What a handler returns in one run of a call. */
export function resultOf(id: number, index: number): string {
  return `${id}/${index}`;
}

/**
 * The first promise that a call has broken.
 *
 * @param startedAt - time 0 of the lines, in milliseconds since 1970
 */
export function judgeCall(call: CallRecord, apps: readonly App[], startedAt: number): CallViolation | undefined {
  const { id, plan, caller, called, runs, outcome } = call;
  const broken = (promise: CallViolation["promise"], what: string, one: TraceLine, other: TraceLine) => ({
    promise,
    message: `${plan.kind} ${id} ${what}`,
    lines: [one, other] as const,
  });
  if (plan.attempts === 1 && runs.length > 1) {
    return broken("at most once", `has run ${runs.length} times`, runs[0]!.began, runs[1]!.began);
  }
  if (outcome === undefined) return broken("calls settle", "has not ended", called, runs.at(-1)?.began ?? called);
  const { code, text, line } = outcome;
  const model = modelOf(plan);
  if (outcome.isUndisturbed && (code !== model.outcome || runs.length !== model.runs)) {
    const what = `is ${code} after ${runs.length} runs without a fault, not ${model.outcome} after ${model.runs}`;
    return broken("result or stated error", what, called, line);
  }
  if (code === "resolved") {
    const taken = runs.find((_run, index) => resultOf(id, index) === text)?.ended;
    if (taken?.event !== "returned") return broken("result or stated error", "has a result of no run", called, line);
    const earlier = runs.find(({ app, ended }) => {
      if (ended?.event !== "returned" || app.end !== undefined) return false;
      const thawedAt = Math.max(app.pausedUntil, caller.pausedUntil) - startedAt;
      return Math.max(ended.at, thawedAt) + returnMaxMs < taken.at;
    });
    return earlier && broken("first result counts", "has the result of a later run", earlier.ended!, taken);
  }
  // The error names the address of the last peer that had the call.
  const lost = apps.find(({ peer }) => text.includes(` ${peer.address}:`));
  const hadPause = apps.some(({ pausedUntil }) => pausedUntil > 0);
  // After a pause, an overdue credit may put a job beside an isolated one.
  if (code === "gone" && lost?.end === "poison" && plan.handler !== "crash" && plan.attempts > 1 && !hadPause) {
    return broken("poison fails alone", `has failed because another job crashed peer ${lost.number}`, called, line);
  }
  const hasCause: Record<string, boolean> = {
    closed: caller.end !== undefined,
    gone: lost?.end !== undefined || hadPause,
    // A reply that can't be delivered in a pause is a failure too.
    failed: runs.some(({ ended }) => ended?.event === "threw") || (plan.kind === "request" && hadPause),
    "no-responder": plan.kind === "request" && runs.length === 0,
  };
  return hasCause[code] ? undefined : broken("result or stated error", `is ${code} without a cause`, called, line);
}
