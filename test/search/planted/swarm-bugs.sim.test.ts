/** The swarm must find planted bugs: a check that could not fail would prove nothing. */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { swarmScenario } from "../../../src/sim/index.ts";
import { bundle } from "../../../tools/checker/bundle.ts";
import type { Edit } from "../../../tools/checker/edits.ts";
import { Simulator } from "../../../tools/checker/simulator.ts";
import { swarmBugs } from "../../../tools/checker/swarm-bugs.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";

const timeout = 900_000;

/** Returns the first run that violates the guarantee, if any does. */
async function search(edits: readonly Edit[], guarantee: string, firstSeed: number, runs: number) {
  const script = join(tempFolder(), "thread.mjs");
  await bundle("tools/checker/swarm-thread.ts", script, edits);
  // A starved thread must not count as a violation, so the test times out before the watchdog fires.
  const simulator = closedAtEnd(new Simulator(script, 2 * timeout));
  for (let randomSeed = firstSeed; randomSeed < firstSeed + runs; randomSeed++) {
    // The seeds in `foundBy` are those of scenarios without simulated CPU time.
    const [first] = (await simulator.run(swarmScenario(randomSeed, { without: ["overload"] }))).violations;
    if (first !== undefined && (guarantee === "any" || first.promise === guarantee)) return { randomSeed, ...first };
  }
  return undefined;
}

describe("the swarm finds", () => {
  for (const bug of swarmBugs) {
    test(`that ${bug.name}`, { timeout }, async () => {
      expect(await search([bug], bug.violates, bug.foundBy, 100)).toBeDefined();
    });
  }
});

test("without a planted bug, the swarm finds no violation", { timeout }, async () => {
  expect(await search([], "any", 1, 12)).toBeUndefined();
});
