/** `npm run check`. `options.ts` has its help, and `docs/internals/tests.md` explains the checks. */
import { execFileSync } from "node:child_process";
import { accessSync, constants, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { exitFailed, exitFine, exitInterrupted, exitUnwritable } from "../../src/operate/cli/exit-codes.ts";
import { compareFingerprints } from "./compare/fingerprints.ts";
import { modeOf, parseOptions } from "./options.ts";
import { runPrograms } from "./programs/command.ts";
import { runRaft } from "./raft/command.ts";
import { runPlans } from "./runs.ts";
import { search } from "./search/search.ts";
import { runStories } from "./stories/command.ts";

const signals = ["SIGINT", "SIGTERM", "SIGHUP"];
const options = parseOptions();
if (options.out !== undefined) prepareFolder(options.out);
// Real processes run the packed package, and a search of everything runs tests that import it.
if (options.real || options.workloads.length === 0)
  execFileSync(process.execPath, ["tools/build/main.ts", "--if-changed"], { stdio: [0, 2, 2] });
process.exitCode = await (options.for === undefined ? checkEachWorkload() : search(options, options.for, signals));

async function checkEachWorkload(): Promise<number> {
  const root = mkdtempSync(join(tmpdir(), "hearsay-check-"));
  process.on("exit", () => rmSync(root, { recursive: true, maxRetries: 3 }));
  for (const signal of signals) process.on(signal, () => process.exit(exitInterrupted));
  const checks = {
    simulated: runPlans,
    swarm: runPlans,
    raft: runRaft,
    real: runPlans,
    fingerprints: compareFingerprints,
    stories: runStories,
    programs: runPrograms,
  };
  let exitCode = exitFine;
  for (const workload of options.workloads) {
    if (options.workloads.length > 1) console.error(`==> ${workload}`);
    const mode = modeOf(options, workload);
    if (await checks[mode](options, mkdtempSync(join(root, "w")), workload)) continue;
    exitCode = exitFailed;
    if (mode === "fingerprints" && !options.keepGoing) break;
  }
  return exitCode;
}

/** Fails at the start, instead of at the first failure, which may take hours to find. */
function prepareFolder(out: string): void {
  try {
    mkdirSync(out, { recursive: true });
    accessSync(out, constants.W_OK);
  } catch (error) {
    console.error(`error: cannot save failures in ${out}: ${(error as Error).message}`);
    process.exit(exitUnwritable);
  }
}
