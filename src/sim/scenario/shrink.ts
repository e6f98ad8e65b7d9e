/** Reduces a scenario that violates a guarantee, while preserving the violation. */

import { checkNames } from "../../peer/api/options/option-names.ts";
import { droppingItems, reduce, tryingVariants } from "./delta-debugging.ts";
import type { Scenario } from "./scenario.ts";

/** Options of the search. */
export interface ShrinkOptions {
  /** Maximum number of runs. */
  readonly runsMax: number;
  /** Called for each smaller scenario that still fails, with the number of runs so far. */
  readonly progress?: (smaller: Scenario, runs: number) => void;
}

/** Shortest time between the last step and the end of faults. */
const tailMs = 1_000;

/**
 * Returns the smallest scenario found. `fails` runs a scenario, and returns whether it still violates the guarantee. It
 * may be async.
 *
 * @throws what `fails` throws, as a rejection
 */
export async function shrinkScenario(
  first: Scenario,
  fails: (scenario: Scenario) => boolean | Promise<boolean>,
  options: ShrinkOptions,
): Promise<Scenario> {
  checkNames(options, { runsMax: true, progress: true });
  const { runsMax, progress } = options;
  const passes = [
    tryingVariants((one: Scenario) => simplifications.map((simpler) => simpler(one))),
    droppingItems(
      (one: Scenario) => one.steps,
      (one, steps) => ({ ...one, steps }),
    ),
  ];
  return reduce(first, { fails, passes, runsMax, progress });
}

/**
 * Each function simplifies one aspect of a scenario, or returns undefined if that aspect can't be simplified further.
 */
const simplifications: readonly ((scenario: Scenario) => Scenario | undefined)[] = [
  (one) => (one.peers > 2 ? { ...one, peers: 2 } : undefined),
  (one) => (one.peers > 3 ? { ...one, peers: Math.ceil(one.peers / 2) } : undefined),
  (one) => (one.peers > 2 ? { ...one, peers: one.peers - 1 } : undefined),
  (one) => (one.seeds > 1 ? { ...one, seeds: 1 } : undefined),
  (one) => (one.workload.everyMs > 0 ? { ...one, workload: { ...one.workload, everyMs: 0 } } : undefined),
  (one) => (one.workload.shareEveryMs ? { ...one, workload: { ...one.workload, shareEveryMs: 0 } } : undefined),
  (one) =>
    one.workload.unretainedEveryMs ? { ...one, workload: { ...one.workload, unretainedEveryMs: 0 } } : undefined,
  (one) => (one.workload.bytes > 0 ? { ...one, workload: { ...one.workload, bytes: 0 } } : undefined),
  (one) => (one.network.undialableShare ? { ...one, network: { ...one.network, undialableShare: 0 } } : undefined),
  (one) => (one.network.lossRate > 0 ? { ...one, network: { ...one.network, lossRate: 0 } } : undefined),
  (one) => {
    if (one.network.latency.kind === "constant") return undefined;
    return { ...one, network: { ...one.network, latency: { kind: "constant", ms: 20 } } };
  },
  (one) => {
    const { processors, ...rest } = one;
    return processors && { ...rest, steps: one.steps.filter((step) => step.do !== "overload") };
  },
  (one) => (one.processors?.costs ? { ...one, processors: { cores: one.processors.cores } } : undefined),
  (one) => (Object.keys(one.config).length > 0 ? { ...one, config: {} } : undefined),
  (one) => (one.joinEveryMs !== 50 ? { ...one, joinEveryMs: 50 } : undefined),
  (one) => {
    const lastMs = (one.steps.at(-1)?.atMs ?? 0) + tailMs;
    return lastMs < one.forMs ? { ...one, forMs: lastMs } : undefined;
  },
];
