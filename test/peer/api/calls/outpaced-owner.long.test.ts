/** Keyed requests under a lasting overload, with the real run queue and handlers that take virtual time. */
import { expect, test } from "vitest";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { peersOf } from "./scene.ts";

const handlerMs = 100;

/** One caller, and owners that each answer ten requests a second. */
async function scene({ owners = 1 } = {}) {
  const computingPlaces = Array.from({ length: owners }, (_, index) => index + 1);
  const { world, peers } = await peersOf(owners + 1, { latencyMs: [1, 1], computingPlaces });
  const [caller] = peers;
  const runs = [];
  for (const place of computingPlaces) {
    peers[place].answer("render", (question) => {
      runs.push({ key: question.text(), id: peers[place].id });
      world.compute(place, handlerMs);
    });
  }
  caller.answer("poll", () => new Promise(() => {}));
  await world.until(world.sleep(1_000));
  const begunAt = world.network.now;
  const now = () => world.network.now - begunAt;
  const results = [];
  let sent = 0;
  async function ask(options = {}) {
    const [key, calledAt] = [`user-${sent++}`, now()];
    const outcome = await caller.request("render", key, { key, ...options }).then(
      () => "answered",
      ({ code }) => code,
    );
    results.push({ key, outcome, calledAt, tookMs: now() - calledAt, ...options });
  }
  const repeat = (count, run) => Promise.all(Array.from({ length: count }, run));
  const pool = (size, work, options = {}) =>
    repeat(size, async () => {
      while (work.left-- > 0) await ask(options);
    });
  async function steadily(perSecond, forMs, call = () => ask()) {
    const calls = [];
    for (const end = now() + forMs; now() < end; await world.sleep(Math.round(1_000 / perSecond))) calls.push(call());
    await Promise.all(calls);
  }
  const outcomes = (some = results) => [...new Set(some.map(({ outcome }) => outcome))].sort();
  /** Checks that the calls from this time on were shed or answered promptly, and that the owners stayed busy. */
  function expectShedding(fromMs, untilMs) {
    const late = results.filter(({ calledAt }) => calledAt >= fromMs);
    expect(outcomes(late)).toEqual(["answered", "busy"]);
    expect(Math.max(...late.map(({ tookMs }) => tookMs))).toBeLessThan(1_500);
    const answers = late.filter(({ outcome }) => outcome === "answered").length;
    expect(answers).toBeGreaterThan((0.9 * owners * (untilMs - fromMs)) / handlerMs);
  }
  return { world, caller, peers, runs, results, ask, repeat, pool, steadily, outcomes, expectShedding };
}

test.each([13, 15])("%i requests a second are shed, and the others are answered promptly", async (perSecond) => {
  const { world, steadily, expectShedding } = await scene();
  await world.until(steadily(perSecond, 50_000));
  expectShedding(40_000, 50_000);
});

test("at three times its capacity, an owner answers promptly once it has worked off what it had accepted", async () => {
  const { world, results, steadily, outcomes, expectShedding } = await scene();
  await world.until(steadily(30, 65_000));
  expect(outcomes(results.filter(({ calledAt }) => calledAt > 35_000 && calledAt < 50_000))).toEqual(["busy"]);
  expectShedding(55_000, 65_000);
});

test("shedding at one owner does not delay shedding at another", async () => {
  const { world, results, steadily } = await scene({ owners: 2 });
  await world.until(steadily(40, 45_000));
  const late = results.filter(({ calledAt }) => calledAt >= 40_000);
  expect(Math.max(...late.map(({ tookMs }) => tookMs))).toBeLessThan(1_500);
});

test("a shed request has run nowhere, and every other one has run once, at its key's owner", async () => {
  const { world, caller, runs, results, steadily, expectShedding } = await scene({ owners: 2 });
  await world.until(steadily(29, 50_000));
  expectShedding(40_000, 50_000);
  const answered = results.filter(({ outcome }) => outcome === "answered").map(({ key }) => key);
  expect(runs.map(({ key }) => key).sort()).toEqual(answered.sort());
  expect(runs.filter(({ key, id }) => caller.owner(key, { where: { isSelf: false } }).id !== id)).toEqual([]);
});

test("requests whose timeouts keep their number from growing are shed", async () => {
  const { world, ask, steadily, expectShedding } = await scene();
  await world.until(steadily(20, 45_000, () => ask({ timeoutMs: 5_000 })));
  expectShedding(35_000, 45_000);
});

test("requests whose aborts keep their number from growing are shed", async () => {
  const { world, ask, steadily, expectShedding } = await scene();
  const askForFiveSeconds = () => {
    const stop = new AbortController();
    void world.sleep(5_000).then(() => stop.abort());
    return ask({ signal: stop.signal });
  };
  await world.until(steadily(20, 45_000, askForFiveSeconds));
  expectShedding(35_000, 45_000);
});

test("many unrelated open calls don't delay shedding", async () => {
  const { world, caller, repeat, steadily, expectShedding } = await scene();
  void repeat(2_000, () => caller.request("poll", "", { timeoutMs: 600_000 }));
  await world.until(steadily(13, 50_000));
  expectShedding(40_000, 50_000);
});

test.each([50, 400])("a pool of %i that starts while an overload is shed completes", async (size) => {
  const { world, results, ask, pool, steadily, outcomes } = await scene();
  await world.until(steadily(15, 45_000, () => void ask()));
  expect(outcomes()).toEqual(["answered", "busy"]);
  await world.until(pool(size, { left: 400 }, { timeoutMs: 100_000 }));
  expect(outcomes(results.filter(({ timeoutMs }) => timeoutMs !== undefined))).toEqual(["answered"]);
});

test("a pool that is too small to show at once loses only its first requests to the shedding", async () => {
  const { world, results, ask, pool, steadily } = await scene();
  await world.until(steadily(15, 45_000, () => void ask()));
  await world.until(pool(15, { left: 400 }, { timeoutMs: 100_000 }));
  expect(results.filter(({ timeoutMs, outcome }) => timeoutMs && outcome === "busy").length).toBeLessThan(20);
});

test("a caller that has slowed down waits again, while the owner works off its queue", async () => {
  const { world, results, ask, steadily, outcomes } = await scene();
  await world.until(steadily(30, 35_000, () => void ask({ timeoutMs: 100_000 })));
  await world.until(steadily(7, 20_000, () => ask({ timeoutMs: 100_000 })));
  expect(outcomes(results.filter(({ calledAt }) => calledAt < 35_000))).toEqual(["answered", "busy"]);
  expect(outcomes(results.filter(({ calledAt }) => calledAt > 41_000))).toEqual(["answered"]);
});

test("a burst completes, and so does a further one during its backlog", async () => {
  const { world, ask, repeat, outcomes } = await scene();
  const burst = (count) => repeat(count, () => ask({ timeoutMs: 100_000 }));
  const later = async (delayMs, count) => world.sleep(delayMs).then(() => burst(count));
  await world.until(Promise.all([burst(400), later(26_000, 20), later(29_000, 200)]));
  expect(outcomes()).toEqual(["answered"]);
});

test.each([1, 3])("a pool completes at %i owners", async (owners) => {
  const { world, pool, outcomes } = await scene({ owners });
  await world.until(pool(40 * owners, { left: 500 * owners }));
  expect(outcomes()).toEqual(["answered"]);
});

test.each([
  [6, 20],
  [8, 30],
])("a pool of %i completes whose tasks each make up to %i requests", async (size, requestsMax) => {
  const { world, results, ask, repeat, outcomes } = await scene();
  const random = seededRandom(1);
  const work = async () => {
    while (results.length < 900) await repeat(1 + random.below(requestsMax), () => ask());
  };
  await world.until(repeat(size, work));
  expect(outcomes()).toEqual(["answered"]);
});

test("an overload is shed although its caller had more requests open in an earlier burst", async () => {
  const { world, ask, repeat, steadily, expectShedding } = await scene();
  await world.until(repeat(200, () => ask()));
  await world.until(world.sleep(5_000));
  await world.until(steadily(15, 50_000));
  expectShedding(65_000, 75_000);
});

test("a pool that is enlarged during its backlog completes", async () => {
  const { world, pool, outcomes } = await scene();
  const work = { left: 500 };
  await world.until(Promise.all([pool(30, work), world.sleep(32_000).then(() => pool(60, work))]));
  expect(outcomes()).toEqual(["answered"]);
});

test("a pool completes while unrelated calls pile up", async () => {
  const { world, caller, pool, steadily, outcomes } = await scene();
  void steadily(10, 50_000, () => caller.request("poll", "", { timeoutMs: 600_000 }));
  await world.until(pool(30, { left: 500 }));
  expect(outcomes()).toEqual(["answered"]);
});

test.each([200, 2_000])("a pool completes beside requests that time out after %i ms", async (timeoutMs) => {
  const { world, results, ask, pool, steadily, outcomes } = await scene();
  await world.until(Promise.all([pool(40, { left: 500 }), steadily(1, 45_000, () => ask({ timeoutMs }))]));
  expect(outcomes(results.filter((one) => one.timeoutMs === undefined))).toEqual(["answered"]);
});
