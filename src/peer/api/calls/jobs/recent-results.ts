/**
 * Caches job results. A dispatcher that wrongly declared this worker dead has discarded its replies, and asks again.
 */
import type { Schedule } from "../../scheduling/schedule.ts";

/** A reply, as it is sent. */
export interface SentReply {
  readonly kind: "answer" | "failure" | "no-handler";
  readonly payload: Uint8Array;
  readonly note: string | undefined;
}

/** Limits per generation. Only jobs that finished around a pause are asked for, so a small cache is enough. */
const resultsMax = 1_024;
const resultsMaxBytes = 8_388_608;
const generationMs = 60_000;

/**
 * Results by call key, in two generations. The older one is discarded when the newer one is full, and every minute.
 *
 * Specification: docs/internals/protocol/calls.md, "Late results".
 */
export class RecentResults {
  readonly #schedule: Schedule;
  #newer = new Map<string, SentReply>();
  #older = new Map<string, SentReply>();
  #bytes = 0;
  #isAging = false;

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  get(key: string): SentReply | undefined {
    return this.#newer.get(key) ?? this.#older.get(key);
  }

  add(key: string, result: SentReply): void {
    if (this.#newer.size >= resultsMax || this.#bytes >= resultsMaxBytes) this.#rotate();
    this.#newer.set(key, result);
    this.#bytes += result.payload.length;
    if (!this.#isAging) this.#age();
  }

  #age(): void {
    this.#isAging = this.#newer.size + this.#older.size > 0 && !this.#schedule.isEnded;
    if (!this.#isAging) return;
    this.#schedule.after(generationMs, () => {
      this.#rotate();
      this.#age();
    });
  }

  #rotate(): void {
    this.#older = this.#newer;
    this.#newer = new Map();
    this.#bytes = 0;
  }
}
