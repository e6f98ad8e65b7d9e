/** Which tests the search finds, and how it reads their failures. */
import { expect, test } from "vitest";
import { differences, failuresOfTests, worseStories } from "../../../tools/checker/search/commands.ts";
import { randomizedFiles, testFiles } from "../../../tools/checker/search/test-files.ts";
import { repeatCommand, runSeeds } from "../../support/seeded.ts";

test("seeded tests and property tests are found, also if a helper defines them", () => {
  const files = new Map(randomizedFiles(testFiles("test")).map((file) => [file.path, file]));
  expect(files.get("test/search/many-calls.sim.test.ts")).toMatchObject({ isSeededOnly: true, isStatistical: false });
  expect(files.get("test/sim/queue.test.ts")).toMatchObject({ isSeededOnly: false });
  expect(files.get("test/search/lab/experiments.sim.test.ts")).toMatchObject({ isStatistical: true });
  expect(files.has("test/support/seeded.test.ts")).toBe(false);
});

test("a seeded failure is reproduced by its seed, and any other by the file's command", async () => {
  const { message } = await runSeeds("a", [7], () => Promise.reject(new Error("lost")), 1).catch((error) => error);
  const tests = [
    { name: "a", state: "failed", message },
    { name: "b", state: "passed", message: "" },
    { name: "c", state: "failed", message: "late" },
  ];
  expect(failuresOfTests(tests, "cut off", "file")).toEqual([
    { message: "a: lost", reproduce: repeatCommand("a", 7) },
    { message: "c: late", reproduce: "file" },
  ]);
});

test("a file whose tests were all skipped has not passed", () => {
  const tests = [{ name: "a", state: "skipped", message: "" }];
  expect(failuresOfTests(tests, 0, "file")).toEqual([{ message: "no test has run", reproduce: "file" }]);
});

test("a worse story is a failure even if its job was cut off, and an excused one is not", () => {
  const line = (event: string) =>
    JSON.stringify({ event, randomSeed: 7, faults: { changed: "early" }, replay: "again" });
  const log = ["a warning", line("excused"), line("worse"), line("worse").slice(0, 30)].join("\n");
  expect(worseStories(log)).toEqual([
    { message: "story 7 is worse than on the base: it fails early", reproduce: "again" },
  ]);
});

test("a difference from Redis is a failure with the command that repeats it", () => {
  const difference = { after: "add", where: "events" };
  const line = JSON.stringify({ event: "difference", randomSeed: 7, difference, reproduce: "again" });
  expect(differences(["[1/2] seed 6: matched", line, '{"event":"summary"}', ""].join("\n"))).toEqual([
    { message: "seed 7 differs from Redis: after add, events differs", reproduce: "again" },
  ]);
});
