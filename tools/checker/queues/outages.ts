/** Leaves outages out of a history. */
import type { History, LineOf } from "../common/history.ts";

/** A view of a history without some of its outages, for a rule that those outages do not excuse. */
export function withoutOutages(history: History, isIgnored: (line: LineOf<"outage">) => boolean): History {
  return Object.create(history, { outages: { value: history.outages.filter((line) => !isIgnored(line)) } });
}
