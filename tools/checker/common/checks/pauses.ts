/** How long each process may stall: by its option `maxPauseMs`, or by the pause that a worker declares. */
import { type History, isBefore, type LineOf, type ProcessRecord } from "../history.ts";

/** The documented pause of a worker. Not imported, so that another value would be news. */
const workPauseMs = 30_000;

/** The pause that a process had declared at this line. 0 if it had none. */
export function pauseMsOf({ plan }: History, process: ProcessRecord, line: LineOf): number {
  const { slot, started, ready } = process;
  if (slot.maxPauseMs !== undefined) return slot.maxPauseMs;
  if (slot.concurrency === 0) return 0;
  // An application starts its worker right before this line. That of a queue must first open the queue.
  return isBefore(plan.queue === undefined ? started : ready, line) ? workPauseMs : 0;
}
