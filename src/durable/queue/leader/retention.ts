/** Deletes the finished jobs that the queue is not meant to keep: by age, by count, or because retention has ended. */

import type { StoredJob } from "../model/job-index.ts";
import type { EntryRecord } from "../model/records.ts";
import { isClaimed } from "../model/transitions.ts";
import type { Retention } from "../types.ts";
import type { JobWriter } from "./job-writer.ts";

/** The limit for the jobs that one call deletes, so that lowering a retention limit does not block the event loop. */
const deletionsMax = 8_192;

/** Applies `keepResultMs`, `keepCompleted` and `keepFailed`, and the rules that BullMQ's workers send with a finished job. */
export class Retainer {
  readonly #writer: JobWriter;
  /** The tombstone of `keepCompleted`, once all jobs that this setting had retained are deleted. */
  #clearedFor: EntryRecord | undefined;

  constructor(writer: JobWriter) {
    this.#writer = writer;
  }

  /** Makes the next run look for retained jobs again, because a merge may have brought some. */
  merged(): void {
    this.#clearedFor = undefined;
  }

  /** Applies the queue's settings. @returns when it must be called again */
  run(now: number): number {
    const { keepCompleted, keepFailed } = this.#writer.term.copy.store.entries.settings;
    return Math.min(
      this.#expireResults(now),
      keepCompleted ? this.trim("completed", keepCompleted, now) : this.#endRetention(now),
      keepFailed ? this.trim("failed", keepFailed, now) : Number.POSITIVE_INFINITY,
    );
  }

  /**
   * Deletes the oldest jobs that a rule does not keep.
   *
   * @param finishedAtOf - by the same clock as `now`. Default: by the queue's
   * @param expiredMax - the maximum number of jobs to delete because of their age
   * @returns when the next job must be deleted
   */
  trim(
    state: "completed" | "failed",
    rule: Retention,
    now: number,
    finishedAtOf: (job: StoredJob) => number = ({ state }) => state!.at,
    expiredMax: number = deletionsMax,
  ): number {
    const { count = Number.POSITIVE_INFINITY, ageMs = Number.POSITIVE_INFINITY } = rule;
    const list = this.#writer.term.copy.store.index[state === "completed" ? "history" : state];
    for (let deleted = 0; list.size > 0; deleted++) {
      const expiresAt = finishedAtOf(list.first!) + ageMs;
      if (list.size <= count && (expiresAt > now || deleted >= expiredMax)) return expiresAt;
      if (deleted >= deletionsMax) return now;
      this.#writer.discard(list.first!);
    }
    return Number.POSITIVE_INFINITY;
  }

  #expireResults(now: number): number {
    const { keptResults } = this.#writer.term.copy.store.index;
    for (let deleted = 0; keptResults.size > 0; deleted++) {
      const { job, until } = keptResults.first!;
      if (until > now) return until;
      if (deleted >= deletionsMax) return now;
      this.#writer.discard(job);
    }
    return Number.POSITIVE_INFINITY;
  }

  /**
   * Deletes the jobs that an earlier `keepCompleted` has retained, which would hold their keys for ever. Claimed jobs
   * stay, because BullMQ has its own retention.
   */
  #endRetention(now: number): number {
    const { entries, index } = this.#writer.term.copy.store;
    const tombstone = entries.record("setting", "keepCompleted");
    if (tombstone === undefined || tombstone === this.#clearedFor) return Number.POSITIVE_INFINITY;
    const retained: StoredJob[] = [];
    for (const job of index.history) if (!isClaimed(job) && retained.push(job) === deletionsMax) break;
    for (const job of retained) this.#writer.discard(job);
    if (retained.length === deletionsMax) return now;
    this.#clearedFor = tombstone;
    return Number.POSITIVE_INFINITY;
  }
}
