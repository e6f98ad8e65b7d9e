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
import { fits, type Member } from "../group/members.ts";
import { compareStarts, isSuspect, type StoredJob } from "../model/job-index.ts";
import { idOf, isFinished, nameOf } from "../model/records.ts";
import type { Store } from "../model/store.ts";
import { currentRecordOf } from "../model/views.ts";
import { type AwaitedNames, canBeAwaited } from "../protocol/awaited.ts";
import type { Term } from "../replication/term.ts";

/**
 * Behind a backlog of other jobs, siblings are searched by their numbers. A search ends after this many due ones, so
 * that it does not cost more with each sibling. A later sibling with a higher priority then starts too late.
 */
const comparedMax = 64;
/** Millions of numbers may lie between an old awaited job and the latest one, so a search tries only this many. */
const triedMax = 2_048;

/** What a search needs of the leader's link to the worker. */
interface Link {
  readonly member: Member;
  readonly hasSuspect: boolean;
}

/** What the leader has worked out about one list of awaited jobs. */
interface Lookup {
  readonly awaited: AwaitedNames;
  readonly names: ReadonlySet<string>;
  /** The job of each name. It is looked up again only if it is missing or has been deleted. */
  readonly jobs: (StoredJob | undefined)[];
  /** The numbers of the awaited jobs that the worker's process has added. Finished ones are dropped from the end. */
  readonly ownSeqs: number[];
  /** The lowest of those numbers. Siblings of the first kind follow it. */
  readonly laterFrom: number;
  /** The number of the last job that is awaited or can be. Siblings of the second kind precede it. */
  readonly earlierUntil: number;
}

const isOpen = (job: StoredJob | undefined): job is StoredJob => job?.list !== undefined && !isFinished(job.state);

/** Chooses the jobs for one draining worker. */
export class AwaitedSearch {
  readonly #term: Term;
  readonly #link: Link;
  #lookup: Lookup | undefined;
  /** The numbers from the start of the drain up to {@link #listedUntil}, without those of jobs that were seen finished. */
  readonly #addedInDrain = new Set<number>();
  #listedUntil = 0;

  constructor(term: Term, link: Link) {
    this.#term = term;
    this.#link = link;
  }

  /** Whether an awaited job is due, but counts as delayed until a worker asks for a job. */
  hasOverdue(awaited: AwaitedNames): boolean {
    const { overdue } = this.#store.index;
    return overdue.size > 0 && this.#namedJobs(this.#lookUp(awaited)).some((job) => job?.list === overdue);
  }

  /** The first job in the queue's order that is awaited or a sibling, is due, and that the worker can take. */
  next(awaited: AwaitedNames): StoredJob | undefined {
    const lookup = this.#lookUp(awaited);
    const { names, ownSeqs } = lookup;
    while (ownSeqs.length > 0 && !isOpen(this.#own(ownSeqs.at(-1)!))) ownSeqs.pop();
    const first = this.#store.index.next(!this.#link.hasSuspect);
    if (first === undefined) return undefined;
    const isWanted = names.has(idOf(first.record)) || names.has(nameOf(first.record)) || this.#isSibling(first, lookup);
    if (isWanted && this.#canStart(first)) return first;
    let best: StoredJob | undefined;
    for (const jobs of [this.#namedJobs(lookup), this.#olderSiblings(lookup), this.#siblingsFromDrain(lookup)])
      for (const job of jobs)
        if (this.#isDue(job) && (best === undefined || compareStarts(job, best) < 0) && this.#canStart(job)) best = job;
    return best;
  }

  get #store(): Store {
    return this.#term.copy.store;
  }

  #own(seq: number): StoredJob | undefined {
    return this.#store.get({ producer: this.#link.member.name, seq });
  }

  #isDue(job: StoredJob | undefined): job is StoredJob {
    const { ready, suspects } = this.#store.index;
    return job?.list === ready || job?.list === suspects;
  }

  #canStart(job: StoredJob): boolean {
    return fits(currentRecordOf(job), this.#link.member) && !(this.#link.hasSuspect && isSuspect(job));
  }

  #canBeAwaited(job: StoredJob | undefined): boolean {
    return job !== undefined && canBeAwaited(job.record, this.#store.entries.settings.keepCompleted !== undefined);
  }

  #isSibling(job: StoredJob, { awaited: { added }, ownSeqs, laterFrom, earlierUntil }: Lookup): boolean {
    const { producer, seq } = job.record;
    if (added === undefined || ownSeqs.length === 0 || producer !== this.#link.member.name || seq > added.last)
      return false;
    return (seq > laterFrom && this.#canBeAwaited(job)) || (seq >= added.first && seq < earlierUntil);
  }

  #lookUp(awaited: AwaitedNames): Lookup {
    if (this.#lookup?.awaited === awaited) return this.#lookup;
    const jobs = awaited.names.map((name) => this.#store.find(name));
    const ownSeqs = jobs
      .flatMap((job) => (isOpen(job) && job.record.producer === this.#link.member.name ? job.record.seq : []))
      .sort((one, other) => one - other);
    const [laterFrom = 0, highest = 0] = [ownSeqs[0], ownSeqs.at(-1)];
    const last = ownSeqs.length === 0 ? 0 : (awaited.added?.last ?? 0);
    let seq = last;
    while (seq > highest && seq > last - triedMax && !this.#canBeAwaited(this.#own(seq))) seq--;
    const earlierUntil = seq > highest && this.#canBeAwaited(this.#own(seq)) ? seq : highest;
    this.#lookup = { awaited, names: new Set(awaited.names), jobs, ownSeqs, laterFrom, earlierUntil };
    return this.#lookup;
  }

  #namedJobs({ awaited: { names }, jobs }: Lookup): readonly (StoredJob | undefined)[] {
    for (let at = 0; at < jobs.length; at++) if (jobs[at]?.list === undefined) jobs[at] = this.#store.find(names[at]!);
    return jobs;
  }

  /** The first due siblings from before the drain. */
  #olderSiblings(lookup: Lookup): StoredJob[] {
    const { added } = lookup.awaited;
    const found: StoredJob[] = [];
    if (added === undefined || lookup.ownSeqs.length === 0) return found;
    const end = Math.min(added.first - 1, added.last, lookup.laterFrom + triedMax);
    for (let seq = lookup.laterFrom + 1; seq <= end && found.length < comparedMax; seq++) {
      const job = this.#own(seq);
      if (this.#isDue(job) && this.#isSibling(job, lookup)) found.push(job);
    }
    return found;
  }

  /** The first due siblings that were added during the drain. */
  #siblingsFromDrain(lookup: Lookup): StoredJob[] {
    const { added } = lookup.awaited;
    const found: StoredJob[] = [];
    if (added === undefined || lookup.ownSeqs.length === 0) return found;
    for (let seq = Math.max(added.first, this.#listedUntil + 1); seq <= added.last; seq++) this.#addedInDrain.add(seq);
    this.#listedUntil = Math.max(this.#listedUntil, added.last);
    for (const seq of this.#addedInDrain) {
      if (seq > lookup.earlierUntil || found.length === comparedMax) break;
      const job = this.#own(seq);
      if (this.#isDue(job) && this.#isSibling(job, lookup)) found.push(job);
      else if (!isOpen(job) && this.#store.knows({ producer: this.#link.member.name, seq }))
        this.#addedInDrain.delete(seq);
    }
    return found;
  }
}
