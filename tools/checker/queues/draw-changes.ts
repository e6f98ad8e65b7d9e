/**
 * Generates the calls that compete for a few keys, the settings and the schedules. Each call writes unique values, so a
 * read shows which call it has seen.
 */
import type { Dice } from "../common/dice.ts";
import type { Call } from "../common/plan.ts";
import { farMs } from "./client.ts";
import { ampleAttempts } from "./model/job-subjects.ts";

/** More than a page, so that the records of one call travel in several messages. */
const largeBytes = 300_000;

/** Makes the calls of one plan, and numbers their values. */
export class Changes {
  readonly #dice: Dice;
  #count = 0;

  constructor(dice: Dice) {
    this.#dice = dice;
  }

  /** A unique delay that outlasts the run. */
  far(): number {
    return ++this.#count * farMs;
  }

  add(key: string, options: Omit<Call, "kind">): Call {
    return {
      kind: "add",
      key,
      priority: ++this.#count,
      attempts: ampleAttempts,
      maxCrashes: ampleAttempts,
      ...options,
    };
  }

  /** Changes the payload, the priority and the delay. */
  update(key: string, delayMs: number): Call {
    return { kind: "update", key, bytes: 1, priority: ++this.#count, delayMs };
  }

  largeReplacement(key: string): Call {
    return this.add(key, { replace: true, bytes: largeBytes, delayMs: this.far() });
  }

  onKey(key: string): Call {
    const dice = this.#dice;
    const delayMs = dice.oneIn(2) ? this.far() : dice.pick([0, 0, 1_000, 4_000, 9_000]);
    const script = dice.pick([{}, {}, { waitMs: 700 }, { refuses: true }]);
    const { bytes, priority } = this.update(key, delayMs);
    const changes = dice.pick([{ bytes }, { priority }, { delayMs }, { bytes, priority }, { bytes, delayMs }]);
    return dice.pick<Call>([
      this.add(key, { delayMs, ...script }),
      this.add(key, { delayMs, ...script }),
      this.add(key, { delayMs, ...script, replace: true }),
      this.update(key, delayMs),
      { kind: "update", key, ...(changes as Partial<Call>) },
      { kind: "remove", key },
      { kind: dice.oneIn(2) ? "retry" : "remove", key },
      { kind: "get", key },
    ]);
  }

  purge(): Call {
    const dice = this.#dice;
    const state = dice.pick(["delayed", "delayed", "failed", "waiting"]);
    return { kind: "purge", state, ...(dice.oneIn(2) && { limit: 1 }) };
  }

  /** A call that changes or counts the delayed jobs. The count is predictable only in a plan without other jobs. */
  onBacklog(): Call {
    const dice = this.#dice;
    return dice.pick<Call>([
      { kind: "add", times: dice.between(1, 3), delayMs: farMs },
      { kind: "purge", state: "delayed", limit: dice.between(1, 3) },
      { kind: "count", state: "delayed" },
    ]);
  }

  /** Stores unique limits, which are too high to hold a job back. */
  configure(): Call {
    const limit = 10_000 + ++this.#count;
    return { kind: "configure", settings: { concurrency: limit, rateLimit: { max: limit, perMs: 1_000 } } };
  }

  onSettings(): Call {
    return this.#dice.oneIn(2) ? this.configure() : { kind: "settings" };
  }

  schedule(key: string): Call {
    return { kind: "schedule", key, everyMs: this.far() };
  }

  onSchedule(key: string): Call {
    return this.#dice.pick<Call>([this.schedule(key), { kind: "unschedule", key }, { kind: "schedules" }]);
  }
}
