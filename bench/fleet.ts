/**
 * Measures a fleet: many processes with a secret start together, and immediately run a typical service load.
 *
 * A fleet fills the machine and its startup is measured, so each round starts the systems anew, in alternating order.
 * Its ratios are therefore noisy: use many rounds, and also compare the counts of dials, checks and repairs. The broker
 * is core NATS, which neither acknowledges nor retains the broadcasts. The bare TLS mesh serves to compare hosts.
 */

import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { defaultRates, type Rates } from "./fleet/load.ts";
import type { Figures } from "./fleet/measured.ts";
import { type FleetRow, rowsOf } from "./fleet/rows.ts";
import { canPlay, type ScenarioName, type Script } from "./fleet/scenarios.ts";
import { type FleetSystem, hearsaySetup } from "./fleet/systems.ts";
import { runTurn } from "./fleet/turn.ts";
import { warmMemory } from "./fleet/warm-memory.ts";
import { orderOf } from "./harness/rounds.ts";
import { BenchError, inWorkspace } from "./harness/workspace.ts";
import { catalog, select } from "./systems/catalog.ts";
import { availableOf } from "./systems/install.ts";
import { prepare, type Setup } from "./systems/setup.ts";

/** Options of the benchmark. */
export interface FleetOptions {
  readonly scenarios: readonly ScenarioName[];
  readonly systems: readonly FleetSystem[];
  readonly peers: readonly number[];
  readonly rounds: number;
  readonly rates: Rates;
  /** The CPU time that an answer takes. */
  readonly handlerMs: number;
  readonly contacts: number;
  readonly script: Script;
  /** The random seed of the first round. Later rounds count up from it. */
  readonly randomSeed: number;
  /** The folder of the build that runs as `hearsay`. */
  readonly build: string;
  /** The folder of another build to compare with. */
  readonly baseline?: string | undefined;
  /** Further options of `createPeer`, for both builds. */
  readonly peerOptions?: object | undefined;
  /** The workers' Node.js binary. */
  readonly node: string;
  readonly timeline?: boolean | undefined;
  readonly profileDir: string | undefined;
  readonly progress: (line: string) => void;
}

/** Leaves out NATS if its server is not installed, and says so. */
export async function benchFleet(options: FleetOptions): Promise<FleetRow[]> {
  check(options);
  return inWorkspace(async (folder, signal) => {
    const setups = await setupsOf(options, folder);
    const rows: FleetRow[] = [];
    for (const peers of options.peers) {
      for (const scenario of options.scenarios) {
        const players = [...setups].filter(([system]) => canPlay(system, scenario));
        if (players.length === 0) options.progress(`${scenario} is left out: none of the systems can play it`);
        rows.push(...(await compare(scenario, peers, players, options, signal)));
      }
    }
    return rows;
  });
}

function check({ scenarios, peers, script, rates }: FleetOptions): void {
  const refuse = (why: string): never => {
    throw new BenchError(why);
  };
  if (Object.values(rates).every((perS) => perS === 0)) refuse("there is no load: all chosen kinds have the rate 0");
  if (!scenarios.some((scenario) => scenario.includes("rollout"))) return;
  const fewest = Math.min(...peers);
  if (fewest < 8) refuse(`a rollout needs 8 processes or more, so that a responder is left; --peers has ${fewest}`);
  if (script.batch > fewest / 2) refuse(`--batch ${script.batch} is more than half of ${fewest} processes`);
}

async function setupsOf(options: FleetOptions, folder: string): Promise<Map<FleetSystem, Setup>> {
  const { systems, build, baseline, peerOptions, progress } = options;
  const setups = new Map<FleetSystem, Setup>();
  if (systems.includes("hearsay")) setups.set("hearsay", hearsaySetup(build, peerOptions));
  if (baseline !== undefined) setups.set("baseline", hearsaySetup(baseline, peerOptions));
  const others = select(catalog, (name) => name !== "hearsay" && systems.includes(name as FleetSystem));
  for (const [name, system] of Object.entries(availableOf(others, true, progress))) {
    setups.set(name as FleetSystem, await prepare(system, folder, progress));
  }
  return setups;
}

async function compare(
  scenario: ScenarioName,
  peers: number,
  setups: readonly [FleetSystem, Setup][],
  options: FleetOptions,
  signal: AbortSignal,
): Promise<FleetRow[]> {
  const { rounds, rates, handlerMs, contacts, script, progress } = options;
  const onTimeline = options.timeline ? (table: string) => progress(`timeline\n${table}`) : undefined;
  const turns = new Map(setups.map(([system]) => [system, [] as Figures[]]));
  for (let round = 0; round < rounds; round++) {
    for (const [system, setup] of orderOf(setups, round)) {
      progress(`${scenario}, ${peers} processes, round ${round + 1} of ${rounds}: ${system}`);
      const profileDir = options.profileDir && join(options.profileDir, `${scenario}-${peers}-${system}-${round + 1}`);
      const randomSeed = options.randomSeed + round;
      const plan = { setup, peers, contacts, rates, handlerMs, randomSeed, profileDir, node: options.node, signal };
      await warmMemory(peers);
      const { figures, failures, gaveUp } = await runTurn({ ...plan, scenario, script, onTimeline });
      if (gaveUp !== undefined) progress(`given up: ${gaveUp}`);
      for (const [cause, count] of Object.entries(failures)) progress(`failed: ${count} × ${cause}`);
      turns.get(system)!.push(figures);
    }
  }
  return rowsOf({ scenario, peers, isDefaultLoad: handlerMs === 0 && isDeepStrictEqual(rates, defaultRates) }, turns);
}
