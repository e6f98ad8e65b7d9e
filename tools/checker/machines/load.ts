/** The calls that the machines make while an operator works on them. */
import type { Dice } from "../common/dice.ts";
import type { Call } from "../common/plan.ts";
import { ampleAttempts } from "../queues/model/job-subjects.ts";

/** A job with this delay outlasts every run, including its weekends. */
export const monthMs: number = 30 * 86_400_000;
/** The options of a job that no series of faults moves to the failed list. */
export const sturdy = { attempts: ampleAttempts, maxCrashes: ampleAttempts } as const;

/** Each call that times out doubles the orders that the model must try, and each write hides the loss of the last. */
const writesPerKey = 6;

/** Draws the calls of an application. */
export interface Load {
  /** All keys so far. */
  readonly keys: readonly string[];
  /** The longest time between two calls. */
  readonly gapMaxMs: number;
  /** A write of a new key that no other call changes. If it adds a job, that has this delay. */
  uncontended(delayMs: number): Call;
  next(): Call;
}

/** Draws calls of a queue. All machines compete for one key and one schedule at a time, and read the earlier keys too. */
export class JobLoad implements Load {
  readonly keys: string[] = [];
  readonly gapMaxMs: number = 2_400;
  readonly #dice: Dice;
  #contended = "";
  #writesLeft = 0;

  constructor(dice: Dice) {
    this.#dice = dice;
  }

  /** A job that no other call changes, so it must run, or still wait at the end. */
  uncontended(delayMs: number): Call {
    return { kind: "add", key: this.#newKey("job"), delayMs, waitMs: this.#dice.pick([0, 0, 300]), ...sturdy };
  }

  next(): Call {
    return { ...this.#draw(), callTimeoutMs: 6_000 };
  }

  #draw(): Call {
    const dice = this.#dice;
    if (this.#writesLeft === 0) [this.#contended, this.#writesLeft] = [this.#newKey("key"), writesPerKey];
    const key = this.#contended;
    if (dice.oneIn(5)) return this.uncontended(dice.pick([0, 0, 3_000, 15_000, monthMs]));
    if (dice.oneIn(12)) return { kind: "schedules" };
    if (dice.oneIn(2)) return { kind: "get", key: dice.oneIn(2) ? key : dice.pick(this.keys.slice(-8)) };
    this.#writesLeft--;
    const [delayMs, priority] = [dice.pick([0, 15_000, 15_000, monthMs]), dice.between(0, 9)];
    return dice.pick<Call>([
      { kind: "add", key, delayMs, priority, ...sturdy },
      { kind: "add", key, delayMs, priority, replace: true, ...sturdy },
      { kind: "update", key, priority, bytes: 1 },
      { kind: "remove", key },
      dice.oneIn(3) ? { kind: "unschedule", key } : { kind: "schedule", key, everyMs: monthMs + this.#writesLeft },
    ]);
  }

  #newKey(prefix: string): string {
    this.keys.push(`${prefix}-${this.keys.length}`);
    return this.keys.at(-1)!;
  }
}
