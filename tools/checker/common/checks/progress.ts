/** Checks that backlogs shrink between healthy processes, first on the network and then in the handlers' queues. */
import { type HandlerRun, type History, isBefore, type LineOf } from "../history.ts";
import { isKind } from "../plan.ts";
import { gossipMs, steadyMembers } from "./conditions.ts";
import { blockedMs, forwardersOf, queuedMs, transitMs } from "./delays.ts";
import { runningDuring, wasDisconnected } from "./outages.ts";
import { type Violation, violation } from "./violation.ts";

/** Each message and request reaches a healthy process within the time that links and handlers explain. */
export function* callsArrive(history: History): Iterable<Violation> {
  for (const process of history.processes) {
    for (const run of process.runs) {
      const { name, called } = run.call;
      const arrived = arrivalOf(run);
      if (arrived === undefined || arrived.at - called.at <= gossipMs) continue;
      // Most late calls have met a fault early on. Checking that first is much cheaper than computing their bound.
      if (!wasHealthy(history, run, called.at + gossipMs)) continue;
      const tookMs = arrived.at - called.at;
      const allowedMs = Math.ceil(gossipMs + allowanceMs(history, run, arrived.at));
      if (tookMs <= allowedMs || !wasHealthy(history, run, called.at + allowedMs)) continue;
      const message = `${name} took ${tookMs} ms to reach peer ${process.number}, but links and handlers explain ${allowedMs} ms`;
      yield violation("progress", message, called, arrived);
      break;
    }
  }
}

/** A message that has arrived waits only while the process is busy. */
export function* handlersKeepUp(history: History): Iterable<Violation> {
  for (const process of history.processes) {
    for (const { call, began } of process.runs.filter((run) => run.began.reader === "listener")) {
      const arrived = call.runs.find((run) => run.process === process && run.arrived)?.arrived;
      if (arrived === undefined || began.at - arrived.at <= gossipMs) continue;
      // Handlers share the time equally with the application's polling loops.
      if (began.at - arrived.at <= gossipMs + 2 * blockedMs(history, [process], arrived.at, began.at)) continue;
      if (wasDisconnected(history, process, process, arrived.at, began.at)) continue;
      const message = `${call.name} waited ${began.at - arrived.at} ms at the idle peer ${process.number}`;
      yield violation("progress", message, arrived, began);
      break;
    }
  }
}

/** The first line that shows a message or a request at this receiver. A job or a retry may wait for other reasons. */
function arrivalOf({ call, process, began, arrived }: HandlerRun): LineOf | undefined {
  if (began.reader === "responder" && !call.plan.retry) return began;
  // A publisher gets its own message when it is sent, which depends on the acknowledgements of others.
  return process === call.caller && call.called.to === undefined ? undefined : arrived;
}

function allowanceMs(history: History, { call, process, arrived }: HandlerRun, toMs: number): number {
  const handlersMs = arrived === undefined ? queuedMs(process, call.called.at, toMs) : 0;
  return transitMs(history, call, process, toMs) + handlersMs;
}

/** Whether the caller knew the receiver, and no fault has affected the path until this time. */
function wasHealthy(history: History, { call, process }: HandlerRun, toMs: number): boolean {
  const { plan, caller, called } = call;
  if (!steadyMembers(history, caller, called, called).includes(process) || isBefore(caller.ending, called))
    return false;
  // A request may first have gone to another responder, which has then declined it.
  const responders = isKind(plan, "request", "stream")
    ? runningDuring(history, called.at, toMs).filter(({ slot }) => slot.concurrency > 0)
    : [];
  const path = [caller, process, ...responders, ...forwardersOf(history, call, process, toMs)];
  return (
    path.every(({ ending }) => (ending?.at ?? toMs) >= toMs) &&
    !path.some((one) => wasDisconnected(history, caller, one, called.at, toMs))
  );
}
