/** A checker that could not fail would prove nothing. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { bundle } from "../../../tools/checker/bundle.js";
import { plantedBugs } from "../../../tools/checker/planted-bugs.js";
import { Simulator } from "../../../tools/checker/simulator.js";
import { atEnd, tempFolder } from "../../support/cleanup.js";

// One after the other, the searches would outlast all other tests. More at once would starve those.
vi.setConfig({ maxConcurrency: 2 });

function runChecker(...words: string[]) {
  return new Promise((resolve) => {
    execFile(
      process.execPath,
      ["--import", "tsx", "tools/checker/main.ts", "--json", ...words],
      (error, stdout, stderr) => {
        const events = stdout.split("\n").flatMap((line) => (line === "" ? [] : JSON.parse(line)));
        resolve({ code: error?.code ?? 0, events, stderr });
      },
    );
  });
}

test.concurrent.each(Object.entries(plantedBugs))(
  "random plans find the planted bug %s",
  { timeout: 900_000 },
  async (name, bug) => {
    const { code, events, stderr } = await runChecker("--plant", name, "--runs", "2000");
    const found = events.findLast(({ event }) => event === "failed");
    expect([code, found?.violations.map(({ promise }) => promise)], stderr).toEqual([
      1,
      expect.arrayContaining([bug.violates]),
    ]);
    const workload = bug.workload === undefined ? [] : ["--workload", bug.workload];
    const control = await runChecker(...workload, "--runs", "1", "--random-seed", `${found.randomSeed}`);
    expect(control).toMatchObject({ code: 0, events: [{ runs: 1, failed: 0 }] });
  },
);

test.each([
  ["an endless loop", "for (;;);"],
  ["uncaught Error: stray", 'void Promise.reject(new Error("stray"));'],
])("a run that ends in %s is a violation", async (text, code) => {
  const script = join(tempFolder(), "thread.mjs");
  const from = "drainHooks.begin(limitMs!);";
  await bundle("tools/checker/thread.ts", script, [
    { file: "src/api/shutdown/graceful-shutdown.ts", from, to: code + from },
  ]);
  const simulator = new Simulator(script, 5_000);
  atEnd(() => simulator.close());
  const plan = { randomSeed: 1, latencyMaxMs: 1, seeds: 0, contacts: 1, slots: [{ concurrency: 1 }], steps: [] };
  const { violations } = await simulator.run(plan);
  expect(violations).toMatchObject([{ promise: "host keeps running", message: expect.stringContaining(text) }]);
});
