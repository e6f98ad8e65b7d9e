/** Finds the jobs of a {@link Selection} in the index, by position or by cursor, without visiting the others. */
import { compareStarts, dueAtOf, type JobIndex, priorityOf, rankOf, type StoredJob } from "../../model/job-index.ts";
import { SortedList } from "../../model/sorted-list.ts";
import type { Cursor, Selection } from "../../protocol/commands.ts";
import type { Term } from "../../replication/term.ts";
import type { JobListState } from "../../types.ts";

type Position = Cursor["position"];

/** The jobs of a list from the index `start` up to, but not including, `end`. */
interface Span {
  readonly list: SortedList<StoredJob>;
  readonly start: number;
  readonly end: number;
}

/** The limit for the jobs that one command visits, so that it does not block the event loop. */
export const visitsMax = 2_048;

const claimedAtOf = ({ state }: StoredJob): number => state!.extension?.claimedAt ?? 0;

function listsOf(index: JobIndex, state: JobListState): SortedList<StoredJob>[] {
  if (state === "waiting") return [index.ready, index.suspects];
  if (state === "delayed") return [index.overdue, index.delayed];
  if (state !== "running") return [index[state]];
  // The running jobs are sorted on demand. Few run at a time, and keeping them sorted would slow every start.
  const running = new SortedList<StoredJob>(
    (one, other) => claimedAtOf(one) - claimedAtOf(other) || compareStarts(one, other),
  );
  for (const job of index.running) running.add(job);
  return [running];
}

function spansOf({ copy }: Term, { state, priorities, dueWithinMs }: Selection): Span[] {
  const { store, now } = copy;
  return listsOf(store.index, state).map((list) => {
    if (dueWithinMs !== undefined)
      return { list, start: 0, end: list.countBefore((job) => dueAtOf(job) >= now + dueWithinMs) };
    if (priorities === undefined) return { list, start: 0, end: list.size };
    const start = list.countBefore((job) => priorityOf(job) >= priorities[0]);
    return { list, start, end: list.countBefore((job) => priorityOf(job) > priorities[1]) };
  });
}

/** The values by which the list of a state is sorted. */
function positionOf(job: StoredJob, state: JobListState): Position {
  if (state === "waiting") return [priorityOf(job), rankOf(job), job.turn];
  if (state === "running") return [claimedAtOf(job), priorityOf(job), rankOf(job), job.turn];
  return state === "delayed" ? [dueAtOf(job), job.turn] : [job.state!.at, job.record.producer, job.record.seq];
}

function comparePositions(one: Position, other: Position): number {
  const index = one.findIndex((value, i) => value !== other[i]);
  return index < 0 ? 0 : one[index]! < other[index]! ? -1 : 1;
}

/**
 * Adapts a cursor that another leader has made. Its tie-breakers mean nothing at this replica, so the jobs of the
 * cursor's millisecond are repeated, rather than skipped.
 */
function localCursor(cursor: Cursor, state: JobListState, leader: string): Cursor {
  if (cursor.leader === leader || (state !== "waiting" && state !== "delayed" && state !== "running")) return cursor;
  return {
    leader,
    position: cursor.position.with(-1, Number.MIN_SAFE_INTEGER),
    until: cursor.until.with(-1, Number.MAX_SAFE_INTEGER),
  };
}

/** Counts the jobs of a selection without visiting them. */
export function countOf(term: Term, selection: Selection): number {
  if (selection.state === "running") return term.copy.store.index.running.size;
  return spansOf(term, selection).reduce((sum, { start, end }) => sum + end - start, 0);
}

/** The jobs of a selection from the index `from` up to, but not including, `to`. */
export function sliceOf(term: Term, selection: Selection, from: number, to: number): StoredJob[] {
  let skipped = 0;
  return spansOf(term, selection).flatMap(({ list, start, end }) => {
    const offset = start - skipped;
    skipped += end - start;
    return list.slice(Math.max(start, offset + from), Math.min(end, offset + to));
  });
}

/**
 * Visits the next jobs of a selection in order. The visitor may change them, and returns false to stop before a job.
 *
 * @returns where to continue, or undefined at the end
 */
export function visit(
  term: Term,
  selection: Selection,
  from: Cursor | undefined,
  visitor: (job: StoredJob) => boolean,
): Cursor | undefined {
  const { state } = selection;
  const leader = term.group.self;
  const cursor = from && localCursor(from, state, leader);
  const spans = spansOf(term, selection).filter(({ start, end }) => start < end);
  const lasts = spans.map(({ list, end }) => positionOf(list.slice(end - 1, end)[0]!, state));
  const until = cursor?.until ?? lasts.sort(comparePositions).at(-1)!;
  const upcoming = spans
    .flatMap(({ list, start, end }) => {
      const first =
        cursor === undefined
          ? start
          : list.countBefore((job) => comparePositions(positionOf(job, state), cursor.position) >= 0);
      return list.slice(first, Math.min(end, first + visitsMax + 1));
    })
    .map((job) => ({ job, position: positionOf(job, state) }))
    .sort((one, other) => comparePositions(one.position, other.position));
  for (const [count, { job, position }] of upcoming.entries()) {
    if (comparePositions(position, until) > 0) break;
    if (count === visitsMax || !visitor(job)) return { position, until, leader };
  }
  return undefined;
}

/** The size of a job's name in a reply. */
export function nameBytes(name: string): number {
  return Buffer.byteLength(JSON.stringify(name)) + 1;
}
