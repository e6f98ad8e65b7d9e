/** The scenarios of the playground. */

import type { Scenario } from "../../src/sim/scenario/model.ts";
import {
  at,
  count,
  crash,
  freeze,
  heal,
  join,
  leave,
  partition,
  type ScenarioParts,
  share,
  slow,
  withDefaults,
} from "../../src/sim/scenario/parts.ts";
import { besideClassic } from "./beside-classic.ts";

/** A scenario with a title. `scene-descriptions.ts` has its text. */
export interface Scene {
  /** Also the name of its scenario. */
  readonly name: string;
  readonly title: string;
  readonly parts: ScenarioParts;
}

/** Makes a small network use trees, like a large one. */
export const onTrees = { config: { broadcast: { straightPeersMax: 0 } } };

const calm = { calmMs: 20_000 };

/** All scenes. The first is the best introduction. */
export const scenes: readonly Scene[] = [
  {
    name: "flood-tree",
    title: "Flood, then tree",
    parts: {
      peers: 60,
      joinEveryMs: 20,
      // Slow enough for the eye to follow a message.
      network: { latency: { kind: "uniform", minMs: 38, maxMs: 113 } },
      workload: { everyMs: 3_000, from: "one" },
      forMs: 60_000,
      ...calm,
      ...onTrees,
    },
  },
  {
    name: "straight",
    title: "Direct fan-out",
    parts: {
      peers: 12,
      workload: { everyMs: 2_000 },
      steps: [at(15_000, join(40)), at(35_000, leave(count(40)))],
      forMs: 50_000,
      ...calm,
    },
  },
  {
    name: "join-storm",
    title: "All peers start at once",
    parts: { peers: 200, joinEveryMs: 5, workload: { everyMs: 2_000 }, forMs: 40_000, ...calm },
  },
  {
    name: "partition",
    title: "Cut in two, then repaired",
    parts: {
      peers: 40,
      steps: [at(8_000, partition(share(0.5))), at(20_000, heal())],
      forMs: 60_000,
      ...calm,
    },
  },
  {
    name: "mass-crash",
    title: "Half of the peers die",
    parts: { peers: 120, joinEveryMs: 10, steps: [at(8_000, crash(share(0.5)))], forMs: 40_000, ...calm },
  },
  {
    name: "slow-peer",
    title: "Slow, but not dead",
    parts: {
      peers: 30,
      steps: [
        at(8_000, freeze(count(3), 2_000)),
        at(13_000, freeze(count(3), 2_000)),
        at(20_000, slow(count(3), 300, 10_000)),
      ],
      forMs: 50_000,
      ...calm,
    },
  },
  {
    name: besideClassic,
    title: "Compared with the classic network",
    parts: {
      peers: 20,
      joinEveryMs: 50,
      workload: { everyMs: 1_000 },
      steps: [at(12_000, crash(count(5))), at(35_000, partition(share(0.5))), at(45_000, heal())],
      forMs: 60_000,
      ...calm,
    },
  },
];

/**
 * The scene of a scenario, whose settings the user may have changed, and to which they may have added steps. A scenario
 * from a URL can have a scene's name and another course. It has no scene, because the scene's text would be untrue.
 */
export function sceneOf(scenario: Scenario): Scene | undefined {
  const scene = scenes.find(({ name }) => name === scenario.name);
  if (scene === undefined) return undefined;
  const courseOf = ({ forMs, workload }: Scenario) => JSON.stringify([forMs, workload]);
  const planned = ofScene(scene, scenario.randomSeed);
  const steps = new Set(scenario.steps.map((step) => JSON.stringify(step)));
  const hasSteps = planned.steps.every((step) => steps.has(JSON.stringify(step)));
  return hasSteps && courseOf(scenario) === courseOf(planned) ? scene : undefined;
}

/** The scenario of a scene, to be run with this random seed. The worker checks it. */
export function ofScene(scene: Scene, randomSeed: number): Scenario {
  return withDefaults({ ...scene.parts, name: scene.name, randomSeed });
}
