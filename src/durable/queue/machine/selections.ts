/** Finds, counts and pages the jobs of a {@link Selection} in the index, without visiting the others. */
import { DamageError } from "../../storage/damage.ts";
import type { Cursor, Selection } from "../protocol/commands.ts";
import type { JobListState } from "../types.ts";
import { type Job, type List, lists } from "./job.ts";
import type { Queue } from "./queue.ts";
import { stepRows, type View } from "./step.ts";
import { unbounded } from "./tables.ts";

/** The values by which a list is sorted. No two items have the same. */
export type Position = Cursor["position"];

/** The part of a list between two positions, which both count. */
export interface Span {
  readonly from?: Position | undefined;
  readonly to?: Position | undefined;
  readonly isReversed?: boolean;
}

/** An item with its position. Reading the item itself may cost more. */
export interface Placed<Item> {
  readonly position: Position;
  /** Names the item wherever it moves. */
  readonly key?: string | number;
  read(): Item;
}

/** Reads some items of a sorted list. */
export type Ordered<Item> = (span: Span, limit: number, offset?: number) => Placed<Item>[];

/** The age of the oldest waiting job takes two searches for each priority, so only this many are looked at. */
const prioritiesMax = 256;

type Lists = readonly [List, List, List?];

const listsOf: Readonly<Record<JobListState, Lists>> = {
  waiting: [lists.ready, lists.suspect, lists.blocked],
  delayed: [lists.delayed, lists.held, lists.parent],
  running: [lists.running, lists.gone],
  completed: [lists.completed, lists.kept],
  failed: [lists.failed, lists.failedRun],
  doubtful: [lists.doubtful, lists.gone],
};

function selectedLists({ state, awaitsChildren }: Selection): Lists {
  if (state !== "delayed" || awaitsChildren === undefined) return listsOf[state];
  return awaitsChildren ? [lists.parent, lists.gone] : [lists.delayed, lists.held];
}

/** The order of positions. */
export function comparePositions(one: Position, other: Position): number {
  const index = one.findIndex((value, at) => value !== other[at]);
  return index < 0 ? 0 : one[index]! < other[index]! ? -1 : 1;
}

function boundsOf({ priorities, dueWithinMs }: Selection, now: number): [from: Position, to: Position] {
  const lowest = [priorities?.[0] ?? -unbounded, -unbounded, -unbounded];
  if (dueWithinMs !== undefined) return [lowest, [0, Math.ceil(now + dueWithinMs) - 1, unbounded]];
  return [lowest, [priorities?.[1] ?? unbounded, unbounded, unbounded]];
}

/** The jobs of up to three lists, merged. */
export function jobsIn(
  queue: Queue,
  [one, other, third = lists.gone]: Lists,
  bounds?: readonly [Position, Position],
): Ordered<Job> {
  const [lowest, highest] = bounds ?? boundsOf({ state: "waiting" }, 0);
  return ({ from = lowest, to = highest, isReversed }, limit, offset = 0) => {
    if (queue.count(one) + queue.count(other) + queue.count(third) === 0) return [];
    const { placed, placedBack } = queue.tables.statements;
    queue.flush();
    const values = [...[one, other, third].flatMap((list) => [queue.codeOf(list), ...from, ...to]), limit, offset];
    const rows = (isReversed ? placedBack : placed).all(...values) as Record<
      "major" | "minor" | "turn" | "id",
      number
    >[];
    return rows.map(({ major, minor, turn, id }) => ({
      position: [major, minor, turn],
      key: id,
      read: () => jobAt(queue, id),
    }));
  };
}

function jobAt(queue: Queue, id: number): Job {
  const job = queue.recall(id);
  if (job === undefined) throw new DamageError("the index of the jobs is damaged");
  return job;
}

/** Few jobs run at a time, so they are sorted on demand. */
function runningJobs({ running }: Queue): Ordered<Job> {
  const all = Array.from(running.values(), (job) => ({
    position: [Math.max(0, job.claimedAt), job.priority, job.rank, job.turn],
    key: job.id,
    read: () => job,
  })).sort((one, other) => comparePositions(one.position, other.position));
  return ({ from, to, isReversed }, limit, offset = 0) =>
    (isReversed ? all.toReversed() : all)
      .filter(({ position }) => comparePositions(position, from ?? position) >= 0)
      .filter(({ position }) => comparePositions(position, to ?? position) <= 0)
      .slice(offset, offset + limit);
}

/** The jobs of a selection. */
export function jobsOf({ queue, now }: View, selection: Selection): Ordered<Job> {
  if (selection.state === "running") return runningJobs(queue);
  return jobsIn(queue, selectedLists(selection), boundsOf(selection, now));
}

/** The number of a list's jobs from one major and minor key up to another. */
export function countBetween(queue: Queue, list: List, from: Position, to: Position): number {
  if (queue.count(list) === 0) return 0;
  const values = [queue.codeOf(list), from[0]!, from[1]!, to[0]!, to[1]!];
  return queue.tables.statements.countPlaced.get(...values)!.count as number;
}

/** The number of jobs in a selection. Whole states, and the usual ranges of priorities, need no search. */
export function countOf({ queue, now }: View, selection: Selection): number {
  const { state, priorities, dueWithinMs } = selection;
  const sumOf = (count: (list: List) => number): number =>
    selectedLists(selection).reduce<number>((sum, list) => sum + count(list!), 0);
  const total = sumOf((list) => queue.count(list));
  if (state === "running" || (priorities ?? dueWithinMs) === undefined) return total;
  const search = (from: Position, to: Position): number => sumOf((list) => countBetween(queue, list, from, to));
  if (state !== "waiting" || priorities === undefined) return search(...boundsOf(selection, now));
  const [lowest, highest] = priorities;
  const { urgent, prioritized } = queue.state;
  const within = (count: number, first: number, last: number): number => {
    if (count === 0 || lowest > last || highest < first) return 0;
    if (lowest <= first && highest >= last) return count;
    return search([Math.max(lowest, first), -unbounded], [Math.min(highest, last), unbounded]);
  };
  return (
    within(urgent, -(2 ** 31), -1) + within(total - urgent - prioritized, 0, 0) + within(prioritized, 1, 2 ** 31 - 1)
  );
}

/**
 * Visits the next jobs of a list in order. The visitor may change them, and returns false to stop before a job.
 *
 * @returns where to continue, or undefined at the end
 */
export function visit(
  jobs: Ordered<Job>,
  cursor: Cursor | undefined,
  visitor: (job: Job) => boolean,
): Cursor | undefined {
  const until = cursor?.until ?? jobs({ isReversed: true }, 1)[0]?.position;
  if (until === undefined) return undefined;
  for (const [count, { position, read }] of jobs({ from: cursor?.position, to: until }, stepRows + 1).entries())
    if (count === stepRows || !visitor(read())) return { position, until };
  return undefined;
}

/** When the oldest job became due that has not started. Infinity if there is none. */
export function oldestDueAt({ queue, now }: View): number {
  const { majorAfter, minorAfter, minorBelow } = queue.tables.statements;
  const delayedAt = Math.min(queue.firstTime(lists.held), queue.firstTime(lists.delayed));
  let oldest = delayedAt <= now ? delayedAt : Number.POSITIVE_INFINITY;
  for (const list of listsOf.waiting as readonly List[]) {
    const code = queue.codeOf(list);
    let major = -unbounded;
    for (let count = 0; count < prioritiesMax && queue.count(list) > 0; count++) {
      const next = majorAfter.get(code, major);
      if (next === undefined) break;
      major = next.at as number;
      // The jobs that were moved ahead have their due times negated.
      for (const row of [minorBelow.get(code, major), minorAfter.get(code, major, -1)])
        if (row !== undefined) oldest = Math.min(oldest, Math.abs(row.at as number));
    }
  }
  return oldest;
}

/** The size of a job's name in a reply. */
export function nameBytes(name: string): number {
  return Buffer.byteLength(JSON.stringify(name)) + 1;
}
