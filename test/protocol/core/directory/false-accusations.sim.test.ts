import { describe, expect } from "vitest";
import type { Evidence } from "../../../../src/protocol/core/model/record.ts";
import { worldRegions } from "../../../../src/sim/scenario/latency.ts";
import { ScenarioRun } from "../../../../src/sim/scenario/run.ts";
import {
  at,
  corrupt,
  count,
  type ScenarioParts,
  scenario,
  slow,
  type Who,
} from "../../../../src/sim/scenario/scenario.ts";
import type { TraceLine } from "../../../../src/sim/trace/trace-lines.ts";
import { seededRuns, statistically } from "../../../support/seeded.ts";

/**
 * All reported deaths and suspicions while the liars accuse every peer twice a second, in their own and in others'
 * names.
 *
 * @param evidence - the evidence in all accusations. Default: a refused connection
 */
function deathsAmong(
  peers: number,
  liars: Who,
  randomSeed: number,
  more: ScenarioParts = {},
  evidence?: Evidence,
): { readonly deaths: TraceLine[]; readonly suspicions: number } {
  const deaths: TraceLine[] = [];
  let suspicions = 0;
  const run = new ScenarioRun(
    scenario({
      randomSeed,
      peers,
      forMs: 60_000,
      calmMs: 0,
      workload: { everyMs: 0, bytes: 0, from: "random" },
      ...more,
      steps: [at(10_000, corrupt(liars, "false-accuser")), ...(more.steps ?? [])],
    }),
    {
      trace: (line) => {
        if (line.event === "dead") deaths.push(line);
        if (line.event === "suspect") suspicions++;
      },
      recheck: (message) => {
        if (evidence === undefined || message.type !== "news") return message;
        return { ...message, accusations: message.accusations.map((accusation) => ({ ...accusation, evidence })) };
      },
    },
  );
  run.toEnd();
  expect(run.report().violations).toEqual([]);
  const harmful = new Set(run.processes.filter(({ misdeed }) => misdeed !== undefined).map(({ number }) => number));
  expect(harmful.size).toBeGreaterThan(0);
  return { deaths: deaths.filter(({ peer }) => !harmful.has(peer)), suspicions };
}

describe("forged accusations", () => {
  seededRuns(
    "false accusations by one peer in many names are refuted, and nobody is declared dead",
    3,
    (randomSeed) => {
      const { deaths, suspicions } = deathsAmong(10, count(1), randomSeed);
      expect(suspicions).toBeGreaterThan(50);
      expect(deaths).toEqual([]);
    },
  );

  const worldwide: ScenarioParts = { network: { latency: worldRegions, lossRate: 0 } };
  seededRuns("false accusations kill nobody when refutations must cross an ocean", 3, (randomSeed) => {
    expect(deathsAmong(17, count(1), randomSeed, worldwide).deaths).toEqual([]);
  });

  const slowRelays: ScenarioParts = {
    steps: [at(20_000, slow(count(2), 10, 30_000))],
    config: { overlay: { activeViewMax: 3, passiveViewMax: 6 } },
  };
  seededRuns("false accusations kill nobody when refutations are forwarded slowly", 2, (randomSeed) => {
    expect(deathsAmong(16, count(1), randomSeed, slowRelays).deaths).toEqual([]);
  });

  seededRuns(
    "false accusations of silence kill nobody in four of five runs, although refutations are late or lost",
    4,
    (randomSeed) => {
      const lossy: ScenarioParts = {
        network: { latency: worldRegions, lossRate: 0.02 },
        config: { overlay: { activeViewMax: 3, passiveViewMax: 6 } },
      };
      // Some 15 deaths a run if accusations of silence stayed as credible after three peers have refuted them.
      const { deaths } = deathsAmong(16, count(1), randomSeed, lossy, "silent");
      statistically(() => expect(deaths).toEqual([]));
    },
    { share: 0.8 },
  );

  seededRuns("false accusations kill nobody when broken links keep some from reaching the accused", 2, (randomSeed) => {
    const fragile: ScenarioParts = {
      steps: [at(3_000, corrupt(count(1), "forger"))],
      network: { latency: { kind: "uniform", minMs: 8, maxMs: 39 }, lossRate: 0.05 },
      config: { overlay: { activeViewMax: 3, passiveViewMax: 6 } },
    };
    expect(deathsAmong(19, count(1), randomSeed, fragile).deaths).toEqual([]);
  });

  seededRuns("false accusations by a third of all peers kill nobody", 3, (randomSeed) => {
    const { deaths, suspicions } = deathsAmong(12, count(4), randomSeed);
    expect(suspicions).toBeGreaterThan(100);
    expect(deaths).toEqual([]);
  });
});
