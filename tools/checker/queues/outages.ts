/** The outages that matter to a queue. */
import { detectionMs, hadOutage as hadPlannedOutage } from "../common/checks/conditions.js";
import type { History, LineOf } from "../common/history.js";
import { takeoversOf } from "./volumes.js";

/** Whether an outage may have had an effect between two times. A file that two processes share counts as one. */
export function hadOutage(history: History, fromMs: number, toMs: number): boolean {
  return (
    hadPlannedOutage(history, fromMs, toMs) ||
    takeoversOf(history).some(([first, second]) => {
      const endMs = Math.min(first.exited?.at ?? toMs, second.exited?.at ?? toMs);
      return second.spawned.at <= toMs && fromMs <= endMs + detectionMs;
    })
  );
}

/** A view of a history without some of its outages, for a rule that those outages do not excuse. */
export function withoutOutages(history: History, isIgnored: (line: LineOf<"outage">) => boolean): History {
  return Object.create(history, { outages: { value: history.outages.filter((line) => !isIgnored(line)) } });
}
