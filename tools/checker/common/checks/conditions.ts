/** The conditions under which guarantees apply: which faults were in effect, and what a process knew. */

import { type HandlerRun, type History, isBefore, type LineOf, type ProcessRecord } from "../history.ts";

/**
 * All peers must have noticed a kill after this time. It is several times what they need to notice a frozen process.
 */
export const detectionMs = 10_000;
/** Gossip has reached all connected peers after this time. */
export const gossipMs = 3_000;

/**
 * Whether an outage may have had an effect between two times. Retransmissions and redials back off exponentially, so
 * recovery takes up to as long again as the series of outages before it.
 */
export function hadOutage({ outages }: Pick<History, "outages">, fromMs: number, toMs: number): boolean {
  let [startMs, endMs] = [0, Number.NEGATIVE_INFINITY];
  for (const { at, outage } of outages) {
    if (at > toMs) break;
    if (at > endMs) startMs = at;
    const healedMs = at + outage.forMs;
    endMs = Math.max(endMs, healedMs + (healedMs - startMs) + detectionMs);
  }
  return fromMs <= endMs;
}

/** Whether a matching process was ending between two times, or had ended so shortly before that others may not know. */
export function hadEnding(
  { processes }: History,
  fromMs: number,
  toMs: number,
  matches: (process: ProcessRecord) => boolean = () => true,
): boolean {
  return processes.some((process) => {
    const { ending, exited } = process;
    return (
      ending !== undefined && ending.at <= toMs && (exited?.at ?? toMs) + detectionMs >= fromMs && matches(process)
    );
  });
}

/** Whether a process has ended in any other way than a successful `drain`. */
export function endedAbruptly({ ending, killed, closed }: ProcessRecord): boolean {
  return ending !== undefined && (killed !== undefined || ending.how !== "drain" || closed?.code !== "resolved");
}

/** Since when the observer had listed the subject as a member, at this line. Undefined if it did not. */
export function listedSince(observer: ProcessRecord, subject: ProcessRecord, line: LineOf): number | undefined {
  const { started } = subject;
  if (observer === subject || started === undefined) return started?.at;
  const memberEvent = observer.memberEvents.findLast((one) => one.subject === started.name && isBefore(one, line));
  return memberEvent?.event === "join" || memberEvent?.event === "alive"
    ? Math.max(memberEvent.at, started.at)
    : undefined;
}

/** The processes that an observer had listed for some time at one line, and that were still running at another. */
export function steadyMembers(history: History, observer: ProcessRecord, from: LineOf, to: LineOf): ProcessRecord[] {
  return history.processes.filter(
    (one) => (listedSince(observer, one, from) ?? from.at) + gossipMs <= from.at && isBefore(to, one.ending),
  );
}

/** Whether a run is a call of a handler, rather than an iteration of a loop. */
export function isHandler({ began }: HandlerRun): boolean {
  return began.reader === "listener" || began.reader === "responder" || began.reader === "worker";
}

/** How long a run blocks the event loop. */
export function costOf(run: HandlerRun): number {
  return isHandler(run) ? (run.call.plan.computeMs ?? 0) : 0;
}

/** How long the handlers of these processes computed between two times. Everything else waits behind them. */
export function computedMs(processes: readonly ProcessRecord[], fromMs: number, toMs: number): number {
  const runs = processes.flatMap(({ runs }) => runs.filter(({ began }) => began.at >= fromMs && began.at <= toMs));
  return runs.reduce((sum, run) => sum + costOf(run), 0);
}
