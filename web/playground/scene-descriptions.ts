/** The texts of the scenes. They are apart from `scenes.ts`, because the tutorial loads that file and shows none of them. */

import type { Scenario } from "../../src/sim/scenario/model.ts";
import { besideClassic } from "./beside-classic.ts";
import { ofScene, sceneOf } from "./scenes.ts";
import { sliders } from "./sliders.ts";

/** The text of a scene. */
interface SceneDescription {
  /** What is done to the network. It holds for any settings, and takes from the scenario what a slider can change. */
  plan(scenario: Scenario): string;
  /** What comes of it with the scene's own settings. */
  readonly result: string;
}

/** The text of each scene, by the scene's name. */
export const sceneDescriptions: Readonly<Record<string, SceneDescription>> = {
  "flood-tree": {
    plan: () =>
      "At first each peer passes a message on to all its neighbors. This is a flood. A peer that gets a second copy " +
      "asks the sender to stop. The links that are still in use form a tree: the thick lines.",
    result: "Watch the number of copies fall.",
  },
  straight: {
    plan: (scenario) =>
      "In a small network, a publisher sends its message itself to every peer that it has a link to: one hop, and one " +
      `copy for each. The thin lines join neighbors, which repair what gets lost. This network begins with ${peersOf(scenario)}. ` +
      "At 15 s forty more start, and at 35 s forty leave.",
    result: "Messages take a tree to the new peers, while publishers build links. In the end, direct fan-out resumes.",
  },
  "join-storm": {
    plan: (scenario) =>
      `${peersOf(scenario)} start within ${seconds(scenario.peers * scenario.joinEveryMs)}. Each knows only the addresses of the ` +
      "seeds: programs that keep a list of all peers. The seeds tell it of some other peers, and it connects to a few " +
      "of them: its neighbors.",
    result: "Watch how soon messages reach everybody.",
  },
  partition: {
    plan: () => "At 8 s the network is cut into two halves, and at 20 s the connection is repaired.",
    result:
      "Meanwhile, messages reach only the half that they come from, and each half soon declares the other dead. " +
      "Afterwards the halves find each other again, and each gets the messages that it missed.",
  },
  "mass-crash": {
    plan: () =>
      "At 8 s half of the peers are killed at the same moment. Each peer knows some spare addresses, and looks for " +
      "new neighbors there.",
    result: "The survivors notice the loss within a second. Watch whether new messages reach them all.",
  },
  "slow-peer": {
    plan: () =>
      "At 8 s and at 13 s, three peers stop for two seconds. At 20 s three peers become slow for ten seconds.",
    result:
      "Others suspect some of the stopped peers to be dead. When these go on, they hear of it, and answer that they " +
      "are alive. All answers of the slow peers come too late, so the others declare them dead, but correct this afterwards.",
  },
  [besideClassic]: {
    plan: (scenario) =>
      `The same happens to two networks of ${peersOf(scenario)}. One runs Hearsay, the other a model of the classic ` +
      "programs that Hearsay replaces. At 12 s five peers are killed in both networks. At 35 s both are cut in two, " +
      "for ten seconds.",
    result:
      "Some classic links work in one direction only, so some peers miss messages from the start. A classic peer " +
      "that loses all its neighbors is cut off forever, and it takes 26 s or more until a death is noticed.",
  },
};

/** What happens in a scenario. A scene's result is left out once a slider has moved, because it may no longer come. */
export function describeScenario(scenario: Scenario): string {
  const scene = sceneOf(scenario);
  if (scene === undefined) {
    const { length } = scenario.steps;
    return `${peersOf(scenario)} for ${seconds(scenario.forMs)}, with ${length} change${length === 1 ? "" : "s"} to the network.`;
  }
  const { plan, result } = sceneDescriptions[scene.name]!;
  const original = ofScene(scene, scenario.randomSeed);
  const isOriginal = sliders.every(({ get }) => get(scenario) === get(original));
  return `${plan(scenario)} ${isOriginal ? result : "Watch what comes of it with your settings."}`;
}

function peersOf({ peers }: Scenario): string {
  return `${peers.toLocaleString("en")} peer${peers === 1 ? "" : "s"}`;
}

function seconds(ms: number): string {
  return `${ms / 1_000} s`;
}
