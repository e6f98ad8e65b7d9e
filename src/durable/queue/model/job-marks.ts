/**
 * Compact sets and maps whose keys are the jobs of one store. A `Set` or `Map` of half a million jobs blocks the event
 * loop when it grows, misses the CPU's cache at each lookup, and keeps deleted jobs in memory. Jobs are mostly visited
 * in their order of arrival, so these collections group consecutive jobs by arrival number, and hold no references to
 * them.
 */
import type { StoredJob } from "./job-index.ts";

type Job = Pick<StoredJob, "order">;

/** Groups are small, because the jobs left in an old queue may be so far apart that each needs a group of its own. */
const groupSize = 16;

const groupOf = ({ order }: Job): number => Math.floor(order / groupSize);
const placeOf = ({ order }: Job): number => order % groupSize;

/** A set of jobs. */
export class JobSet {
  /** A bit mask for each group, with one bit per job. */
  readonly #bits = new Map<number, number>();

  has(job: Job): boolean {
    return ((this.#bits.get(groupOf(job)) ?? 0) & (1 << placeOf(job))) !== 0;
  }

  add(job: Job): void {
    const group = groupOf(job);
    this.#bits.set(group, (this.#bits.get(group) ?? 0) | (1 << placeOf(job)));
  }

  clear(): void {
    if (this.#bits.size > 0) this.#bits.clear();
  }
}

/** A map from jobs to revision numbers. */
export class JobRevisions {
  readonly #groups = new Map<number, (number | undefined)[]>();

  get(job: Job): number | undefined {
    return this.#groups.get(groupOf(job))?.[placeOf(job)];
  }

  set(job: Job, revision: number): void {
    const group = groupOf(job);
    if (!this.#groups.has(group)) this.#groups.set(group, new Array(groupSize));
    this.#groups.get(group)![placeOf(job)] = revision;
  }

  clear(): void {
    this.#groups.clear();
  }
}
