/** Measures what applications do: a process for each peer, encrypted links, and single messages at random moments. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { missingProgram } from "./broadcast/systems.js";
import { type LoadName, rolesOf, type Variation } from "./everyday/loads.js";
import { type EverydayRow, rowsOf } from "./everyday/rows.js";
import { baselineSetup, type EverydaySystem, prepare, type Setup } from "./everyday/systems.js";
import { type Measured, runTurn, type Turn } from "./everyday/turn.js";

/** Options of the benchmark. */
export interface EverydayOptions extends Variation, Omit<Turn, "setup" | "roles" | "round" | "signal"> {
  readonly loads: readonly LoadName[];
  readonly systems: readonly EverydaySystem[];
  readonly peers: readonly number[];
  readonly rounds: number;
  /** The folder of a build that runs as `release`, whether or not `systems` has that. */
  readonly baseline?: string | undefined;
}

/** Leaves out a broker whose server is not installed, and says so. */
export async function benchEveryday(options: EverydayOptions): Promise<EverydayRow[]> {
  if (process.platform !== "linux") throw new Error("this benchmark needs Linux: it reads the costs from /proc");
  const folder = mkdtempSync(join(tmpdir(), "hearsay-bench-"));
  // A broker would outlive a process that a signal ends at once.
  const stop = new AbortController();
  const interrupt = (signal: string) => stop.abort(new Error(`stopped by ${signal}`));
  process.once("SIGINT", interrupt).once("SIGTERM", interrupt);
  try {
    const setups: [EverydaySystem, Setup][] = [];
    for (const name of options.systems) {
      if (name === "release" && options.baseline !== undefined) continue;
      const missing = name === "nats" || name === "redis" ? missingProgram(name) : undefined;
      if (missing === undefined) setups.push([name, await prepare(name, folder, options.progress)]);
      else options.progress(`${name} is left out: ${missing} is not in PATH (Debian: apt install ${missing})`);
    }
    if (options.baseline !== undefined) setups.push(["release", baselineSetup(options.baseline)]);
    const rows: EverydayRow[] = [];
    for (const peers of options.peers) {
      for (const load of options.loads) rows.push(...(await compare(load, peers, setups, options, stop.signal)));
    }
    return rows;
  } finally {
    process.off("SIGINT", interrupt).off("SIGTERM", interrupt);
    rmSync(folder, { recursive: true });
  }
}

async function compare(
  load: LoadName,
  peers: number,
  setups: readonly [EverydaySystem, Setup][],
  options: EverydayOptions,
  signal: AbortSignal,
): Promise<EverydayRow[]> {
  const roles = rolesOf(load, peers, options);
  const turns = new Map(setups.map(([name]) => [name, [] as Measured[]]));
  for (let round = 0; round < options.rounds; round++) {
    for (const place of setups.keys()) {
      // Each round begins with another system.
      const [name, setup] = setups[(place + round) % setups.length]!;
      options.progress(`${load}, ${peers} processes, round ${round + 1} of ${options.rounds}: ${name}`);
      const profileDir = options.profileDir && join(options.profileDir, `${load}-${peers}-${name}-${round + 1}`);
      turns.get(name)!.push(await runTurn({ ...options, setup, roles, round, profileDir, signal }));
    }
  }
  return rowsOf(load, peers, turns);
}
