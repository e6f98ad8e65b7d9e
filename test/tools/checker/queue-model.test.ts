/** What the sequential models of a queue accept and reject, shown with short histories. */
import { describe, expect, test } from "vitest";
import { noMixedCalls, sidesRemember } from "../../../tools/checker/queues/model/merges.ts";
import { singleServerPeriods } from "../../../tools/checker/queues/model/periods.ts";
import { coverageOf, likeASingleServer } from "../../../tools/checker/queues/model/single-server.ts";
import { Story } from "./peers/histories.ts";

const [memory, directory] = [{ store: "memory" }, { store: "directory" }];
const hourMs = 3_600_000;
const timedOut = { code: "timeout" };
const [found, missing] = [{ isFound: true }, { isFound: false }];

/** The last process is a client, and makes all calls. Times are in seconds. */
class ModelStory extends Story {
  readonly #client: number;
  #processes: number;

  constructor(replicas = [directory, directory, directory], copies = 2, settings = {}, client = {}) {
    super([...replicas, client], { queue: { copies }, features: { settings, claims: false } });
    this.#client = this.#processes = replicas.length + 1;
  }

  /** @param time - the call takes 10 ms, unless this also has its end */
  does(time, plan, result = {}) {
    const [from, to = from + 0.01] = [time].flat();
    return this.call(1_000 * from, this.#client, plan, { at: 1_000 * to, code: "resolved", ...result });
  }

  onKey(time, kind, options, result) {
    return this.does(time, { kind, key: "k", ...options }, result);
  }

  adds(time, job, options = {}, result = { job }) {
    return this.onKey(time, "add", { delayMs: hourMs, attempts: 50, maxCrashes: 50, ...options }, result);
  }

  /** Adds a `get` that finds this job, which `call` has added. Without arguments, it finds none. */
  gets(time, job?, call?, more = {}) {
    const sighting = job && { job, call, writer: call, state: "delayed", priority: 0, dueInMs: hourMs, ...more };
    this.onKey(time, "get", {}, { sighting });
    return this;
  }

  runs(time, job, call, end = "returned", more = {}) {
    const [at, run] = [1_000 * time, `run at ${time}`];
    this.add(at, this.#client, { event: "began", call, run, reader: "worker", job, attempt: 1, ...more });
    return this.add(at + 10, this.#client, { event: end, run });
  }

  freezes(time, slot, forS) {
    return this.outage(1_000 * time, { do: "freeze", slot, forMs: 1_000 * forS });
  }

  /** Kills the first process of a slot. Its successor starts a second later, and knows these others. */
  restarts(time, slot, ...known) {
    return this.losesDisk(time, slot, undefined, ...known);
  }

  /** The same, with a fault of its disk. */
  losesDisk(time, slot, disk, ...known) {
    const [at, peer] = [1_000 * (time + 1), ++this.#processes];
    this.add(at - 1_000, slot + 1, { event: "ending", how: "crash", disk }).add(at - 1_000, slot + 1, {
      event: "exited",
    });
    this.add(at, peer, { event: "spawned", slot }).add(at, peer, { event: "started", name: `p${peer}` });
    for (const other of known) this.add(at, peer, { event: "join", subject: `p${other}` });
    return this.add(at, peer, { event: "ready" });
  }

  get isValid() {
    return !this.violates(likeASingleServer);
  }

  get periodsS() {
    return singleServerPeriods(this.history).map(({ fromMs, toMs }) => [fromMs / 1_000, toMs / 1_000]);
  }
}

describe("a key", () => {
  test.each([
    [missing, true],
    [found, false],
  ])("without a job answers update with %o (valid: %s)", (result, isValid) => {
    const story = new ModelStory();
    story.onKey(20, "update", { delayMs: hourMs }, result);
    expect(story.isValid).toBe(isValid);
  });

  test.each([
    ["a", true],
    ["b", false],
  ])("makes a second add return the existing job a (returned: %s, valid: %s)", (job, isValid) => {
    const story = new ModelStory();
    story.adds(20, "a");
    story.adds(21, job);
    expect(story.isValid).toBe(isValid);
  });

  test("does not answer add with a job that was removed", () => {
    const story = new ModelStory();
    story.adds(20, "a");
    story.onKey(21, "remove", {}, found);
    story.adds(22, "a");
    expect(story.isValid).toBe(false);
  });

  test("shows either job during a replacement, but never none, and never the old one after the new one", () => {
    const isValid = (...seen) => {
      const story = new ModelStory();
      const calls = { a: story.adds(20, "a"), b: story.adds([21, 30], "b", { replace: true }) };
      for (const [index, job] of seen.entries()) story.gets(22 + index, job, calls[job]);
      return story.isValid;
    };
    expect([isValid("a", "b"), isValid("b", "a"), isValid("a", undefined)]).toEqual([true, false, false]);
  });

  test.each([found, timedOut])("loses only one job to a remove that ends with %o", (result) => {
    const story = new ModelStory();
    story.adds(20, "a");
    story.onKey([21, 30], "remove", {}, result);
    story.adds(23, "b");
    expect(story.isValid).toBe(true);
    expect(story.gets(31).isValid).toBe(false);
  });

  test("may be changed by a call long after its timeout, or never", () => {
    const story = new ModelStory();
    const add = story.adds(20, "a");
    story.onKey(21, "remove", {}, timedOut);
    expect(story.gets(100, "a", add).isValid).toBe(true);
    expect(story.gets(200).isValid).toBe(true);
    expect(story.gets(210, "a", add).isValid).toBe(false);
  });

  test.each([
    [timedOut, true],
    [{ job: "a" }, false],
  ])("has a doubtful job whose add ended with %o (valid: %s)", (result, isValid) => {
    const story = new ModelStory();
    expect(story.gets(30, "a", story.adds(20, "a", {}, result), { state: "doubtful" }).isValid).toBe(isValid);
  });

  test.each([
    [{}, true],
    [{ priority: 0 }, false],
    [{ dueInMs: hourMs }, false],
    [{ state: "waiting" }, false],
  ])("shows all fields of the last update, apart from %o (valid: %s)", (change, isValid) => {
    const story = new ModelStory();
    const add = story.adds(20, "a");
    const writer = story.onKey(21, "update", { bytes: 1, priority: 7, delayMs: 2 * hourMs }, found);
    expect(story.gets(22, "a", add, { writer, priority: 7, dueInMs: 2 * hourMs, ...change }).isValid).toBe(isValid);
  });

  test.each([
    [{}, 1, false],
    [{ limit: 1 }, 1, true],
    [{ limit: 2 }, 1, false],
    [{ state: "failed" }, 1, true],
  ])("keeps its delayed job after a purge with %o has deleted %i (valid: %s)", (options, count, isValid) => {
    const story = new ModelStory();
    const add = story.adds(20, "a");
    story.does(21, { kind: "purge", state: "delayed", ...options }, { count });
    expect(story.gets(22, "a", add).isValid).toBe(isValid);
  });

  test.each([
    [false, true],
    [true, false],
  ])("loses a failed job to expiry, unless it was retried: %s", (isRetried, isValid) => {
    const story = new ModelStory(undefined, 2, { keepFailed: { ageMs: 15_000 } });
    const add = story.adds(20, "a", { delayMs: 0, refuses: true });
    story.runs(21, "a", add, "threw");
    if (isRetried) story.onKey(30, "retry", {}, found);
    if (isRetried) story.freezes(25, 0, 10).runs(30.005, "a", add, "threw");
    expect(story.gets(40).isValid).toBe(isValid);
  });
});

describe("a job", () => {
  function postponed(atS) {
    const story = new ModelStory();
    const add = story.adds(20, "a", { delayMs: 10_000 });
    story.onKey(atS, "update", { delayMs: hourMs }, found);
    return { story, add };
  }

  test("does not start at its old time after a postponement, even if a frozen leader returns", () => {
    const { story, add } = postponed(28);
    expect(story.freezes(22, 0, 18).runs(40, "a", add).isValid).toBe(false);
  });

  test("may start after a postponement only if it could have been in transit to a frozen worker", () => {
    const { story, add } = postponed(35);
    expect(story.runs(40, "a", add).isValid).toBe(false);
    expect(story.freezes(29, 3, 11).isValid).toBe(true);
    expect(story.gets(50).isValid, "its success no longer counts").toBe(false);
  });

  test.each([true, false])("starts with the payload of the last update: %s", (isNew) => {
    const story = new ModelStory();
    const add = story.adds(20, "a", { delayMs: 10_000 });
    const writer = story.onKey(21, "update", { bytes: 1 }, found);
    expect(story.runs(30, "a", add, "returned", isNew ? { writer } : {}).isValid).toBe(isNew);
  });

  test("disappears only after a success", () => {
    const story = new ModelStory();
    const add = story.adds(20, "a", { delayMs: 0 });
    expect(story.gets(30).isValid).toBe(false);
    expect(story.runs(21, "a", add).isValid).toBe(true);
  });

  test.each([
    [25.5, true],
    [30, false],
    [41, true],
  ])("starts at %d s, with a pause from 25 s to 40 s (valid: %s)", (atS, isValid) => {
    const story = new ModelStory();
    story.does(25, { kind: "pause" });
    story.does(40, { kind: "resume" });
    expect(story.runs(atS, "a", story.does(20, { kind: "add" }, { job: "a" })).isValid).toBe(isValid);
  });

  test.each([
    [1_000, true],
    [10_000, false],
  ])("with a delay of %i ms starts during a pause that a frozen leader missed (valid: %s)", (delayMs, isValid) => {
    const story = new ModelStory().freezes(22, 0, 18);
    story.does(28, { kind: "pause" });
    expect(story.runs(40, "a", story.does(20, { kind: "add", delayMs }, { job: "a" })).isValid).toBe(isValid);
  });
});

test.each([
  [3, true],
  [1, false],
])("a purge of 2 of 5 jobs leaves %i (valid: %s)", (count, isValid) => {
  const story = new ModelStory();
  for (const job of "abcde") story.does(20, { kind: "add", delayMs: hourMs }, { job });
  story.does(21, { kind: "purge", state: "delayed", limit: 2 }, { count: 2 });
  story.does(22, { kind: "count", state: "delayed" }, { count });
  expect(story.isValid).toBe(isValid);
});

test.each([
  [1, false],
  [2, true],
])("the settings are those of call %i of 2 (valid: %s)", (concurrency, isValid) => {
  const story = new ModelStory();
  for (const value of [1, 2]) story.does(20 + value, { kind: "configure", settings: { concurrency: value } });
  story.does(30, { kind: "settings" }, { settings: { concurrency } });
  expect(story.isValid).toBe(isValid);
});

test("only one of two calls of unschedule finds the schedule, which is then not listed", () => {
  const isValid = (second, intervalsMs) => {
    const story = new ModelStory();
    story.does(20, { kind: "schedule", key: "s", everyMs: hourMs });
    for (const result of [found, second]) story.does(21, { kind: "unschedule", key: "s" }, result);
    story.does(22, { kind: "schedules" }, { intervalsMs });
    return story.isValid;
  };
  expect([isValid(missing, {}), isValid(found, {}), isValid(missing, { s: hourMs })]).toEqual([true, false, false]);
});

describe("the single-server guarantee", () => {
  const always = [[0, Number.POSITIVE_INFINITY]];

  test.each([2, 3, 4, 5])("applies to %i directories through outages and crashes", (count) => {
    const story = new ModelStory(Array(count).fill(directory));
    expect(story.freezes(20, 0, 10).restarts(22, 0).restarts(22, 1).periodsS).toEqual(always);
  });

  test.each([
    ["wiped", Number.POSITIVE_INFINITY],
    ["stale", 22],
  ])("applies to directories although a disk is %s during an outage, until %d s", (disk, toS) => {
    expect(new ModelStory().freezes(20, 0, 10).losesDisk(22, 1, disk).periodsS[0]).toEqual([0, toS]);
  });

  test("is suspended from the loss of a majority until its recovery", () => {
    const story = new ModelStory([directory, directory]).losesDisk(22, 1, "wiped");
    expect(story.periodsS).toEqual(always);
    story.does([59, 60], { kind: "recover" });
    expect(story.periodsS).toEqual([
      [0, 22],
      [60, Number.POSITIVE_INFINITY],
    ]);
  });

  test("is suspended if a replica loses its data while another is unreachable", () => {
    const story = new ModelStory([memory, memory, memory]).restarts(22, 1, 1, 3);
    expect(story.periodsS).toEqual(always);
    expect(story.freezes(20, 0, 10).periodsS).toEqual([
      [0, 22],
      [61, Number.POSITIVE_INFINITY],
    ]);
  });

  test("is suspended for four replicas in memory by an outage, or by two crashes at once", () => {
    const four = () => new ModelStory([memory, memory, memory, memory]);
    const firstEnd = (story) => story.periodsS[0][1];
    expect(firstEnd(four().freezes(20, 0, 10))).toBe(20);
    expect(firstEnd(four().restarts(20, 0, 3))).toBe(Number.POSITIVE_INFINITY);
    expect(firstEnd(four().restarts(20, 0, 3).restarts(22, 1, 3))).toBe(22);
  });

  test("counts the calls that it has checked", () => {
    const story = new ModelStory([directory, directory, directory]);
    story.adds(20, "a");
    expect({ ...coverageOf(story.gets(21).history), isValid: story.isValid }).toEqual({
      confirmed: 2,
      checked: 2,
      isValid: false,
    });
  });

  test.each([
    [2, memory],
    [3, memory],
    [2, directory],
  ])("lets no leader of %i replicas in %o show an unconfirmed job during an outage", (count, slot) => {
    const story = new ModelStory(Array(count).fill(slot)).freezes(20, 1, 20);
    expect(story.gets(25, "a", story.adds([21, 41], "a")).gets(30).isValid).toBe(false);
  });

  test.each([
    [memory, [], true],
    [memory, [2, 3], false],
    [directory, [], false],
  ])("excuses a stale read if a replica in %o has started knowing %o: %s", (slot, known, isValid) => {
    const story = new ModelStory([slot, slot, slot]).restarts(25, 0, ...known);
    story.adds(20, "a");
    expect(story.gets(40).isValid).toBe(isValid);
  });
});

describe("when five replicas in memory split", () => {
  const split = () => new ModelStory([memory, memory, memory, memory, memory]).freezes(60, 0, 30);

  test.each([
    [20, true],
    [65, false],
  ])("one side has forgotten settings made at %i s (violation: %s)", (atS, isWrong) => {
    const story = split();
    story.does(atS, { kind: "configure", settings: { concurrency: 1 } });
    story.does(70, { kind: "settings" }, { settings: {} });
    expect([story.isValid, story.violates(sidesRemember)]).toEqual([true, isWrong]);
  });

  test("a side starts jobs of a paused queue only after a resume", () => {
    const story = split();
    story.does(20, { kind: "pause" });
    story.runs(80, "a", story.does(70, { kind: "add" }, { job: "a" }));
    expect(story.violates(sidesRemember)).toBe(true);
    story.does(75, { kind: "resume" });
    expect(story.violates(sidesRemember)).toBe(false);
  });

  test.each([
    [{ priority: 1, dueInMs: 2 * hourMs }, false],
    [{ priority: 2, dueInMs: 2 * hourMs }, true],
    [{ priority: 1, dueInMs: 3 * hourMs }, true],
    [{ priority: 3, dueInMs: 2 * hourMs }, false],
  ])("a job has the payload of one update and the fields %o (mixes two calls: %s)", (fields, isWrong) => {
    const story = split();
    const add = story.adds(20, "a");
    const writer = story.onKey(70, "update", { bytes: 1, priority: 1, delayMs: 2 * hourMs }, found);
    story.onKey(71, "update", { bytes: 1, priority: 2, delayMs: 3 * hourMs }, found);
    story.onKey(72, "update", { priority: 3 }, found);
    expect(story.gets(200, "a", add, { writer, ...fields }).violates(noMixedCalls)).toBe(isWrong);
  });
});
