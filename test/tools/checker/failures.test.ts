/** What is saved of given violations. `command.system.test.ts` runs real plans. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { readScenario } from "../../../src/operate/cli/commands/sim/scenario-file.ts";
import { swarmScenario } from "../../../src/sim/index.ts";
import { reportFailure } from "../../../tools/checker/failures.ts";
import { savedFailures } from "../../../tools/checker/search/commands.ts";
import { workloads } from "../../../tools/checker/workloads.ts";
import { tempFolder } from "../../support/cleanup.ts";

const known = { promise: "no idle worker", message: "old", lines: [], knownCause: "a frozen worker" };
const news = { promise: "no idle worker", message: "new", lines: [] };
const run = { workload: "queues", randomSeed: 1, plan: workloads.queues(1) };

beforeEach(() => void vi.spyOn(console, "log").mockImplementation(() => {}));
afterEach(() => void vi.restoreAllMocks());

test("a run whose violations all have a known cause is printed, but not saved", async () => {
  const out = tempFolder();
  await reportFailure({ out }, { ...run, violations: [known, known] }, () => expect.unreachable());
  expect(console.log).toHaveBeenCalledExactlyOnceWith(expect.stringContaining("(known: a frozen worker)"));
  expect(readdirSync(out)).toEqual([]);
});

test("a known violation does not hide another one of the same run, also while it is shrunk", async () => {
  const out = tempFolder();
  await reportFailure({ out }, { ...run, violations: [known, news] }, async () => ({ violations: [known] }));
  expect(savedFailures(out)).toMatchObject([{ message: 'queues-1 violates "no idle worker": new' }]);
  expect(JSON.parse(readFileSync(join(out, "queues-1.json"), "utf8")).steps).toHaveLength(run.plan.steps.length);
});

test("a failure of the swarm is shrunk, and saved as a scenario that the simulator reads", async () => {
  const [out, plan] = [tempFolder(), swarmScenario(3)];
  const rerun = async ({ steps }) => ({ violations: steps.length > 0 ? [news] : [] });
  await reportFailure({ out }, { workload: "swarm", randomSeed: 3, plan, violations: [news] }, rerun);
  const file = join(out, "swarm-3.json");
  expect(savedFailures(out)).toMatchObject([{ reproduce: expect.stringContaining("sim --scenario") }]);
  expect(plan.steps.length).toBeGreaterThan(1);
  expect(readScenario(file).steps).toHaveLength(1);
});

test("a real run is saved with its history, is not shrunk, and is repeated with the same versions", async () => {
  const out = tempFolder();
  const failed = { ...run, violations: [news], history: { lines: [{ event: "spawned" }] } };
  await reportFailure({ out, real: true, upgradeFrom: "2.0" }, failed, () => expect.unreachable());
  expect(readFileSync(join(out, "queues-1.ndjson"), "utf8")).toBe('{"event":"spawned"}\n');
  expect(savedFailures(out)[0].reproduce).toMatch(
    /^npm run check -- --real --upgrade-from 2\.0 --plan .*queues-1\.json/,
  );
});
