/** Checks of which process holds a directory's files, based on what the processes have done on its disk. */

import { type Violation, violation } from "../common/checks/violation.ts";
import { type CallRecord, type History, isBefore, type LineOf, type ProcessRecord } from "../common/history.ts";
import { queueOf } from "./app.ts";
import {
  allTenures,
  changesOf,
  checkIntervalMs,
  clockStepsOf,
  diskLinesOf,
  disruptionsOf,
  freezesOf,
  longestCalmMs,
  outagesOf,
  overlaps,
  planOf,
  processesIn,
  promptMs,
  type Span,
  silencesOf,
  type Tenure,
  tenuresOf,
} from "./conditions.ts";
import { directoryOf } from "./plan.ts";

/** A process that has run for this long is not a script. */
const settledMs = 5_000;
/** A queue with other copies replaces a stalled leader within this time. */
const stalledLeaderMs = 5_000;
/** The promised two seconds for a stalled holder are this, and the second that any takeover may take. */
const stalledHolderMs = 1_000;
/** That promise ends once the lock has changed hands this often within a minute. */
const freeMoves = 3;

type FileLine = LineOf<"disk"> & { readonly queue: string };

/** A time in which a process has had a file open. */
interface Use {
  readonly process: ProcessRecord;
  readonly opened: FileLine;
  closed: LineOf | undefined;
  /** The first other process that has opened the file in that time. */
  rival?: Use;
}

function fileLinesOf(history: History, directory: number): FileLine[] {
  return diskLinesOf(history, directory).filter((line): line is FileLine => "queue" in line);
}

/** A bug can move the files thousands of times, so this reads the lines once. */
function usesOf(history: History, directory: number): Use[] {
  const uses: Use[] = [];
  const open = new Set<Use>();
  for (const line of fileLinesOf(history, directory)) {
    if (line.did !== "open" && line.did !== "close") continue;
    const process = history.processes[line.peer - 1]!;
    const use: Use = { process, opened: line, closed: process.exited };
    for (const earlier of open) {
      if (earlier.opened.queue !== line.queue) continue;
      if (earlier.process === process) {
        earlier.closed = line;
        open.delete(earlier);
      } else if (line.did === "open") earlier.rival ??= use;
    }
    if (line.did === "close") continue;
    uses.push(use);
    open.add(use);
  }
  return uses;
}

function hasWorker({ slot, calls }: ProcessRecord, atMs: number): boolean {
  return slot.concurrency > 0 || calls.some(({ plan, called }) => plan.kind === "reload" && called.at <= atMs);
}

/** Once another process has read a file, no write of the earlier holder is acknowledged, because it would be lost. */
export function* writesAreRead(history: History): Iterable<Violation> {
  for (const directory of planOf(history).directories.keys()) {
    const readers = new Map<string, FileLine>();
    for (const line of fileLinesOf(history, directory)) {
      if (line.did === "open") readers.set(line.queue, line);
      const reader = readers.get(line.queue)!;
      if (line.did !== "write" || reader.peer === line.peer) continue;
      const message = `peer ${line.peer} wrote the file of ${line.queue} after peer ${reader.peer} had read it`;
      yield violation("a file has one owner", message, reader, line);
    }
  }
}

/**
 * Two processes have one file open only if the first has been silent for too long, perhaps by a step of the clock, or
 * the directory was deleted. The first then closes the file at its next check.
 */
export function* oneProcessHoldsAFile(history: History): Iterable<Violation> {
  const deletions = outagesOf(history, "delete");
  for (const directory of planOf(history).directories.keys()) {
    for (const { process, opened, closed = history.last, rival } of usesOf(history, directory)) {
      if (rival === undefined || !isBefore(rival.opened, closed)) continue;
      const { at } = rival.opened;
      const steps = clockStepsOf(history).filter((step) => overlaps(freezesOf(history, process), step));
      const causes = [...silencesOf(history, process), ...steps, ...deletions];
      const hasCause = overlaps(causes, [at - promptMs(history), at]);
      const sharedMs = longestCalmMs([...freezesOf(history, process), ...deletions], [at, closed.at]);
      if (hasCause && sharedMs <= checkIntervalMs + promptMs(history)) continue;
      const message = `peers ${process.number} and ${rival.process.number} both hold the file of ${opened.queue}`;
      yield violation("a file has one owner", message, rival.opened, closed);
    }
  }
}

/**
 * A holder loses the lock only by leaving, by being silent for too long, or as a worker to a long-running process
 * without workers.
 */
export function* movesHaveCauses(history: History): Iterable<Violation> {
  const deletions = outagesOf(history, "delete");
  for (const directory of planOf(history).directories.keys()) {
    const tenures = tenuresOf(history, directory);
    for (const [index, { holder, from, to }] of tenures.entries()) {
      if (to === undefined || isBefore(holder.exited, to) || overlaps(deletions, [to.at, to.at])) continue;
      const next = tenures[index + 1]?.from === to ? tenures[index + 1]!.holder : undefined;
      const isBetter =
        next?.started !== undefined &&
        hasWorker(holder, to.at) &&
        !hasWorker(next, to.at - promptMs(history)) &&
        to.at - next.started.at >= settledMs;
      const hasCause =
        to.peer === holder.number
          ? isBetter || isBefore(holder.ending, to)
          : overlaps(silencesOf(history, holder), [to.at - promptMs(history), to.at]);
      if (!hasCause) yield violation("files stay", `peer ${holder.number} lost the lock without a cause`, from, to);
    }
  }
}

function spanOf({ holder, from, to }: Tenure, last: LineOf): Span {
  return [from.at, Math.min((to ?? last).at, (holder.exited ?? last).at)];
}

/** While a process of a directory runs and stays, its lock is never without a running holder for long. */
export function* locksAreTaken(history: History): Iterable<Violation> {
  const { last } = history;
  for (const process of history.processes) {
    const { started, ending = last, number, slot } = process;
    if (started === undefined) continue;
    const held = tenuresOf(history, directoryOf(slot)).map((tenure) => spanOf(tenure, last));
    const excused = [...held, ...freezesOf(history, process), ...outagesOf(history, "delete")];
    const vacantMs = longestCalmMs(excused, [started.at, ending.at]);
    if (vacantMs > 1_000)
      yield violation("prompt takeover", `peer ${number} left the lock free for ${vacantMs} ms`, started, ending);
  }
}

/**
 * Whether a caller must replace a holder that is frozen in this span within two seconds. It must have met the holder, run
 * without a stall of its own, and stay until then.
 */
function mustReplace(history: History, caller: ProcessRecord, holder: ProcessRecord, [fromMs, toMs]: Span): boolean {
  const directory = directoryOf(holder.slot);
  const hasMet = [caller, holder].every(({ started }) => started !== undefined && started.at + settledMs <= fromMs);
  const moves = tenuresOf(history, directory).filter(
    ({ to }) => to && overlaps([[fromMs - 60_000, toMs]], [to.at, to.at]),
  );
  const stalls = [...freezesOf(history, caller), ...clockStepsOf(history)];
  return (
    directoryOf(caller.slot) === directory &&
    hasMet &&
    // The takeover itself is one of them.
    moves.length <= freeMoves + 1 &&
    !overlaps([...stalls, ...disruptionsOf(history)], [fromMs - settledMs, toMs]) &&
    (caller.ending === undefined || caller.ending.at > toMs)
  );
}

/** A call that no outage affects ends within the time of a takeover, counted from the last start or exit. */
export function* callsResume(history: History): Iterable<Violation> {
  const { last } = history;
  // A stalled process delays the calls of others only if it holds the files.
  const stalls = allTenures(history).flatMap(({ holder, ...tenure }) =>
    freezesOf(history, holder)
      .filter((span) => overlaps([spanOf({ holder, ...tenure }, last)], span))
      .map((span) => ({ holder, span })),
  );
  const hasCopies = planOf(history).directories.length > 1;
  const disturbances = [...disruptionsOf(history), ...changesOf(history), ...clockStepsOf(history)];
  const stallsFor = ({ caller, called }: CallRecord): Span[] =>
    stalls.flatMap(({ holder, span: [fromMs, toMs] }): Span[] => {
      const isReplaced = mustReplace(history, caller, holder, [fromMs, toMs]);
      const replacedMs = isReplaced ? Math.max(fromMs, called.at) + stalledHolderMs : toMs;
      return [
        [fromMs, Math.min(toMs, replacedMs, hasCopies ? fromMs + stalledLeaderMs : toMs)],
        [toMs, toMs + checkIntervalMs],
      ];
    });
  for (const call of history.calls.values()) {
    const { name, plan, caller, called, settled = caller.exited ?? last } = call;
    // A lock waits for its holder.
    if (settled.at - called.at <= promptMs(history) || plan.kind === "lock") continue;
    const freezes = freezesOf(history, caller).map(([from, to]): Span => [from, to + checkIntervalMs]);
    const waitedMs = longestCalmMs([...disturbances, ...stallsFor(call), ...freezes], [called.at, settled.at]);
    if (waitedMs > promptMs(history))
      yield violation("prompt takeover", `${name} waited ${waitedMs} ms without a cause`, called, settled);
  }
}

/**
 * Each directory has a holder, which is a process without workers if there is one. It stores every queue that is open
 * or has accepted a job.
 */
export function* filesAreHeld(history: History): Iterable<Violation> {
  const { last, survivors } = history;
  const accepted = [...history.calls.values()].filter(({ settled }) => settled?.job !== undefined);
  const queues = new Set([
    ...accepted.map(({ plan }) => queueOf(plan)),
    ...survivors.flatMap(({ state }) => state?.queues?.map(({ name }) => name) ?? []),
  ]);
  for (const directory of planOf(history).directories.keys()) {
    const running = processesIn(history, directory).filter((one) => survivors.includes(one));
    if (running.length === 0) continue;
    const { holder, from = last, to } = tenuresOf(history, directory).at(-1) ?? {};
    if (holder === undefined || to !== undefined || !running.includes(holder)) {
      yield violation("no queue stranded", `directory ${directory} has no holder`, from, last);
      continue;
    }
    if (hasWorker(holder, last.at) && running.some((one) => !hasWorker(one, last.at)))
      yield violation("files stay", `the worker ${holder.number} keeps the files from a producer`, from, last);
    for (const queue of queues) {
      const local = holder.state?.queues?.find(({ name }) => name === queue);
      if (local === undefined || local.role === "client" || local.fileError !== undefined)
        yield violation("no queue stranded", `directory ${directory} does not store ${queue}`, from, last);
    }
  }
}
