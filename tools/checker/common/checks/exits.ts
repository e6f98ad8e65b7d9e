/** Checks of the plans in `draw-exits.ts`. No process crashes in them, and the network has no fault. */
import { type History, isBefore } from "../history.ts";
import { isSubscribed } from "../plan.ts";
import { type Violation, violation } from "./violation.ts";

/** How long `close` may take. The search for a peer that stays is documented to take about a second. */
const closeMs = 3_000;

/** However many processes leave together, their confirmed messages arrive, and none of them is declared dead. */
export function* exitsLoseNothing(history: History): Iterable<Violation> {
  const { plan, processes, calls, phases, last } = history;
  if (plan.incident !== "exodus") return;
  const end = phases.shutdown ?? last;
  const leavers = processes.filter(({ ending }) => isBefore(ending, end));
  for (const { number, ending, closed = last } of leavers) {
    if (ending!.how !== "close" || closed.at - ending!.at <= closeMs) continue;
    yield violation("graceful shutdown", `peer ${number} took ${closed.at - ending!.at} ms to close`, ending!, closed);
  }
  for (const process of processes.filter((one) => !leavers.includes(one))) {
    for (const line of process.memberEvents) {
      if (line.event !== "dead" || !isBefore(line, end)) continue;
      const { number, ending = line } = history.byName.get(line.subject)!;
      const message = `peer ${process.number} has declared peer ${number} dead, which has left gracefully`;
      yield violation("left means left", message, ending, line);
    }
    for (const { name, plan: call, caller, called, settled, runs } of calls.values()) {
      if (call.kind !== "publish" || settled?.code !== "resolved" || !leavers.includes(caller)) continue;
      if (!isBefore(process.started, called) || !isSubscribed(process.slot, call)) continue;
      if (runs.some((run) => run.process === process && run.began.reader === "listener")) continue;
      const message = `${name} was confirmed, but never reached peer ${process.number}`;
      yield violation("confirmed outlasts exits", message, called, settled);
    }
  }
}
