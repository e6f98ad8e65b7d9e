/** Makes random commands. Most of them name jobs that exist, and they use few keys, so that the rules often collide. */
import type { Job } from "../../../src/durable/queue/machine/job.ts";
import type { Queue } from "../../../src/durable/queue/machine/queue.ts";
import { attributeRecords } from "../../../src/durable/queue/model/attributes.ts";
import { idOf, type JobRecord, type JobSettings, type QueueRecord } from "../../../src/durable/queue/model/records.ts";
import type { ArgsOf, CommandName, Destination } from "../../../src/durable/queue/protocol/commands.ts";
import type { Dice } from "../common/dice.ts";

/** A command without its number. */
export interface Call {
  readonly name: CommandName;
  readonly args: object;
  readonly records?: readonly QueueRecord[] | undefined;
}

const keys = ["a", "a\0", "b", "é", "😀"];
const scheduleNames = ["hourly", "report", "\0"];
const states = ["waiting", "delayed", "running", "completed", "failed", "doubtful"] as const;

const call = <Name extends CommandName>(name: Name, args: ArgsOf<Name>, records?: readonly QueueRecord[]): Call => ({
  name,
  args,
  records,
});

/** The commands of one sender. */
export class Commands {
  readonly name: string;
  readonly #dice: Dice;
  readonly #hasGroups: boolean;
  #lastSeq: number;

  /** @param firstSeq - lets the numbers of its jobs cross from one block into the next */
  constructor(dice: Dice, name: string, firstSeq: number, hasGroups: boolean) {
    this.#hasGroups = hasGroups;
    this.#dice = dice;
    this.name = name;
    this.#lastSeq = firstSeq - 1;
  }

  /** Short text, or text that needs a row of its own. */
  text(): string {
    return this.#dice.pick(["1", "2", '"\\u0000\n"', "3".repeat(300), "4".repeat(1_500)]);
  }

  /** A job as a producer sends it. */
  job(now: number): JobRecord {
    const dice = this.#dice;
    const maybe = <Value>(count: number, value: Value): Value | undefined => (dice.oneIn(count) ? value : undefined);
    const dedupe = {
      windowMs: maybe(2, 300),
      extends: dice.oneIn(3),
      replaces: dice.oneIn(3),
      reschedules: dice.oneIn(3),
      follows: dice.oneIn(2),
    };
    const dedupeKey = maybe(4, dice.pick(keys)) ?? "";
    const settings: JobSettings = {
      attempts: maybe(2, dice.between(1, 3)),
      backoff: { initialMs: dice.pick([0, 50]), maxMs: 400 },
      keepResultMs: maybe(6, 500),
      replace: maybe(4, true),
      isFirst: maybe(6, true),
      dedupe: dedupeKey === "" ? undefined : dedupe,
      dueAt: maybe(10, now + dice.between(-100, 100)),
      adapter: maybe(3, {}),
    };
    const head = {
      type: "job",
      producer: this.name,
      seq: ++this.#lastSeq,
      addedAt: 0,
      dueAt: maybe(4, dice.between(1, 500)) ?? 0,
    } as const;
    const content = { priority: maybe(3, dice.between(-1, 2)) ?? 0, dedupeKey, payload: maybe(10, "") ?? this.text() };
    if (dice.oneIn(3)) return { ...head, ...content, settings: "" };
    if (this.#hasGroups && !dice.oneIn(4))
      Object.assign(settings, { group: dice.pick(keys), dedupe: undefined, adapter: undefined });
    return { ...head, ...content, settings: JSON.stringify(settings), key: maybe(3, dice.pick(keys)) ?? "" };
  }

  /** Any command of the lane `change`. */
  change(queue: Queue, jobs: readonly Job[], now: number): Call {
    const dice = this.#dice;
    const job = this.#nameIn(jobs);
    const name = dice.pick(scheduleNames);
    const retention = (): unknown => dice.pick([null, { count: 0 }, { count: 3 }, { ageMs: 400 }, {}]);
    const template = (): JobRecord[] => [
      { ...this.job(now), dedupeKey: "", settings: JSON.stringify({ schedule: name, attempts: 1 }) },
    ];
    const schedule = queue.entries.schedule(name);
    return dice.pick([
      () => call("retry", { job }),
      () => call("remove", { job }),
      () => call("removeIdle", { job }),
      () => call(dice.oneIn(4) ? "pause" : "resume", {}),
      () => call("update", { job, delayMs: dice.pick([0, 200]), staysDelayed: dice.oneIn(2) }),
      () => call("update", { job, priority: dice.between(-1, 2), place: dice.pick(["first", "last"]) }),
      () => call("update", { job }, attributeRecords({ payload: this.text() })),
      () =>
        call("rerun", {
          job,
          from: dice.pick(["completed", "failed"]),
          isFirst: dice.oneIn(2),
          resetsAttempts: true,
          resetsClaims: false,
        }),
      () =>
        call("sweep", {
          selection: { state: dice.pick(states) },
          action: dice.pick(["remove", "removeIdle"]),
          limit: 3,
        }),
      () => call("sweep", { selection: { state: "delayed" }, action: "promote", limit: 3 }),
      () => call("sweep", { selection: { state: "failed" }, action: "rerun" }),
      () =>
        call("configure", {
          settings: { keepCompleted: retention(), keepFailed: retention() },
          labels: { [name]: dice.pick(["x", null]) },
        }),
      () =>
        call("configure", {
          settings: {
            concurrency: dice.pick([null, null, 2]),
            rateLimit: dice.pick([null, null, { max: 3, perMs: 200 }]),
          },
        }),
      () =>
        call(
          "setSchedule",
          { name, timing: dice.oneIn(2) ? { everyMs: 300 } : { cron: "* * * * * *", timeZone: "UTC" } },
          template(),
        ),
      () => {
        const ifPending = schedule !== undefined && queue.get(schedule.run)?.isPending === true;
        const args = { name, ifRun: schedule && idOf(schedule.run), ifPending, nextAt: now + 100, adapter: {} };
        return call(
          "planRun",
          { ...args, isAdvance: schedule !== undefined && !schedule.timing && !ifPending },
          template(),
        );
      },
      () => call("removeSchedule", { name }),
      () => call("releaseDedupeKey", { dedupeKey: dice.pick(keys) }),
      () => call("erase", { evenRunning: dice.oneIn(2) }),
    ])();
  }

  /** Any command of the lane `work`. */
  work(jobs: readonly Job[], now: number): Call {
    const dice = this.#dice;
    const job = this.#nameIn(jobs);
    const terms = { token: `t${dice.between(1, 3)}`, claimer: "c", leaseMs: 1_000, at: now, maxCrashes: 1 };
    const claim = (): Call =>
      call("claim", {
        session: "",
        terms,
        only: dice.oneIn(8) ? [job] : undefined,
        added: { first: 1, last: this.#lastSeq },
      });
    const finish = (): Call => this.#finish(jobs, now) ?? claim();
    return dice.pick([
      claim,
      claim,
      finish,
      finish,
      finish,
      () => call("reclaim", {}),
      () => call("annotate", { job }, attributeRecords({ progress: dice.pick(["", this.text()]) })),
      () =>
        call(
          "log",
          { job, keep: dice.pick([undefined, undefined, 0, 2]) },
          attributeRecords({ log: dice.pick(["", this.text()]) }),
        ),
      () => call("throttle", { forMs: dice.pick([0, 100]) }),
      () => call("trimEvents", { keep: dice.pick([0, 3, 40]) }),
    ])();
  }

  #finish(jobs: readonly Job[], now: number): Call | undefined {
    const dice = this.#dice;
    const claimed = jobs.filter((job) => job.isClaimed && !job.hasEnded);
    if (claimed.length === 0) return undefined;
    const job = dice.pick(claimed);
    const keep = dice.pick([{}, { count: 0 }, { count: 2 }, { ageMs: 300 }]);
    const destination: Destination = dice.oneIn(3)
      ? {
          to: "waiting",
          delayMs: dice.pick([0, 100]),
          isFirst: dice.oneIn(2),
          usesAttempt: dice.oneIn(2),
          staysDelayed: dice.oneIn(3),
        }
      : { to: dice.pick(["completed", "failed"]), at: now, keep, historyMinutes: dice.pick([undefined, 3]) };
    const claim = dice.oneIn(4) ? undefined : { version: job.version, attempts: job.attempts };
    const values = destination.to === "completed" ? { result: this.text() } : { error: this.text(), trace: "[]" };
    return call("finish", { job: idOf(job), token: job.token, claim, destination }, attributeRecords(values));
  }

  #nameIn(jobs: readonly Job[]): string {
    return jobs.length === 0 || this.#dice.oneIn(8) ? this.#dice.pick(keys) : idOf(this.#dice.pick(jobs));
  }
}
