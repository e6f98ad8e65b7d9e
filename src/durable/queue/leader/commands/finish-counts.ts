/** Counts finished jobs per minute. The list of minutes is long, so it is a second entry that changes once a minute. */

import type { Entries } from "../../model/entries.ts";
import type { History } from "../../protocol/commands.ts";
import type { JobWriter } from "../job-writer.ts";

const minuteMs = 60_000;

const minutesName = (state: string): string => `${state} minutes`;

/** The counts of a state, with those of the full minutes, latest first. */
export function historyOf(entries: Entries, state: string): History & { minutes: number[] } {
  const history = entries.value<History>("history", state) ?? { total: 0, minuteAt: 0, minuteTotal: 0 };
  return { ...history, minutes: entries.value("history", minutesName(state)) ?? [] };
}

/** Counts a job that has finished at this time, and keeps up to `length` minutes, as far as they fit into a message. */
export function countInHistory(writer: JobWriter, state: string, at: number, length: number): void {
  const { copy, group } = writer.term;
  const { entries } = copy.store;
  let history = entries.value<History>("history", state) ?? { total: 0, minuteAt: at, minuteTotal: 0 };
  const passed = Math.min(
    length,
    group.jobMaxBytes,
    Math.floor(at / minuteMs) - Math.floor(history.minuteAt / minuteMs),
  );
  if (passed > 0) {
    const idle = new Array<number>(passed - 1).fill(0);
    let bytes = 0;
    const minutes = [...idle, history.total - history.minuteTotal, ...historyOf(entries, state).minutes].filter(
      (count, index) => {
        bytes += String(count).length + 1;
        return index < length && bytes < group.pageBytes;
      },
    );
    writer.setEntry("history", minutesName(state), minutes);
    history = { total: history.total, minuteAt: at, minuteTotal: history.total };
  }
  writer.setEntry("history", state, { ...history, total: history.total + 1 });
}
