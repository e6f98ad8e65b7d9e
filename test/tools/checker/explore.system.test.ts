import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readScenario } from "../../../src/cli/commands/sim/scenario-file.js";
import { bundle } from "../../../tools/checker/bundle.js";
import { Explorer, type Failure } from "../../../tools/checker/explore/explorer.js";
import { targets } from "../../../tools/checker/explore/targets.js";
import { savedFailures } from "../../../tools/search/commands.js";
import { closedAtEnd, tempFolder } from "../../support/cleanup.js";
import { runToEnd } from "../../support/exit-codes.js";

interface Result {
  readonly code: unknown;
  readonly events: (Failure & { readonly event: string; readonly firstSeed: number })[];
}

async function run(file: string, ...words: string[]): Promise<Result> {
  const { code, stdout } = await runToEnd(file, words);
  return { code, events: stdout.split("\n").flatMap((line) => (line.startsWith("{") ? JSON.parse(line) : [])) };
}

const explore = (...words: string[]) =>
  run(process.execPath, "--import", "tsx", "tools/checker/explore/main.ts", "--json", "--threads", "1", ...words);

test("all workloads take turns, and without a failure nothing is saved", async () => {
  const out = tempFolder();
  expect(await explore("--runs", "8", "--random-seed", "1", "--out", out)).toEqual({
    code: 0,
    events: [
      {
        event: "started",
        firstSeed: 1,
        workloads: ["peers", "queues", "bullmq", "stalls", "directories", "machines", "shards", "swarm"],
      },
      { event: "summary", runs: 8, failed: 0, firstSeed: 1, lastSeed: 8, out },
    ],
  });
  expect(readdirSync(out)).toEqual([]);
});

test("each start draws a fresh seed, and prints it", async () => {
  // The outcome of these runs is unknown, and is not checked.
  const start = () => explore("--for", "1ms", "--workload", "queues", "--shrink-for", "0ms", "--out", tempFolder());
  const [one, other] = [await start(), await start()];
  for (const { events } of [one, other]) expect(events.at(-1)).toMatchObject({ event: "summary" });
  expect(one.events[0]!.firstSeed).toBeGreaterThanOrEqual(1_000_000);
  expect(one.events[0]!.firstSeed).not.toBe(other.events[0]!.firstSeed);
});

test("the explorer goes on after a failure, and saves each one with a command that repeats it", {
  timeout: 600_000,
}, async () => {
  const out = join(tempFolder(), "with space");
  const words = ["--plant", "short-delay", "--runs", "6", "--random-seed", "1", "--shrink-for", "2s", "--out", out];
  const { code, events } = await explore(...words);
  const failures = events.filter(({ event }) => event === "failed");
  expect([code, events.at(-1)]).toMatchObject([1, { runs: 6, failed: failures.length }]);
  expect(failures.length).toBeGreaterThan(1);
  expect(readdirSync(out)).toHaveLength(2 * failures.length);
  const { plan, replay, guarantee, steps } = failures[0]!;
  expect(JSON.parse(readFileSync(plan, "utf8")).steps).toHaveLength(steps);
  expect(readFileSync(plan.replace(/json$/, "txt"), "utf8")).toContain(replay);
  const again = await run("sh", "-c", `${replay} --json`);
  expect([again.code, JSON.stringify(again.events)]).toEqual([1, expect.stringContaining(guarantee)]);
});

test("a failure of the swarm is shrunk, and saved as a scenario that the simulator reads", async () => {
  const [out, { thread }] = [tempFolder(), targets.swarm!];
  const script = join(tempFolder(), "thread.mjs");
  const from = "const run = new ScenarioRun(plan, {});";
  const to = `if (plan.steps.length > 0) throw new Error("planted"); ${from}`;
  await bundle(thread, script, [{ file: thread, from, to }]);
  const scripts = new Map([[thread, script]]);
  const explorer = closedAtEnd(new Explorer({ scripts, out, shrinkMs: 3_600_000, progress() {} }));
  const failure = (await explorer.explore("swarm", 3))!;
  expect(failure).toMatchObject({ guarantee: "host keeps running", message: expect.stringContaining("planted") });
  expect(savedFailures(out)).toEqual([{ message: expect.stringContaining("planted"), reproduce: failure.replay }]);
  expect(failure.drawnSteps).toBeGreaterThan(1);
  expect(readScenario(failure.plan).steps).toHaveLength(1);
});

test("wrong usage and a folder that can't be written have exit codes of their own", async () => {
  const file = join(tempFolder(), "file");
  writeFileSync(file, "");
  expect(await explore("--workload", "unknown")).toEqual({ code: 2, events: [] });
  expect(await explore("--out", file)).toEqual({ code: 6, events: [] });
});
