/** Checks of the process around a peer: it keeps running, shuts down cleanly, and leaks nothing. */
import { type CallRecord, type History, isBefore, type LineOf } from "../history.ts";
import { isKind } from "../plan.ts";
import { hadEnding, isHandler } from "./conditions.ts";
import { blockedMs } from "./delays.ts";
import { wasDisconnected } from "./outages.ts";
import { type Violation, violation } from "./violation.ts";

/** `drain` does not wait for `ask`, nor for the generator of a canceled stream, which may never yield again. */
function isAwaitedByDrain({ plan, settled, caller }: CallRecord, closed: LineOf): boolean {
  if (plan.kind === "stream") return isBefore(closed, settled ?? caller.ending);
  return plan.kind !== "ask";
}

/** What applications and back ends have seen directly: endless loops, uncaught errors and damaged payloads. */
export function* recordedFailures({ failures, processes }: History): Iterable<Violation> {
  for (const line of failures) {
    const guarantee = line.event === "damage" ? "intact" : "host keeps running";
    yield violation(guarantee, line.text, processes[line.peer - 1]?.spawned ?? line, line);
  }
}

/**
 * A `drain` that resolves has finished all handlers, requests and jobs. A drain that times out needs a cause, and one
 * that rejects with `alone` needs enqueued messages and a peer that was lost.
 */
export function* gracefulShutdown(history: History): Iterable<Violation> {
  for (const process of history.processes) {
    const { number, ending, closed, runs, calls } = process;
    if (ending?.how !== "drain" || closed === undefined) continue;
    const running = runs.find(
      (run) => isHandler(run) && isAwaitedByDrain(run.call, closed) && isBefore(closed, run.ended),
    );
    const failed = calls.find(
      ({ plan, settled }) => isKind(plan, "request", "job") && (settled?.code ?? "closed") === "closed",
    );
    const unfinished = running?.call ?? failed;
    if (closed.code === "resolved") {
      if (unfinished)
        yield violation(
          "graceful shutdown",
          `peer ${number} drained before the end of ${unfinished.name}`,
          unfinished.called,
          closed,
        );
      continue;
    }
    if (closed.code === "alone") {
      const hasLostPeer = history.processes.some(
        (other) =>
          other !== process &&
          (isBefore(other.killed, closed) ||
            wasDisconnected(history, process, other, 0, closed.at) ||
            blockedMs(history, [process, other], 0, closed.at) > 0),
      );
      if (!hasLostPeer || !calls.some(({ plan }) => isKind(plan, "enqueue")))
        yield violation(
          "graceful shutdown",
          `peer ${number} reported messages as lost without a cause`,
          ending,
          closed,
        );
      continue;
    }
    const isLate = (line: { readonly at: number } | undefined): boolean =>
      (line?.at ?? closed.at) > (ending.at + closed.at) / 2;
    const hadWork =
      runs.some((run) => isHandler(run) && isLate(run.ended)) || calls.some(({ settled }) => isLate(settled));
    const hadKill = hadEnding(history, ending.at, closed.at, ({ killed }) => killed !== undefined);
    // A drain waits until its replies are acknowledged.
    const hadSilentCaller = [process, ...new Set(runs.map(({ call }) => call.caller))].some(
      (caller) =>
        wasDisconnected(history, process, caller, ending.at, closed.at) ||
        2 * blockedMs(history, [caller], ending.at, closed.at) > closed.at - ending.at,
    );
    if (hadWork || hadKill || hadSilentCaller) continue;
    yield violation("graceful shutdown", `the drain of peer ${number} failed without a cause`, ending, closed);
  }
}

/** No handler, stream, session, connection or timer outlives its purpose, and nothing keeps a closed peer's process running. */
export function* nothingLeftOver({ processes, last }: History): Iterable<Violation> {
  for (const { number, runs, state, spawned, closed } of processes.filter((one) => !one.exited)) {
    if (closed !== undefined)
      yield violation("nothing left over", `peer ${number} is closed, but does not exit`, closed, last);
    for (const { call, began } of runs.filter((run) => isHandler(run) && run.ended === undefined)) {
      yield violation(
        "nothing left over",
        `the handler of ${call.name} still runs at peer ${number}`,
        began,
        call.settled ?? last,
      );
    }
    for (const [name, count] of Object.entries(state?.inUse ?? {})) {
      if (count > 0) yield violation("nothing left over", `peer ${number} still has ${count} ${name}`, spawned, state!);
    }
  }
}
