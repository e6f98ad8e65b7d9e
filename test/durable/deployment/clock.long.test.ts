import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import type { Schedule } from "../../../src/peer/api/scheduling/schedule.ts";
import { addProcess, type ProcessOptions, queueWorld, scheduleOf } from "../queue/support/world.ts";

const hourMs = 3_600_000;

/** The clocks of a machine, which behave as those of `src/peer/net/platform/clock.ts`. */
function machine(trueNow: () => number, errorMs = 0) {
  let stepsMs = 0;
  return {
    get now() {
      return trueNow() + stepsMs;
    },
    clockMs: () => trueNow() + errorMs,
    runner: { monotonicMs: trueNow } as Schedule["runner"],
    step(byMs: number) {
      errorMs += byMs;
      stepsMs += Math.max(0, byMs);
    },
  };
}

async function worldWithClocks() {
  const world = await queueWorld();
  const { network, runs } = world;
  async function replica(processOptions: ProcessOptions, errorMs = 0) {
    const { peer, options } = addProcess(network, processOptions);
    const clocks = machine(() => network.now, errorMs);
    const schedule = scheduleOf(peer);
    Object.defineProperty(schedule, "now", { get: () => clocks.now });
    Object.assign(schedule, { clockMs: clocks.clockMs });
    Object.assign(schedule.runner, clocks.runner);
    const queue = await network.until(openQueue(peer, "mail", { store: true, copies: 1, ...options }));
    queue.work((job) => runs.push(job.text()));
    await network.advance(300);
    return { peer, step: clocks.step };
  }
  return { ...world, replica };
}

test.each([
  ["the leader", 0],
  ["a follower that then takes over", 1],
])("a forward step of the clock of %s starts no job early", async (_, index) => {
  const { network, replica, add, counts, runs } = await worldWithClocks();
  const all = [await replica({}), await replica({})];
  await add(["a"], { delayMs: 60_000 });
  await network.advance(1_000);
  all[index]!.step(2 * hourMs);
  if (index === 1) network.crash(all[0]!.peer);
  await counts();
  await network.advance(40_000);
  expect(runs).toEqual([]);
  await network.advance(20_000);
  expect(runs).toEqual(["a"]);
});

test("a forward step of all replicas' clocks counts as a sleep, and makes delayed jobs due", async () => {
  const { network, replica, add, counts, runs } = await worldWithClocks();
  const all = [await replica({}), await replica({})];
  await add(["due"], { delayMs: hourMs });
  await add(["later"], { delayMs: 3 * hourMs });
  for (const { step } of all) step(2 * hourMs);
  await counts();
  await network.advance(1_000);
  expect(runs).toEqual(["due"]);
});

test.each([
  ["a machine that was behind is corrected", -2, [2], 0],
  ["a machine is set back and then corrected", 0, [-2, 2], 0],
  ["a machine is corrected in two steps", -2, [1, 1], 0],
  ["a machine sleeps", 0, [3], 3],
  ["a machine that was behind sleeps and is corrected", -2, [5], 3],
])("a lone directory counts only the time that has passed if %s", async (_, errorH, stepsH, passedH) => {
  const { network, replica, add, counts, runs } = await worldWithClocks();
  const first = await replica({ dataDir: "a" });
  for (const hour of [1, 2, 3, 4, 5]) await add([`${hour}`], { delayMs: (hour - 0.5) * hourMs });
  await network.until(first.peer.drain());
  const { step } = await replica({ dataDir: "a" }, errorH * hourMs);
  for (const stepH of stepsH) {
    step(stepH * hourMs);
    await counts();
    await network.advance(3_000);
  }
  expect(runs).toHaveLength(passedH);
});

test.each(["while it runs", "between two starts"])(
  "a replica whose clock is behind at its start runs no job early if the clock is corrected %s",
  async (when) => {
    const { network, replica, add, counts, runs } = await worldWithClocks();
    const first = await replica({ dataDir: "a" });
    await add(["a"], { delayMs: 60_000 });
    await network.until(first.peer.drain());
    const second = await replica({ dataDir: "a" }, -2 * hourMs);
    if (when === "while it runs") second.step(2 * hourMs);
    else await network.until(second.peer.drain()).then(() => replica({ dataDir: "a" }));
    await counts();
    await network.advance(40_000);
    expect(runs).toEqual([]);
    await network.advance(25_000);
    expect(runs).toEqual(["a"]);
  },
);

test("a replica whose fast clock is corrected while it leads delays no job after a restart", async () => {
  const { network, replica, add, runs } = await worldWithClocks();
  const [first, second] = [await replica({}), await replica({ dataDir: "a" }, 2 * hourMs)];
  await add(["a"], { delayMs: 60_000 });
  await network.until(first.peer.drain());
  second.step(-2 * hourMs);
  await network.until(second.peer.drain());
  await network.advance(60_000);
  await replica({ dataDir: "a" });
  await network.advance(1_000);
  expect(runs).toEqual(["a"]);
});

test.each([2, -2])(
  "after a restart of three replicas, the first one's error of %i hours moves no job",
  async (hours) => {
    const { network, replica, add, runs } = await worldWithClocks();
    const options = [..."abc"].map((dataDir) => ({ copies: 2, dataDir }));
    const all = [];
    for (const one of options) all.push(await replica(one));
    await add(["a"], { delayMs: 60_000 });
    await network.advance(1_000);
    for (const { peer } of all) network.crash(peer);
    await network.advance(30_000);
    for (const one of options) await replica(one, one === options[0] ? hours * hourMs : 0);
    await network.advance(20_000);
    expect(runs).toEqual([]);
    await network.advance(10_000);
    expect(runs).toEqual(["a"]);
  },
);

test("idle replicas that have slept keep the dates of their jobs through a crash", async () => {
  const { network, replica, add, runs } = await worldWithClocks();
  const options = [..."ab"].map((dataDir) => ({ copies: 2, dataDir }));
  const all = [await replica(options[0]!), await replica(options[1]!)];
  await add(["a"], { delayMs: 2 * hourMs + 60_000 });
  await network.advance(5_000);
  for (const { step } of all) step(2 * hourMs);
  await network.advance(5_000);
  for (const { peer } of all) network.crash(peer);
  for (const one of options) await replica(one, 2 * hourMs);
  await network.advance(40_000);
  expect(runs).toEqual([]);
  await network.advance(15_000);
  expect(runs).toEqual(["a"]);
});

test.each([0, 1, 2])(
  "followers do not keep the wrong clock with which voter %i was elected after a restart",
  async (wrong) => {
    const { network, replica, add, client, runs } = await worldWithClocks();
    const startAll = (errorMs: number) =>
      Promise.all([..."abc"].map((dataDir, index) => replica({ dataDir, copies: 2 }, index === wrong ? errorMs : 0)));
    const before = await startAll(0);
    await add(["a"], { delayMs: hourMs });
    for (const { peer } of before) network.crash(peer);
    await network.advance(5_000);
    const after = await startAll(2 * hourMs);
    await network.advance(5_000);
    const { leader } = await network.until(client.status());
    network.crash(after.find(({ peer }) => peer.id === leader)!.peer);
    await network.advance(10_000);
    expect([runs, await network.until(client.counts())]).toMatchObject([[], { delayed: 1 }]);
  },
);
