/**
 * Time for both backends. Redis's scripts take the time from their caller, so moving `Date` and shortening the server's
 * expiries lets hours pass at once.
 *
 * Programs name only whole hours, and times are compared in hours. A run begins just after midnight, and its calls and
 * the real time that they take add up to less than half an hour. So the load of the machine can't change a result.
 *
 * But an error of minutes goes unnoticed.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Redis } from "ioredis";

export const hourMs = 3_600_000;
export const dayMs = 24 * hourMs;
/** The real time after which a run counts as hung. */
export const runMaxMs = 900_000;
/** More calls would take the clock past half an hour. */
export const stepsMax = 300;

/** Later than the minutes at which schedulers are due. */
const beginMs = 180_000;
/** An offset counts from multiples of its interval. This is one of all intervals and of a day, so each run begins alike. */
const cycleMs = 5 * dayMs;
const tickMs = 2_000;
const shortenExpiries = `for _, key in ipairs(redis.call("KEYS", "*")) do
  local left = redis.call("PTTL", key)
  if left >= 0 then redis.call("PEXPIRE", key, left - ARGV[1]) end
end`;

/** Replaces the global `Date` with one that it can move forward. A process can have only one. */
export class Clock {
  readonly #redis: Redis;
  #aheadMs = 0;
  #midnight = 0;

  constructor(redis: Redis) {
    this.#redis = redis;
    const RealDate = Date;
    const now = (): number => RealDate.now() + this.#aheadMs;
    globalThis.Date = new Proxy(RealDate, {
      construct: (target, args, subclass) => Reflect.construct(target, args.length > 0 ? args : [now()], subclass),
      get: (target, name) => (name === "now" ? now : Reflect.get(target, name)),
    });
  }

  /** Skips to a later day, whose midnight in UTC becomes hour 0. */
  beginRun(): void {
    this.#midnight = (Math.floor(Date.now() / cycleMs) + 1) * cycleMs;
    this.#aheadMs += this.#midnight + beginMs - Date.now();
  }

  /** Separates two calls, so that their times have the same order on both backends. */
  tick(): void {
    this.#aheadMs += tickMs;
  }

  async pass(hours: number): Promise<void> {
    this.#aheadMs += hours * hourMs;
    await this.#redis.eval(shortenExpiries, 0, hours * hourMs);
    await sleep(3);
  }

  /** The hour of the run into which a time falls. */
  hourOf(at: number): number {
    return Math.floor((at - this.#midnight) / hourMs);
  }

  /** When an hour of the run begins, in milliseconds since 1970. */
  startOf(hour: number): number {
    return this.#midnight + hour * hourMs;
  }
}
