/** Draws the arguments of calls: jobs, schedulers, places and ranges. */
import type { JobsOptions } from "bullmq";
import { Dice } from "../../checker/common/dice.ts";
import { hourMs } from "../clock.ts";
import { type Data, dedupeIds, type Place, type State, states } from "../side.ts";

/** The arguments of `add`. With `isBackdated`, the job gets the timestamp of an hour ago. */
export interface NewJob {
  readonly name: string;
  readonly data: Data;
  readonly opts: JobsOptions;
  readonly isBackdated?: boolean;
}

/** The arguments of `upsertJobScheduler`, with dates as hours of the run. */
export interface NewScheduler {
  readonly id: string;
  readonly repeat: {
    readonly every?: number;
    readonly pattern?: string;
    readonly immediately?: boolean;
    readonly limit?: number;
    readonly tz?: string;
    readonly offset?: number;
    readonly startHour?: number;
    readonly endHour?: number;
  };
  readonly template?: { readonly name?: string; readonly data: Data; readonly opts: JobsOptions };
}

/** The random choices of one program. */
export class Draw extends Dice {
  #count = 0;

  /** Fields that are present with this probability, for spreading into an object. */
  maybe<const Fields extends object>(percent: number, fields: Fields): Fields | Record<never, never> {
    return this.between(1, 100) <= percent ? fields : {};
  }

  data(): Data {
    const does = this.pick(["throw", "throw", "throwOnce", "giveUp", "postpone", "report", "limit"]);
    const awkward = { text: '\u00e9 "\u{1f600}"\n', list: [null, 1.5, {}] };
    return { n: ++this.#count, ...this.maybe(45, { does }), ...this.maybe(10, awkward) };
  }

  job(): NewJob {
    const deduplication = { id: this.pick(dedupeIds), ...this.#dedupeMode() };
    const opts: JobsOptions = {
      ...this.maybe(18, { jobId: this.pick(["own-a", "own-b", "own-c"]) }),
      ...this.maybe(30, { delay: this.pick([0, 1, 2, 3, 10, 60]) * hourMs }),
      ...this.maybe(25, { priority: this.pick([0, 1, 2, 3, 2_097_151]) }),
      ...this.maybe(10, { lifo: true }),
      ...this.maybe(22, { deduplication }),
      ...this.#retries(),
    };
    return { name: this.pick(["a", "b"]), data: this.data(), opts };
  }

  /** Each scheduler has a minute of its own, because runs that are due together have no order. */
  scheduler(index: number = this.between(0, 1)): NewScheduler {
    const isInterval = this.oneIn(2);
    const rule = isInterval
      ? {
          every: this.pick([5, 5, 10]) * hourMs,
          ...this.maybe(15, { offset: (1 + index) * (hourMs + 20_000) }),
        }
      : { pattern: `${index} ${this.pick(["*/4", "*/4", "*/7"])} * * *`, ...this.maybe(20, { tz: "Asia/Tokyo" }) };
    const start = this.pick([{ startHour: this.pick([-10, 20, 200]) }, isInterval ? {} : { immediately: true }]);
    const repeat = {
      ...rule,
      ...this.maybe(33, start),
      ...this.maybe(20, { limit: this.pick([1, 2, 4]) }),
      ...this.maybe(12, { endHour: this.pick([30, 300]) }),
    };
    const opts = { ...this.maybe(15, { priority: 2 }), ...this.maybe(40, this.#retries()) };
    const template = { ...this.maybe(70, { name: "tick" }), data: this.data(), opts };
    return { id: `s${index}`, repeat, ...this.maybe(80, { template }) };
  }

  /** A job that is usually in one of these states, or in any if there are none. */
  place(...likely: State[]): { job: Place } {
    const state = likely.length === 0 || this.oneIn(6) ? this.pick([...states, "gone"]) : this.pick(likely);
    return { job: [state, this.between(0, 3)] };
  }

  range(): [start: number, end: number, isAscending: boolean] {
    return [this.pick([0, 0, 1, 2, -2]), this.pick([-1, -1, 0, 2, -2]), this.oneIn(2)];
  }

  #dedupeMode(): Omit<NonNullable<JobsOptions["deduplication"]>, "id"> {
    const ttl = this.pick([2, 5, 30]) * hourMs;
    const windows = [{ ttl }, { ttl }, { ttl, extend: true }, { ttl, extend: true, replace: true }];
    const changes = [{ replace: true }, { ttl, replace: true }, { reschedule: true }, { ttl, reschedule: true }];
    return this.pick([{}, {}, ...windows, ...changes, { keepLastIfActive: true }, { keepLastIfActive: true }]);
  }

  #retries(): JobsOptions {
    const backoffs = [{ type: "fixed", delay: hourMs }, { type: "exponential", delay: hourMs }, { type: "own" }];
    const backoff = this.pick([2 * hourMs, ...backoffs]);
    const keep = () => this.pick([true, false, 0, 1, 3, { count: 2 }, { age: 18_000 }, { age: 36_000, count: 3 }]);
    return {
      ...this.maybe(35, { attempts: this.pick([1, 2, 3, 5]), ...this.maybe(60, { backoff }) }),
      ...this.maybe(20, { removeOnComplete: keep() }),
      ...this.maybe(20, { removeOnFail: keep() }),
      ...this.maybe(8, { keepLogs: this.pick([1, 2]) }),
      ...this.maybe(8, { stackTraceLimit: this.pick([0, 1]) }),
    };
  }
}
