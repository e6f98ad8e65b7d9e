/** `npm run check`, as a contributor runs it. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { simulatedWorkloads } from "../../../tools/checker/workloads.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { runToEnd } from "../../support/exit-codes.ts";
import { eventsOfChecker, runChecker } from "./run-checker.ts";

test("every simulated workload runs, and without a failure nothing is saved", { timeout: 600_000 }, async () => {
  const out = tempFolder();
  const { code, events, stderr } = await eventsOfChecker("--workload", "simulated", "--runs", "1", "--out", out);
  const summaries = simulatedWorkloads.map((workload) => ({ event: "summary", workload, runs: 1, failed: 0 }));
  expect([code, events], stderr).toMatchObject([0, summaries]);
  expect(readdirSync(out)).toEqual([]);
});

test("each search draws a fresh seed, and prints it", async () => {
  const start = () => eventsOfChecker("--for", "1s", "--workload", "queues", "--out", tempFolder());
  const [one, other] = [await start(), await start()];
  expect([one.code, other.code]).toEqual([8, 8]);
  expect(one.events).toMatchObject([{ notReached: ["queues with fresh seeds"] }]);
  expect(one.events[0].randomSeed).not.toBe(other.events[0].randomSeed);
});

test("each failure is saved with a command that repeats it", { timeout: 600_000 }, async () => {
  const out = join(tempFolder(), "with space");
  const words = ["--plant", "short-delay", "--keep-going", "--runs", "6", "--shrink-for", "2s", "--out", out];
  const { code, events } = await eventsOfChecker(...words);
  const failures = events.filter(({ event }) => event === "failed");
  expect([code, events.at(-1)]).toMatchObject([1, { runs: 6, failed: failures.length }]);
  expect(failures.length).toBeGreaterThan(1);
  expect(readdirSync(out)).toHaveLength(2 * failures.length);
  const { plan, replay, violations } = failures[0];
  expect(readFileSync(plan.replace(/json$/, "txt"), "utf8")).toContain(replay);
  const again = await runToEnd("sh", ["-c", replay]);
  expect([again.code, again.stdout]).toEqual([1, expect.stringContaining(violations[0].promise)]);
});

test("a comparison of fingerprints prints the first record that a planted bug changes", async () => {
  const words = ["--compare", "HEAD", "--workload", "queues", "--plant", "short-delay", "--cache", tempFolder()];
  const { code, stdout, stderr } = await runChecker(...words, "--runs", "3");
  expect(stdout, stderr).toMatch(/^--workload queues --random-seed 1 differs in record \d+:\n.*\n- .*\n\+ /s);
  expect([code, stdout]).toEqual([1, expect.stringMatching(/queues: 0 of 1 runs are equal\n$/)]);
});

test.each([
  ["--workload unknown", "Allowed choices are peers"],
  ["--plant unknown", "there is no bug unknown. --plant takes "],
  ["--for 1m --runs 5", "'--for <time>' cannot be used with option '--runs <count>'"],
  ["--for 1m --sample", "--sample does not apply to a search of everything"],
  ["--for 1m --workload programs", "--for does not apply to the workload programs"],
  ["--real --workload shards", "--real needs one of the workloads peers, queues, not shards"],
  ["--real --plant freeze", "--plant does not apply to --real"],
  ["--compare HEAD --workload machines", "fingerprints needs one of the workloads swarm, peers, queues, not machines"],
  ["--workload queues --upgrade-from 2.0", "--upgrade-from needs the workload peers or shards"],
  ["--release 2.0", "--release does not apply to simulated plans"],
  ["--workload peers queues --trace history", "--plan and --trace need a single workload"],
  ["--shrink-for 1s", "--shrink-for needs --shrink, --out or --for"],
])("%s is refused", async (line, message) => {
  expect(await runChecker(...line.split(" "))).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
});

test("a folder that can't be written has an exit code of its own", async () => {
  const file = join(tempFolder(), "file");
  writeFileSync(file, "");
  expect(await runChecker("--out", file)).toMatchObject({ code: 6, stdout: "" });
});
