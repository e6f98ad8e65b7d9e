/**
 * Measures the CPU time of `import "hearsay"` and `createPeer()` without options, compared with the last release.
 *
 * Each turn is a new process. It counts the user and system time of all its threads from just before the import, so the
 * start of Node.js is left out. It then links a second peer to the first, because a start can put off work until the
 * first connection. That row has no goal: a release that does not encrypt by default makes no TLS handshake.
 */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { toAscii } from "../tools/build/ascii-only.ts";
import { buildRelease, hasRelease, lastRelease } from "../tools/build/release.ts";
import { orderOf } from "./harness/rounds.ts";
import { BenchError, inWorkspace, workerEnvironment } from "./harness/workspace.ts";
import { type Goal, type QueueRow, row } from "./queue/rows.ts";
import { median } from "./statistics.ts";
import { ownBuild } from "./systems/setup.ts";

/** Options of the benchmark. */
export interface StartOptions {
  readonly rounds: number;
  /** A built checkout or package that takes the place of the last release. */
  readonly baseline?: string;
}

/** What one process has measured. */
type Turn = Readonly<Record<"startedMs" | "linkedMs", number>>;

const budget: Goal = ["timesBaseline", "≤", 1.1];
const program = fileURLToPath(new URL("start/peers.mjs", import.meta.url));

/** Runs both builds in turns. @throws BenchError if Git's history lacks the last release */
export function benchStart({ rounds, baseline }: StartOptions): Promise<QueueRow[]> {
  return inWorkspace(async (folder) => {
    const modules = {
      hearsay: join(ownBuild, "lib/index.js"),
      baseline: baseline === undefined ? await packagedRelease(folder) : resolve(baseline, "lib/index.js"),
    };
    const turns = { hearsay: [] as Turn[], baseline: [] as Turn[] };
    for (let round = 0; round < rounds; round++) {
      for (const system of orderOf(["hearsay", "baseline"] as const, round)) turns[system].push(run(modules[system]));
    }
    const medians = (figure: keyof Turn) => ({
      hearsay: median(turns.hearsay.map((turn) => turn[figure])),
      baseline: median(turns.baseline.map((turn) => turn[figure])),
    });
    return [
      row("import, and start a peer without options, ms of CPU", medians("startedMs"), budget),
      row("the same, and link a second peer to it, ms of CPU", medians("linkedMs")),
    ];
  });
}

/** Builds the last release in ASCII, like its package. Otherwise it would load more slowly, and loosen the budget. */
async function packagedRelease(folder: string): Promise<string> {
  if (!hasRelease(lastRelease)) throw new BenchError("this clone lacks the last release: pass --baseline");
  const index = await buildRelease(lastRelease, folder);
  for (const name of readdirSync(dirname(index))) {
    const path = join(dirname(index), name);
    writeFileSync(path, toAscii(name, readFileSync(path, "utf8")));
  }
  return index;
}

function run(module: string): Turn {
  const options = { env: workerEnvironment(), encoding: "utf8", timeout: 60_000 } as const;
  return JSON.parse(execFileSync(process.execPath, [program, pathToFileURL(module).href], options));
}
