/** `npm run checker`: runs random plans in the simulator. See `docs/internals/tests.md`. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { exitFailed, exitFine } from "../../src/cli/exit-codes.js";
import { bundle } from "./bundle.js";
import { runChecks } from "./check.js";
import { bundleRelease } from "./machines/release-library.js";
import { parseOptions, refuse } from "./options.js";
import { plantedBugs } from "./planted-bugs.js";
import { runPrograms } from "./programs/command.js";
import { SimulatorPool } from "./simulator-pool.js";
import { runStories } from "./stories/command.js";
import { isComparison } from "./workloads.js";

const options = parseOptions();
const folder = mkdtempSync(join(tmpdir(), "hearsay-checker-"));
process.on("exit", () => rmSync(folder, { recursive: true }));
const comparisons = { stories: runStories, programs: runPrograms };
const hasPassed = await (isComparison(options.workload) ? comparisons[options.workload](options, folder) : runPlans());
process.exitCode = hasPassed ? exitFine : exitFailed;

async function runPlans(): Promise<boolean> {
  const script = join(folder, "thread.mjs");
  const limits = await bundle("tools/checker/thread.ts", script, plantedBugs[options.plant ?? ""]?.edits);
  const release = options.release ?? options.upgradeFrom;
  const url = release && (await bundleRelease(folder).catch((error: Error) => refuse(error.message)));
  const library = url ? { url, release, isUpgraded: options.upgradeFrom !== undefined } : undefined;
  const pool = new SimulatorPool(script, options.threads);
  const isFine = await runChecks(options, pool, limits, library);
  await pool.close();
  return isFine;
}
