/** The scenarios of the playground. */

import type { Scenario } from "../../src/sim/scenario/model.js";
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
} from "../../src/sim/scenario/parts.js";
import { besideClassic } from "./beside-classic.js";

/** A scenario with a title and a description. */
export interface Scene {
  /** Also the name of its scenario. */
  readonly name: string;
  readonly title: string;
  /** What happens, and what to look at. */
  readonly story: string;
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
    story:
      "At first each peer passes a message on to all its neighbors, so most peers get it several times. This is a flood. " +
      "A peer that gets a second copy asks the sender to stop. The links that are still in use form a tree: the thick " +
      "lines. Watch the number of copies fall.",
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
    story:
      "A publisher sends its message itself to every peer that it has a link to: one hop, and one copy for each. The " +
      "thin lines join neighbors, which repair what gets lost. At 15 s forty more peers start. Messages take a tree " +
      "to them, while publishers build links. At 35 s forty peers leave, and direct fan-out resumes.",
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
    title: "200 peers start at once",
    story:
      "200 peers start within a second. Each knows only the addresses of the seeds: programs that keep a list of all " +
      "peers. The seeds tell it of some other peers, and it connects to a few of them: its neighbors. Watch how soon " +
      "messages reach everybody.",
    parts: { peers: 200, joinEveryMs: 5, workload: { everyMs: 2_000 }, forMs: 40_000, ...calm },
  },
  {
    name: "partition",
    title: "Cut in two, then repaired",
    story:
      "At 8 s the network is cut into two halves. Messages reach only the half that they come from, and each half soon " +
      "declares the other dead. At 20 s the connection is repaired. The halves find each other again, and each gets the " +
      "messages that it missed.",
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
    story:
      "At 8 s half of the peers are killed at the same moment. The others notice it within a second. Each peer knows some " +
      "spare addresses, and finds new neighbors there. Watch whether new messages reach all survivors.",
    parts: { peers: 120, joinEveryMs: 10, steps: [at(8_000, crash(share(0.5)))], forMs: 40_000, ...calm },
  },
  {
    name: "slow-peer",
    title: "Slow, but not dead",
    story:
      "At 8 s and at 13 s, three peers stop for two seconds. Others suspect some of them to be dead. When these go on, they " +
      "hear of it, and answer that they are alive. At 20 s three peers become so slow that for ten seconds all their " +
      "answers come too late. The others declare them dead, but correct this afterwards.",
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
    story:
      "The same happens to two networks of twenty peers. One runs Hearsay, the other a model of the classic programs " +
      "that Hearsay replaces. There, some links work in one direction only, so some peers miss messages from the " +
      "start. At 12 s five peers are killed in both networks. A classic peer that loses all its neighbors is cut off " +
      "forever, and it takes 26 s or more until a death is noticed. At 35 s both networks are cut in two, for ten seconds.",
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

/** The scene of a scenario. Undefined for a scenario that is not in {@link scenes}, such as one from a URL. */
export function sceneOf({ name }: Pick<Scenario, "name">): Scene | undefined {
  return scenes.find((scene) => scene.name === name);
}

/** The scenario of a scene, to be run with this random seed. The worker checks it. */
export function ofScene(scene: Scene, randomSeed: number): Scenario {
  return withDefaults({ ...scene.parts, name: scene.name, randomSeed });
}
