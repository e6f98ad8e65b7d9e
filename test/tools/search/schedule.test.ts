/** The search in virtual time, with commands that only wait. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { runSchedule } from "../../../tools/checker/search/schedule.ts";
import { aging, freshRanges, seededFile, seededWorkload, wholeFiles } from "../../../tools/checker/search/sources.ts";
import { Summary } from "../../../tools/checker/search/summary.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const minuteMs = 60_000;
const names = (count, suffix = "sim") => Array.from({ length: count }, (_, index) => `${index}.${suffix}.test.ts`);

/** A file takes five minutes, and a seed one second. What is named `failing` finds a failure at once. */
async function search(minutes, { files = [], randomized = [], randomSeed = 1, failing = "" }) {
  const runs = [];
  const begin = performance.now();
  const wait = (run, ms, signal) =>
    new Promise((resolve) => {
      runs.push(Object.assign(run, { from: performance.now() }));
      const finish = () => {
        clearTimeout(timer);
        signal.removeEventListener("abort", finish);
        run.to = performance.now();
        const failures = run.path === failing ? [{ message: "wrong", reproduce: "again" }] : [];
        resolve({ isCutOff: signal.aborted, failures });
      };
      const timer = setTimeout(finish, ms);
      signal.addEventListener("abort", finish);
    });
  const commands = {
    check(path, words, signal) {
      const [first, count] = ["--random-seed", "--runs"].map((flag) => Number(words[words.indexOf(flag) + 1]));
      return wait({ kind: "workload", path, first }, count * 1_000, signal);
    },
    test({ path, seeds }, signal) {
      if (seeds === undefined) return wait({ kind: "file", path }, 5 * minuteMs, signal);
      const [first, last] = seeds.split("-").map(Number);
      const count = last - first + 1;
      return wait({ kind: "range", path, first, count }, count * 1_000, signal);
    },
  };
  const endAt = begin + minutes * minuteMs;
  const sources = [
    wholeFiles(commands, files, randomSeed),
    freshRanges(
      randomized.map((path) => seededFile(commands, { path })),
      endAt,
      randomSeed,
    ),
    freshRanges([seededWorkload(commands, "peers", {})], endAt, randomSeed),
  ];
  const end = new AbortController();
  setTimeout(() => end.abort(), minutes * minuteMs);
  const summary = new Summary(randomSeed);
  const ended = ({ name }, outcome) => summary.add(name, outcome);
  const schedule = runSchedule(sources, { parallel: 2, signal: end.signal, started() {}, ended });
  await vi.runAllTimersAsync();
  summary.notReached = await schedule;
  return { runs, summary, tookMs: performance.now() - begin, of: (kind) => runs.filter((run) => run.kind === kind) };
}

test("the three kinds of work share two cores equally until the limit", async () => {
  const { of, tookMs } = await search(150, { files: names(50), randomized: names(5) });
  expect(tookMs).toBe(150 * minuteMs);
  const minutes = ["workload", "file", "range"].map(
    (kind) => of(kind).reduce((sum, { from, to }) => sum + to - from, 0) / minuteMs,
  );
  expect(minutes.reduce((sum, one) => sum + one)).toBeCloseTo(300, 0);
  // A job is not interrupted, so the files can get ahead by one job on each core.
  expect(Math.max(...minutes) - Math.min(...minutes)).toBeLessThan(2 * 5);
});

test("a long search runs each file once, and system tests alone", async () => {
  const files = [...names(4), ...names(3, "system")];
  const { runs, of, summary } = await search(120, { files, randomized: [...names(3), ...names(1, "system")] });
  expect(
    of("file")
      .map(({ path }) => path)
      .sort(),
  ).toEqual(files.toSorted());
  expect([summary.notReached, summary.exitCode]).toEqual([[], 0]);
  for (const run of runs.filter(({ path }) => path.includes("system")))
    expect(runs.filter(({ from, to }) => from < run.to && to > run.from)).toEqual([run]);
});

test("work that is cut off or not reached has not passed", async () => {
  const { summary } = await search(1, { files: ["long"], randomized: ["waiting.system.test.ts"] });
  expect(summary).toMatchObject({
    exitCode: 8,
    cutOff: ["long"],
    notReached: [expect.stringContaining("waiting.system"), "peers with fresh seeds"],
  });
  expect(`${summary}`).toMatch(/1 cut off, 2 not reached\n0 passed, 0 failed$/);
});

test("a failure counts even if its job is cut off", async () => {
  const { summary } = await search(1, { files: ["long"], failing: "long" });
  expect(summary).toMatchObject({ exitCode: 1, cutOff: ["long"] });
  expect(`${summary}`).toMatch(/FAILED long\n {2}wrong\n {2}Reproduce: again\n.*\n\d+ passed, 1 failed$/);
});

test("a file's next seed range continues from its last one and takes a minute, unless the file failed", async () => {
  const { runs } = await search(10, { randomized: ["good", "bad"], failing: "bad" });
  const [one, two] = runs.filter(({ path }) => path === "good");
  expect(two).toMatchObject({ first: one.first + one.count, count: 60 });
  expect(runs.filter(({ path }) => path === "bad")).toHaveLength(1);
});

test("the aging benchmark runs once and alone, and only if it can finish", () => {
  const [short, long] = [30, 90].map((minutes) => aging({}, performance.now() + minutes * minuteMs, 7));
  expect([short.next(), short.notReached()]).toEqual([undefined, ["bench aging with seed 7"]]);
  expect([long.next()?.runsAlone, long.next(), long.notReached()]).toEqual([true, undefined, []]);
});

test("a workload that keeps failing is not started again", async () => {
  const { summary } = await search(600, { failing: "peers" });
  expect(summary.failed.length).toBeLessThan(12);
  expect(summary.exitCode).toBe(1);
});

test.each(["workload", "file", "range"])("the random seed decides what a short search covers: %s", async (kind) => {
  const covered = async (randomSeed) =>
    (await search(10, { files: names(30), randomized: names(30), randomSeed }))
      .of(kind)
      .map(({ path, first }) => [path, first]);
  expect(await covered(1)).toEqual(await covered(1));
  expect(await covered(1)).not.toEqual(await covered(2));
});
