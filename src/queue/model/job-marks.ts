/**
 * Notes on many jobs of one store. A `Set` or `Map` of half a million jobs blocks the event loop when it grows, misses
 * the CPU's cache at each lookup, and keeps deleted jobs in memory. Jobs are mostly visited in their order of arrival,
 * so these collections group neighbors in that order, and refer to no job.
 */
import type { StoredJob } from "./job-index.js";

type Job = Pick<StoredJob, "order">;

/** Groups are small, because in an old queue each job may be alone in its own. */
const groupSize = 16;

const groupOf = ({ order }: Job): number => Math.floor(order / groupSize);
const placeOf = ({ order }: Job): number => order % groupSize;

/** A set of jobs. */
export class JobSet {
  /** By group, one bit for each job. */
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

/** A revision for each of some jobs. */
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
