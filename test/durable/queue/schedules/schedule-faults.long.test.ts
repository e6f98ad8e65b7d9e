import { expect, onTestFinished, test, vi } from "vitest";
import { openQueue, type Queue } from "../../../../src/durable/queue/index.ts";
import type { CronSchedule, Timing } from "../../../../src/durable/queue/model/schedule-entry.ts";
import { planAfterRun, planForClock } from "../../../../src/durable/queue/schedules/cron-plan.ts";
import { nextDueAt } from "../../../../src/durable/queue/schedules/timing.ts";
import type { Peer } from "../../../../src/index.ts";
import { addProcess, type ProcessOptions, queueWorld, scheduleOf } from "../support/world.ts";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;
const yearMs = 365 * dayMs;
const everyMinute = { cron: "* * * * *" };

/** Replicas with workers, on machines whose clocks a test can set. Minutes count from the hour in which the network began. */
async function scheduleWorld() {
  const world = await queueWorld();
  const { network } = world;
  const origin = network.now - (network.now % hourMs);
  /** The time in the key of each run, and how late the run was on its machine's clock. */
  const started: { minute: number; lateMs: number }[] = [];

  async function machine(processOptions: ProcessOptions = {}, errorMs = 0) {
    const { peer, options } = addProcess(network, processOptions);
    const schedule = scheduleOf(peer);
    schedule.clockMs = () => network.now + errorMs;
    Object.assign(schedule.runner, { monotonicMs: () => network.now });
    peer.on("storage", (event) => world.events.push(event));
    const queue = await network.until(openQueue(peer, "mail", { store: true, copies: 1, ...options }));
    await network.advance(300);
    const work = () =>
      queue.work(({ key }) => {
        const at = Number(key!.split(":")[2]);
        started.push({ minute: (at - origin) / minuteMs, lateMs: schedule.clockMs() - at });
      });
    function setError(ms: number) {
      errorMs = ms;
    }
    return { peer, queue, work, setError };
  }
  return {
    ...world,
    machine,
    started,
    minutes: () => started.map(({ minute }) => minute),
    /** Advances to the middle of a minute. */
    reach: (minute: number) => network.advance(origin + (minute + 0.5) * minuteMs - network.now),
    nextMinute: async (queue: Queue) => ((await network.until(queue.schedules()))[0]!.nextAt - origin) / minuteMs,
    nextRun: async (queue: Queue) => (await network.until(queue.list("delayed").next())).value!.id,
  };
}

test.each([
  ["cron", "a failover", { cron: "*/2 * * * *" }],
  ["cron", "a restart", { cron: "*/2 * * * *" }],
  ["interval", "a failover", { everyMs: 2 * minuteMs }],
  ["interval", "a restart", { everyMs: 2 * minuteMs }],
])("the removed and promoted runs of a schedule (%s) do not come back after %s", async (_, fault, timing) => {
  const { network, machine, minutes, reach, nextRun } = await scheduleWorld();
  const first = await machine(fault === "a restart" ? { dataDir: "a" } : { copies: 2 });
  if (fault === "a failover") for (const _ of [1, 2]) (await machine({ copies: 2 }, -20_000)).work();
  first.work();
  await reach(0);
  await network.until(first.queue.schedule("tick", "old", timing));
  for (let i = 0; i < 4; i++) await network.until(first.queue.remove(await nextRun(first.queue)));
  await network.until(first.queue.update(await nextRun(first.queue), { delayMs: 0 }));
  await network.advance(1_000);
  network.crash(first.peer);
  const second = await machine(fault === "a restart" ? { dataDir: "a" } : { store: false, copies: undefined }, -20_000);
  second.work();
  await network.until(second.queue.schedule("tick", "new", timing));
  await network.until(second.queue.remove(await nextRun(second.queue)));
  await reach(15);
  expect(minutes().map(Math.floor)).toEqual([10, 14]);
});

test.each([
  ["seconds", 40_000, [1, 2, 3, 4, 5]],
  ["minutes", 3 * minuteMs, [4, 5, 3, 6, 7]],
  ["an hour", hourMs, [61, 62, 3, 4, 5]],
  ["a year", yearMs, [525_601, 525_602, 3, 4, 5]],
])(
  "a cron schedule goes on without an early or repeated run if the clock was ahead by %s",
  async (_, errorMs, wanted) => {
    const { network, machine, started, minutes, reach, nextMinute } = await scheduleWorld();
    const { queue, work, setError } = await machine({}, errorMs);
    work();
    await network.until(queue.schedule("tick", "", everyMinute));
    await reach(2);
    setError(0);
    await reach(wanted.at(-1)!);
    expect([minutes(), await nextMinute(queue)]).toEqual([wanted, wanted.at(-1)! + 1]);
    for (const { lateMs } of started) expect(lateMs).toSatisfy((ms: number) => ms >= 0 && ms < 100);
  },
);

test("a cron run waits for a clock that was set back by a fraction of a second", async () => {
  const { network, machine, started, reach } = await scheduleWorld();
  const { queue, work, setError } = await machine();
  work();
  await network.until(queue.schedule("tick", "", everyMinute));
  setError(-200);
  await reach(1);
  expect(started).toEqual([{ minute: 1, lateMs: expect.toSatisfy((ms: number) => ms >= 0 && ms < 100) }]);
});

test.each([
  ["a restart", hourMs, [61, 2, 3]],
  ["a restart", -yearMs, [-525_599, -525_598, 2, 3]],
  ["a failover", yearMs, [525_601, 2, 3]],
  ["a failover", -hourMs, [-59, -58, 2, 3]],
])(
  "after %s from a clock that was off by %i ms, a cron schedule follows the new clock",
  async (fault, errorMs, wanted) => {
    const { network, machine, started, minutes, reach } = await scheduleWorld();
    const dataDir = fault === "a restart" ? "a" : undefined;
    const first = await machine({ dataDir }, errorMs);
    const follower = dataDir ? undefined : await machine();
    first.work();
    await network.until(first.queue.schedule("tick", "", everyMinute));
    await reach(1);
    await network.until(first.peer.drain());
    (follower ?? (await machine({ dataDir }))).work();
    await reach(3);
    expect(minutes()).toEqual(wanted);
    for (const { lateMs } of started) expect(lateMs).toBeGreaterThanOrEqual(0);
  },
);

test("a clock that is far behind for a moment neither adds a run nor brings back a removed one", async () => {
  const { network, machine, minutes, reach, nextMinute, nextRun } = await scheduleWorld();
  const { queue, work, setError } = await machine();
  work();
  await network.until(queue.schedule("tick", "", everyMinute));
  await network.until(queue.remove(await nextRun(queue)));
  setError(-yearMs);
  await network.advance(2_000);
  expect(await nextMinute(queue)).toBe(-525_599);
  setError(0);
  await reach(2);
  expect(minutes()).toEqual([2]);
});

test("correcting the clock does not move a run that an application has delayed", async () => {
  const { network, machine, minutes, reach, nextRun } = await scheduleWorld();
  const { queue, work, setError } = await machine();
  work();
  await network.until(queue.schedule("tick", "", everyMinute));
  await network.until(queue.update(await nextRun(queue), { delayMs: 3 * minuteMs }));
  setError(10_000);
  await reach(2);
  expect(minutes()).toEqual([]);
  await reach(3);
  expect(minutes()).toEqual([1]);
});

/** The entry of an hourly schedule that was defined at the hour 0, and has had its runs up to some hour. */
function hourlyAfter(runs: number): CronSchedule {
  const run = { producer: "a", seq: 1, addedAt: 0, dueAt: hourMs };
  const template = { priority: 0, settings: "", base64: "" };
  let schedule: CronSchedule = { timing: { cron: "0 * * * *", timeZone: "UTC" }, template, run, nextAt: hourMs };
  for (let hour = 1; hour <= runs; hour++) {
    const plan = planAfterRun(schedule, hour * hourMs)!;
    schedule = { ...schedule, ...plan, run: { ...run, seq: hour + 1, addedAt: hour * hourMs, dueAt: plan.nextAt } };
  }
  return schedule;
}

test.each([
  [47.5, undefined],
  [44.5, undefined],
  [43.5, 44],
])("a clock set back from hour 48 to %d repeats runs only to avoid a long gap between them", (hour, wanted) => {
  const schedule = hourlyAfter(48);
  expect(schedule.history!.taken).toHaveLength(1);
  // Release 0.6 writes no history, or leaves an outdated one.
  for (const history of [schedule.history, undefined, hourlyAfter(2).history])
    expect(planForClock({ ...schedule, history }, hour * hourMs, 48 * hourMs)?.nextAt).toBe(wanted && wanted * hourMs);
});

test("the history of a schedule stays small, and keeps the times that have run", () => {
  let schedule = hourlyAfter(0);
  for (let i = 0; i < 20; i++) {
    const now = schedule.nextAt + 1.5 * hourMs;
    const plan = planAfterRun(schedule, now)!;
    schedule = { ...schedule, ...plan, run: { ...schedule.run, addedAt: now, dueAt: plan.nextAt } };
  }
  const { taken } = schedule.history!;
  expect([taken.length, taken[0]![0], taken.at(-1)![1]]).toEqual([6, 1, 39 * hourMs]);
});

/** Makes `Intl` refuse a zone for as long as the condition holds. */
function forgetZone(timeZone: string, isForgotten: () => boolean): void {
  const { formatToParts } = Intl.DateTimeFormat.prototype;
  const spy = vi.spyOn(Intl.DateTimeFormat.prototype, "formatToParts");
  spy.mockImplementation(function (this: Intl.DateTimeFormat, date) {
    if (isForgotten() && this.resolvedOptions().timeZone === timeZone) throw new RangeError("unknown time zone");
    return formatToParts.call(this, date);
  });
  onTestFinished(() => spy.mockRestore());
}

test("a time zone unknown to the leader stops one schedule, with a warning, until the leader changes", async () => {
  const { network, machine, minutes, reach, events } = await scheduleWorld();
  const leader = await machine();
  const other = await machine();
  other.work();
  await network.until(other.queue.schedule("tokyo", "", { ...everyMinute, timeZone: "Asia/Tokyo" }));
  await network.until(other.queue.schedule("utc", "", { cron: "2 * * * *" }));
  let ignorant: Peer | undefined = leader.peer;
  forgetZone("Asia/Tokyo", () => ignorant !== undefined);
  await reach(2);
  // A new member makes the leader repair its schedules.
  await machine();
  await reach(3);
  expect(minutes()).toEqual([1, 2]);
  expect(events.map(({ message }) => message)).toEqual([expect.stringMatching(/"tokyo".*Asia\/Tokyo.*same versions/)]);
  expect(events[0].code).toBe("schedule-stopped");
  network.crash(ignorant);
  ignorant = undefined;
  await reach(5);
  expect(minutes()).toEqual([1, 2, 4, 5]);
});

test("a caller learns that the leader does not know its time zone", async () => {
  const { network, client, machine } = await scheduleWorld();
  await machine();
  const call = client.schedule("tokyo", "", { ...everyMinute, timeZone: "Asia/Tokyo" });
  forgetZone("Asia/Tokyo", () => true);
  await expect(network.until(call)).rejects.toMatchObject({
    code: "bad-option",
    message: expect.stringMatching(/leader cannot compute.*Asia\/Tokyo/),
  });
  expect(await network.until(client.schedules())).toEqual([]);
});

test.each([{ everyMs: 0 }, { cron: "every day", timeZone: "UTC" }, { rule: "daily" }])(
  "the timing %j gives an error instead of a time",
  (timing) => expect(() => nextDueAt(timing as Timing, 0, 0)).toThrow(),
);
