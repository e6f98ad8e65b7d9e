/**
 * What the faults of a history explain. It follows from the faults and the disks alone, because a queue with a bug may
 * also report its own state wrongly.
 */

import { defaultMaxPauseMs } from "../../../src/sim/data-directory/virtual-directory.ts";
import { type History, isBefore, type LineOf, type ProcessRecord } from "../common/history.ts";
import { type DirectoryPlan, directoryOf } from "./plan.ts";

/** From one time to another, in milliseconds since the start. */
export type Span = readonly [fromMs: number, toMs: number];

/** A time in which the lock of a directory has named one process. */
export interface Tenure {
  readonly holder: ProcessRecord;
  readonly from: LineOf;
  /** The next change of the lock. Undefined if there was none. */
  to?: LineOf;
}

/** How often a process checks its directory. */
export const checkIntervalMs = 2_000;
/** A holder keeps the lock through any shorter freeze. */
const silenceMinMs = 750;
/** A journal that has failed tries again after at most this long. */
const retryMaxMs = 10_000;
/** After a partition, the replicas have this long to merge, once TCP has recovered. */
const mergeMs = 10_000;
/** How long the initial sync looks for further neighbors. See `src/protocol/core/maps/bootstrap.ts`. */
const searchMs = 2_000;

const never = Number.POSITIVE_INFINITY;

/** The history's plan, with the type that it has in this workload. */
export function planOf({ plan }: History): DirectoryPlan {
  return plan as DirectoryPlan;
}

/** The guarantee for a takeover: a second, and the time to read, rewrite and append to a file on the slowest disk. */
export function promptMs(history: History): number {
  return 1_000 + 6 * Math.max(...planOf(history).directories);
}

/** All processes that have used a directory, including those that have ended. */
export function processesIn({ processes }: History, directory: number): ProcessRecord[] {
  return processes.filter(({ slot }) => directoryOf(slot) === directory);
}

/** The lines of a directory's disk, and its deletions. */
export function diskLinesOf(history: History, directory: number): LineOf<"disk" | "outage">[] {
  const { lines, processes, plan } = history;
  return lines.filter((line): line is LineOf<"disk" | "outage"> =>
    line.event === "outage"
      ? line.outage.do === "delete" && directoryOf(plan.slots[line.outage.slot]!) === directory
      : line.event === "disk" && directoryOf(processes[line.peer - 1]!.slot) === directory,
  );
}

/** The holders of a directory's lock, in order. */
export function tenuresOf(history: History, directory: number): Tenure[] {
  const byName = new Map<string | undefined, ProcessRecord>();
  const tenures: Tenure[] = [];
  for (const line of diskLinesOf(history, directory)) {
    if (line.event === "disk" && line.did === "enter") byName.set(line.name, history.processes[line.peer - 1]!);
    if (line.event === "disk" && line.did !== "pass") continue;
    if (tenures.length > 0) tenures.at(-1)!.to ??= line;
    const holder = line.event === "disk" ? byName.get(line.to) : undefined;
    if (holder !== undefined) tenures.push({ holder, from: line });
  }
  return tenures;
}

/** The holders of the locks of all directories, one directory after the other. */
export function allTenures(history: History): Tenure[] {
  return planOf(history).directories.flatMap((_syncMs, directory) => tenuresOf(history, directory));
}

/**
 * The times in which a deleted directory has had two holders. A process that starts there can't know that another has
 * the jobs. It serves empty queues, like a side of a partition, until the earlier holder has taken the lock back and
 * both have noticed.
 */
export function splitsOf(history: History): Span[] {
  return planOf(history).directories.flatMap((_syncMs, directory) =>
    tenuresOf(history, directory).flatMap(({ from, to = history.last }, index, tenures): Span[] => {
      const deletion = tenures.findLast((one, place) => place < index && one.to?.event === "outage");
      if (deletion === undefined) return [];
      const since = tenures.slice(tenures.indexOf(deletion) + 1, index + 1);
      const areNew = since.every(({ holder }) => isBefore(deletion.to, holder.spawned));
      // Unless the earlier holder takes the lock back, only the new one has served the queues, which is not a split.
      const isTakenBack = tenures.slice(index).some(({ holder }) => holder === deletion.holder);
      return areNew && isTakenBack ? [[from.at, to.at + checkIntervalMs + promptMs(history)]] : [];
    }),
  );
}

/** When a process was frozen. Freezes that touch are joined. */
export function freezesOf({ outages }: History, { spawned, exited }: ProcessRecord): Span[] {
  const spans: Span[] = [];
  for (const { at, outage } of outages.filter(({ outage }) => outage.do === "freeze" && outage.slot === spawned.slot)) {
    const [fromMs, toMs] = [Math.max(at, spawned.at), Math.min(at + outage.forMs, exited?.at ?? never)];
    const last = spans.at(-1);
    if (last !== undefined && last[1] >= fromMs) spans[spans.length - 1] = [last[0], Math.max(last[1], toMs)];
    else if (fromMs < toMs) spans.push([fromMs, toMs]);
  }
  return spans;
}

/** The parts of a process's freezes that come after its `maxPauseMs`. */
export function overstaysOf(history: History, process: ProcessRecord): Span[] {
  return freezesBeyond(history, process, process.slot.maxPauseMs ?? defaultMaxPauseMs);
}

/** The parts of a process's freezes in which it may lose the lock of its directory. */
export function silencesOf(history: History, process: ProcessRecord): Span[] {
  return freezesBeyond(history, process, silenceMinMs);
}

function freezesBeyond(history: History, process: ProcessRecord, forMs: number): Span[] {
  return freezesOf(history, process).flatMap(([fromMs, toMs]): Span[] =>
    toMs - fromMs >= forMs ? [[fromMs + forMs, toMs]] : [],
  );
}

/**
 * When a clock has stepped forward. A process can't tell that from a sleep of its machine, so its timeouts end, and it
 * recovers as after a freeze.
 */
export function clockStepsOf({ outages }: History): Span[] {
  return outages.flatMap(({ at, outage }): Span[] => {
    if (outage.do !== "clock") return [];
    const atMs = outage.byMs > 0 ? at : at + outage.forMs;
    return [[atMs, atMs + checkIntervalMs]];
  });
}

/** The outages of these kinds, each with the time that its recovery may take. */
export function outagesOf(
  { outages }: History,
  ...kinds: ("partition" | "cut" | "full-disk" | "delete" | "freeze")[]
): Span[] {
  return outages.flatMap(({ at, outage: { do: kind, forMs } }): Span[] => {
    const recoveryMs = {
      // TCP doubles its timeout, so it may wait as long again.
      partition: forMs + mergeMs,
      cut: forMs + mergeMs,
      "full-disk": retryMaxMs,
      // One check restores the directory, the next takes the lock back, and the journal tries every second.
      delete: 2 * checkIntervalMs + 1_000,
      freeze: checkIntervalMs,
    };
    const found = kinds.find((one) => one === kind);
    return found === undefined ? [] : [[at, at + forMs + recoveryMs[found]]];
  });
}

/**
 * The time in which a deployment grows: from the first process with peers until the last one without peers has exited,
 * and the directories have merged.
 */
export function growthOf(history: History): Span[] {
  const { growth } = planOf(history);
  if (growth === undefined) return [];
  const earlier = history.processes.filter(({ spawned }) => spawned.at < growth.atMs);
  return [[growth.atMs, Math.max(growth.atMs, ...earlier.map(({ exited }) => exited?.at ?? never)) + mergeMs]];
}

/** The moments at which a process has started or exited. */
export function changesOf({ processes }: History): Span[] {
  return processes.flatMap(({ started, exited }) =>
    [started, exited].flatMap((at): Span[] => (at ? [[at.at, at.at]] : [])),
  );
}

/** The times in which calls can't get their copies, because too few directories have a process that is not ending. */
function shortagesOf(history: History): Span[] {
  const { directories, growth } = planOf(history);
  const times = history.processes.flatMap(({ started, ending }) => [started?.at ?? 0, ending?.at ?? 0]);
  const sorted = [...new Set([0, ...times])].sort((one, other) => one - other);
  return sorted.flatMap((atMs, index): Span[] => {
    const running = history.processes.filter(
      ({ started, ending }) => (started?.at ?? never) <= atMs && atMs < (ending?.at ?? never),
    );
    const copies = directories.length === 1 || atMs < (growth?.atMs ?? 0) ? 0 : 2;
    return new Set(running.map(({ slot }) => directoryOf(slot))).size < copies
      ? [[atMs, sorted[index + 1] ?? never]]
      : [];
  });
}

/**
 * The times in which a process waits for the initial sync. Processes that start together, with no earlier one to copy
 * the shared maps from, first look for further neighbors. A process with neither peers nor another running process in
 * its directory does not wait.
 */
function searchesOf(history: History): Span[] {
  const { contacts, growth, latencyMaxMs } = planOf(history);
  const syncedAt = new Map<ProcessRecord, number>();
  const spans: Span[] = [];
  for (const process of history.processes) {
    const { spawned, started = spawned } = process;
    const hasPeers = (one: ProcessRecord): boolean => contacts > 0 && one.spawned.at >= (growth?.atMs ?? 0);
    const others = [...syncedAt].filter(([other]) => isBefore(spawned, other.exited));
    // The copy takes a round trip, which its source must outlive.
    const lasts = ({ ending }: ProcessRecord): boolean => (ending?.at ?? never) > started.at + 2 * latencyMaxMs;
    const hasSource = others.some(
      ([other, atMs]) => atMs <= spawned.at && lasts(other) && hasPeers(other) === hasPeers(process),
    );
    const searches = !hasSource && (hasPeers(process) || others.length > 0);
    syncedAt.set(process, searches ? started.at + searchMs : spawned.at);
    if (searches) spans.push([spawned.at, started.at + searchMs]);
  }
  return spans;
}

/**
 * The times in which a reset has broken the dials of a starting process to the others of its directory, which it repeats
 * at its next check.
 */
function brokenJoinsOf({ outages, processes, plan }: History): Span[] {
  return processes.flatMap(({ slot, spawned, started = spawned }): Span[] => {
    const resets = outages.filter(({ at, outage }) => outage.do === "reset" && at >= spawned.at && at <= started.at);
    const isBroken = resets.some(({ outage }) => directoryOf(plan.slots[outage.slot]!) === directoryOf(slot));
    return isBroken ? [[spawned.at, spawned.at + checkIntervalMs]] : [];
  });
}

/** The times in which no call needs to succeed, whichever process makes it. */
export function disruptionsOf(history: History): Span[] {
  return [
    ...outagesOf(history, "partition", "full-disk", "delete"),
    ...growthOf(history),
    ...shortagesOf(history),
    ...searchesOf(history),
    ...brokenJoinsOf(history),
  ];
}

/** Whether any of the spans touches the given one. */
export function overlaps(spans: readonly Span[], [fromMs, toMs]: Span): boolean {
  return spans.some(([startMs, endMs]) => startMs <= toMs && endMs >= fromMs);
}

/** The longest part of a span that no disturbance touches, in milliseconds. */
export function longestCalmMs(disturbances: readonly Span[], [fromMs, toMs]: Span): number {
  let [longestMs, sinceMs] = [0, fromMs];
  for (const [startMs, endMs] of disturbances.toSorted((one, other) => one[0] - other[0])) {
    longestMs = Math.max(longestMs, Math.min(startMs, toMs) - sinceMs);
    sinceMs = Math.max(sinceMs, endMs);
  }
  return Math.max(longestMs, toMs - sinceMs);
}
