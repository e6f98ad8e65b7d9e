/**
 * Keeps the first jobs of a queue's lists on the heap. A worker that runs one job at a time would otherwise cause a search
 * of the index for each claim, and another for each job that its retention deletes.
 */
import { compareStarts, type Job, type List } from "./job.ts";

/** A list is read twice as far each time that its jobs have been used up, but no further than this. */
const rowsMax = 64;

/** The order of the index, within one list. */
function compare(one: Job, other: Job): number {
  return one.isWaiting ? compareStarts(one, other) : one.at - other.at || one.turn - other.turn;
}

interface Head {
  /** The first jobs of the list, in order. */
  readonly jobs: Job[];
  /** How many were asked for when they were read. */
  readonly rows: number;
}

/** It must hear of each job that leaves or enters a list. */
export class ReadAhead {
  readonly #heads = new Map<List, Head>();
  readonly #byRow = new Map<number, Job>();

  get(id: number): Job | undefined {
    return this.#byRow.get(id);
  }

  /** @returns undefined if fewer jobs are known */
  first(list: List, count: number): Job[] | undefined {
    const jobs = this.#heads.get(list)?.jobs;
    return jobs !== undefined && jobs.length >= count ? jobs.slice(0, count) : undefined;
  }

  /** @param read - gives the first jobs of the list. @returns at most `count` of them */
  fill(list: List, count: number, read: (rows: number) => Job[]): Job[] {
    const rows = Math.max(count, Math.min(rowsMax, 2 * (this.#heads.get(list)?.rows ?? 0)));
    const jobs = read(rows);
    this.#drop(list);
    if (rows > rowsMax) return jobs;
    this.#heads.set(list, { jobs, rows });
    for (const job of jobs) this.#byRow.set(job.id, job);
    return jobs.slice(0, count);
  }

  leave(job: Job): void {
    if (!this.#byRow.delete(job.id)) return;
    const { jobs } = this.#heads.get(job.list)!;
    jobs.splice(jobs.indexOf(job), 1);
  }

  enter(job: Job): void {
    const last = this.#heads.get(job.list)?.jobs.at(-1);
    if (last !== undefined && compare(job, last) < 0) this.#drop(job.list);
  }

  clear(): void {
    this.#heads.clear();
    this.#byRow.clear();
  }

  #drop(list: List): void {
    for (const { id } of this.#heads.get(list)?.jobs ?? []) this.#byRow.delete(id);
    this.#heads.delete(list);
  }
}
