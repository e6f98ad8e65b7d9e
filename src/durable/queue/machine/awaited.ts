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
import { idOf } from "../model/records.ts";
import type { AwaitedNames } from "../protocol/awaited.ts";
import { blockNumberOf, blockSize, rowIdOf } from "./blocks.ts";
import { compareStarts, type Job, lists } from "./job.ts";
import type { Queue } from "./queue.ts";

/**
 * A search ends after this many due siblings of each kind, so that it does not cost more with each. A later sibling with
 * a higher priority then starts too late.
 */
const comparedMax = 64;
/** Millions of numbers may lie between an old awaited job and the latest one, so a search tries only this many. */
const triedMax = 2_048;

/** The jobs for one draining worker. It is valid while jobs only start. */
export class AwaitedSearch {
  readonly #queue: Queue;
  readonly #producer: string;
  readonly #awaited: AwaitedNames;
  #named: Job[] | undefined;

  constructor(queue: Queue, worker: string, awaited: AwaitedNames) {
    this.#queue = queue;
    this.#producer = worker;
    this.#awaited = awaited;
  }

  /** Whether an awaited job is due, but counts as delayed until a worker asks for a job. */
  hasOverdue(now: number): boolean {
    if (this.#queue.firstTime(lists.held) > now) return false;
    return this.#namedJobs.some(({ list, at }) => list === lists.held && at <= now);
  }

  /**
   * The first job in the queue's order that is awaited or a sibling, is due, and that the worker can take.
   *
   * @param first - the job that any other worker would get
   */
  next(first: Job | undefined, canStart: (job: Job) => boolean): Job | undefined {
    if (first === undefined) return undefined;
    const { names } = this.#awaited;
    if ((names.includes(idOf(first)) || names.includes(first.name)) && canStart(first)) return first;
    let best: Job | undefined;
    for (const job of [...this.#namedJobs, ...this.#siblings(first)])
      if (job.isWaiting && (best === undefined || compareStarts(job, best) < 0) && canStart(job)) best = job;
    return best;
  }

  get #namedJobs(): Job[] {
    this.#named ??= this.#awaited.names.flatMap((name) => this.#queue.find(name) ?? []);
    return this.#named;
  }

  #canBeAwaited(job: Job | undefined): boolean {
    if (job === undefined) return false;
    return this.#queue.entries.settings.keepCompleted !== undefined || job.isOfBullmq || job.keepResultMs !== undefined;
  }

  #siblings(first: Job): Job[] {
    const { added } = this.#awaited;
    const producer = this.#producer;
    const seqs = this.#namedJobs.filter((job) => job.producer === producer && !job.hasEnded).map(({ seq }) => seq);
    if (added === undefined || seqs.length === 0) return [];
    const [lowest, highest] = [Math.min(...seqs), Math.max(...seqs)];
    const canBeAwaited = (seq: number): boolean => this.#canBeAwaited(this.#queue.get({ producer, seq }));
    let last = added.last;
    while (last > highest && last > added.last - triedMax && !canBeAwaited(last)) last--;
    const earlierUntil = last > highest && canBeAwaited(last) ? last : highest;
    const isSibling = (job: Job): boolean => {
      if (job.producer !== producer || job.seq > added.last) return false;
      return (job.seq > lowest && this.#canBeAwaited(job)) || (job.seq >= added.first && job.seq < earlierUntil);
    };
    const older = this.#dueJobs(lowest + 1, Math.min(added.first - 1, added.last, lowest + triedMax));
    const fromDrain = this.#dueJobs(added.first, Math.min(added.last, earlierUntil));
    return [[first], older, fromDrain].flatMap((jobs) =>
      Iterator.from(jobs).filter(isSibling).take(comparedMax).toArray(),
    );
  }

  /** The due jobs of the worker's process whose numbers lie in a range. */
  *#dueJobs(first: number, last: number): Iterable<Job> {
    if (first > last) return;
    const queue = this.#queue;
    const producer = this.#producer;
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
