/**
 * Finds the jobs that a draining worker may start: those that handlers of its process await (see `awaited-work.ts`),
 * and their siblings.
 *
 * A *sibling* is a job that the same process has added before a wait began. It starts only while an awaited job of that
 * process is unfinished. There are two kinds:
 *
 * - A job that was added after an awaited one, and can be awaited too. Otherwise a loop over the results would run the
 *   jobs one at a time.
 * - A job that was added during the drain, and before an awaited job or one of the first kind. Otherwise it would be
 *   overtaken. Earlier jobs from before the drain don't count, because they may be the backlog of an HTTP server.
 *
 * A process numbers its jobs, so two numbers describe all siblings, and the process keeps no IDs for them.
 */
import { idOf, keyOf } from "../model/records.ts";
import type { AwaitedNames } from "../protocol/awaited.ts";
import { blockNumberOf, blockSize, rowIdOf } from "./blocks.ts";
import { compareStarts, type Job, lists } from "./job.ts";
import type { Queue } from "./queue.ts";

/**
 * A search ends after this many due jobs of each kind, so that it does not cost more with each. A later one with
 * a higher priority then starts too late.
 */
const comparedMax = 16;
/** Millions of numbers may lie between an old awaited job and the latest one, so a search tries only this many. */
const triedMax = 2_048;

/** A list of awaited jobs, as the numbers of the worker's own in rising order, and the other names. */
interface Names {
  readonly all: ReadonlySet<string>;
  readonly seqs: readonly number[];
  readonly others: readonly string[];
}

/** A list stays the same for many searches. */
const parsedNames = new WeakMap<AwaitedNames, Names>();

function namesOf(awaited: AwaitedNames, worker: string): Names {
  if (!parsedNames.has(awaited)) {
    const isOwn = (name: string): boolean => keyOf(name).producer === worker;
    const seqs = awaited.names.filter(isOwn).map((name) => keyOf(name).seq);
    const others = awaited.names.filter((name) => !isOwn(name));
    parsedNames.set(awaited, { all: new Set(awaited.names), seqs: seqs.sort((one, other) => one - other), others });
  }
  return parsedNames.get(awaited)!;
}

/** The jobs for one draining worker. It is valid while jobs only start. */
export class AwaitedSearch {
  readonly #queue: Queue;
  readonly #producer: string;
  readonly #added: AwaitedNames["added"];
  readonly #names: Names;
  #others: Job[] | undefined;
  #bounds: { readonly laterFrom: number; readonly earlierUntil: number } | null | undefined;

  constructor(queue: Queue, worker: string, awaited: AwaitedNames) {
    this.#queue = queue;
    this.#producer = worker;
    this.#added = awaited.added;
    this.#names = namesOf(awaited, worker);
  }

  /** Whether an awaited job is due, but counts as delayed until a worker asks for a job. */
  hasOverdue(now: number): boolean {
    if (this.#queue.firstTime(lists.held) > now) return false;
    const isOverdue = (job: Job | undefined): boolean => job?.list === lists.held && job.at <= now;
    return this.#otherJobs.some(isOverdue) || this.#names.seqs.some((seq) => isOverdue(this.#own(seq)));
  }

  /**
   * The first job in the queue's order that is awaited or a sibling, is due, and that the worker can take.
   *
   * @param first - the job that any other worker would get
   */
  next(first: Job | undefined, canStart: (job: Job) => boolean): Job | undefined {
    if (first === undefined) return undefined;
    const { all } = this.#names;
    if ((all.has(idOf(first)) || all.has(first.name) || this.#isSibling(first)) && canStart(first)) return first;
    const own = Iterator.from(this.#names.seqs).map((seq) => this.#own(seq));
    const due = own.filter((job): job is Job => job?.isWaiting === true).take(comparedMax);
    let best: Job | undefined;
    for (const job of [...due, ...this.#otherJobs, ...this.#siblings()])
      if (job.isWaiting && (best === undefined || compareStarts(job, best) < 0) && canStart(job)) best = job;
    return best;
  }

  get #otherJobs(): Job[] {
    this.#others ??= this.#names.others.flatMap((name) => this.#queue.find(name) ?? []);
    return this.#others;
  }

  #own(seq: number): Job | undefined {
    return this.#queue.get({ producer: this.#producer, seq });
  }

  #canBeAwaited(job: Job | undefined): boolean {
    if (job === undefined) return false;
    return this.#queue.entries.settings.keepCompleted !== undefined || job.isOfBullmq || job.keepResultMs !== undefined;
  }

  /**
   * Siblings of the first kind follow the first unfinished awaited job of the worker's process. Those of the second kind
   * precede the last job that is awaited or can be. Null if there are none.
   */
  get #siblingBounds(): { readonly laterFrom: number; readonly earlierUntil: number } | null {
    if (this.#bounds !== undefined) return this.#bounds;
    const isOpen = (seq: number): boolean => this.#own(seq)?.hasEnded === false;
    const byKey = this.#otherJobs.filter((job) => job.producer === this.#producer && !job.hasEnded);
    const { seqs } = this.#names;
    const open = [seqs.find(isOpen), seqs.findLast(isOpen), ...byKey.map(({ seq }) => seq)].filter(
      (seq) => seq !== undefined,
    );
    this.#bounds = null;
    if (this.#added === undefined || open.length === 0) return null;
    const highest = Math.max(...open);
    let last = this.#added.last;
    while (last > highest && last > this.#added.last - triedMax && !this.#canBeAwaited(this.#own(last))) last--;
    const earlierUntil = last > highest && this.#canBeAwaited(this.#own(last)) ? last : highest;
    this.#bounds = { laterFrom: Math.min(...open), earlierUntil };
    return this.#bounds;
  }

  #isSibling(job: Job): boolean {
    const added = this.#added;
    const bounds = added && job.producer === this.#producer && job.seq <= added.last ? this.#siblingBounds : null;
    if (bounds === null) return false;
    return (
      (job.seq > bounds.laterFrom && this.#canBeAwaited(job)) ||
      (job.seq >= added!.first && job.seq < bounds.earlierUntil)
    );
  }

  /** The first due siblings from before the drain, and the first that were added during it. */
  #siblings(): Job[] {
    const bounds = this.#siblingBounds;
    if (bounds === null) return [];
    const { first, last } = this.#added!;
    const older = this.#dueJobs(bounds.laterFrom + 1, Math.min(first - 1, last, bounds.laterFrom + triedMax));
    return [older, this.#dueJobs(first, Math.min(last, bounds.earlierUntil))].flatMap((jobs) =>
      Iterator.from(jobs)
        .filter((job) => this.#isSibling(job))
        .take(comparedMax)
        .toArray(),
    );
  }

  /** The due jobs of the worker's process whose numbers lie in a range. */
  *#dueJobs(first: number, last: number): Iterable<Job> {
    if (first > last) return;
    const queue = this.#queue;
    const producer = this.#producer;
    queue.flush();
    const codes = [queue.codeOf(lists.ready), queue.codeOf(lists.suspect)];
    for (const block of queue.tables.blocks.from(queue.id, { producer, seq: first })) {
      if (block.producer !== producer || block.number > blockNumberOf(last)) return;
      const end = rowIdOf(block, Math.min(last, (block.number + 1) * blockSize));
      for (let from = rowIdOf(block, Math.max(first, block.number * blockSize + 1)); from <= end;) {
        const rows = queue.tables.statements.dueJobsById.all(from, end, ...codes, comparedMax);
        for (const { id, data } of rows) yield queue.decode(id as number, data);
        from = rows.length < comparedMax ? end + 1 : (rows.at(-1)!.id as number) + 1;
      }
    }
  }
}
