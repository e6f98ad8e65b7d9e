/**
 * The steps of the story. Each step is a simulated run. At some moment the reader does something to the network, and
 * the real protocol reacts. Random seeds and moments are chosen so that there is something to see.
 *
 * Texts mark a new word with stars, and explain it in the same place.
 */

import type { Scenario, Step as ScenarioStep } from "../../../src/sim/scenario/model.ts";
import {
  at,
  count,
  crash,
  cut,
  heal,
  partition,
  publish,
  type ScenarioParts,
  these,
  withDefaults,
} from "../../../src/sim/scenario/parts.ts";
import { ofScene, onTrees, scenes } from "../scenes.ts";
import type { Pace } from "./pace.ts";

/** The results of an act, for the text about it. */
export interface Outcome {
  /** The reader's choice: the number of a peer, or of an answer from 1. */
  readonly choice: number;
  readonly peers: number;
  /** Peers that have the latest message. */
  readonly reached: number;
  readonly copies: number;
  /** Copies that came to peers that already had the message. */
  readonly wasted: number;
  /** Peers that received the previous message through the chosen peer. */
  readonly behind: number;
  /** Share of the expected deliveries that have happened, in percent. */
  readonly percent: number;
  /** Share of the expected deliveries in the classic network, in percent. */
  readonly classicPercent: number;
  /** The peers of the classic network to which no links lead from most others. */
  readonly unreachable: readonly number[];
}

/** Where peers stand: in a ring, as the tree of the newest message, or as the tree of the last one that reached all. */
export type Layout = "ring" | "tree" | "last-tree";

/** Something that the reader does, and what is shown after it. */
export interface Act {
  /** Explains the picture, and asks the reader to do something. */
  readonly prompt: string;
  /** Buttons to choose from. Without them, the reader clicks a peer. */
  readonly answers?: readonly string[];
  /** The peer that `prompt` names. */
  readonly marked?: number;
  /** The two ends of the line that `prompt` names. */
  readonly line?: readonly [number, number];
  readonly isOnly?: boolean;
  /** The changes to the network that the choice makes. */
  faults(choice: number, atMs: number): readonly ScenarioStep[];
  /** The run is then shown up to this time. */
  readonly untilMs: number;
  readonly layout: Layout;
  readonly pace?: Partial<Pace>;
  /** Text that is shown meanwhile: what to look at. */
  readonly watch: string;
  /** Text that is shown afterwards: what has happened, and why. */
  explanation(outcome: Outcome): string;
}

/** The peer with the largest subtree in "A tree can break". It changes with the protocol's random draws. */
const hub = 3;

/** The classic peer in "The older way" whose only source of news is killed. It changes with the random draws too. */
const orphan = 20;

/** The peers on each side of the cable in "Cut in two". */
const buildings = [
  [1, 2, 3, 4, 5, 6, 7, 8],
  [9, 10, 11, 12, 13, 14, 15, 16],
] as const;

/** A paper. */
export interface Source {
  readonly name: string;
  readonly address: string;
}

/** Which numbers are shown above the network. */
export type Figures = "reached" | "copies" | "verdicts" | "sides" | "coverage";

/** One step of the story. */
export interface StoryStep {
  readonly title: string;
  readonly scenario: Scenario;
  /** The time in the run at which the step begins. */
  readonly fromMs: number;
  readonly layout: Layout;
  /** The peers of each of two buildings. They are drawn there, whatever the layout. */
  readonly buildings?: readonly [readonly number[], readonly number[]];
  readonly figures: Figures;
  readonly acts: readonly Act[];
  /** The file of this repository that does what the step shows. */
  readonly code: string;
  readonly papers: readonly Source[];
}

const bytes = 64;
const says = (peer: number, atMs: number) => at(atMs, publish(these(peer), 1, bytes));
const listOf = (peers: readonly number[]) => new Intl.ListFormat("en").format(peers.map(String));
const hyParView = { name: "HyParView, 2007", address: "https://doi.org/10.1109/DSN.2007.56" };
const plumtree = { name: "Plumtree, 2007", address: "https://doi.org/10.1109/SRDS.2007.27" };

/** A scenario in which peers publish only what the story makes them publish. */
function quiet(parts: ScenarioParts): Scenario {
  return withDefaults({
    name: "story",
    joinEveryMs: 20,
    workload: { everyMs: 0 },
    forMs: 60_000,
    ...onTrees,
    ...parts,
  });
}

/** The numbered steps but the last one, which is `ending.tsx`. */
export const steps: readonly StoryStep[] = [
  {
    title: "Telling everybody",
    scenario: quiet({ peers: 3 }),
    fromMs: 1_000,
    layout: "ring",
    figures: "reached",
    acts: [
      {
        prompt:
          "The numbered steps build Hearsay’s own protocol, which improves on the classic one. We start again, with three peers. " +
          "Click one: it has news for the two others.",
        marked: 1,
        faults: (peer, atMs) => [says(peer, atMs)],
        untilMs: 1_150,
        layout: "ring",
        watch: "In reality this takes a twentieth of a second. Here time runs slowly, so that you can see it.",
        explanation: ({ choice }) =>
          `Peer ${choice} told both others. But if it had to tell 999 others alone, it would send 999 copies, one after the other. If it ` +
          "broke down halfway, the rest would never hear.",
      },
    ],
    code: "src/protocol/core/publish/publisher.ts",
    papers: [{ name: "Epidemic algorithms, 1987", address: "https://doi.org/10.1145/41840.41841" }],
  },
  {
    title: "Neighbors pass it on",
    scenario: quiet({ peers: 20, randomSeed: 25 }),
    fromMs: 2_000,
    layout: "ring",
    figures: "copies",
    acts: [
      {
        prompt:
          "So, as in the classic system, each peer is connected to a few *neighbors* only, and tells them whatever is new to it. " +
          "Click a peer to start the gossip.",
        marked: 1,
        faults: (peer, atMs) => [says(peer, atMs)],
        untilMs: 2_150,
        layout: "ring",
        watch: "Orange copies are wasted: they come to peers that already have the news.",
        explanation: ({ reached, copies, wasted }) =>
          `All ${reached} know within a tenth of a second, and nobody had to tell more than a few others. ` +
          `But ${wasted} of the ${copies} copies were wasted: they came to peers that knew already.`,
      },
    ],
    code: "src/protocol/core/membership/views.ts",
    papers: [hyParView],
  },
  {
    title: "No more wasted copies",
    scenario: quiet({ peers: 20, randomSeed: 25, steps: [says(1, 2_000)] }),
    fromMs: 2_400,
    layout: "ring",
    figures: "copies",
    acts: [
      {
        prompt:
          "Whenever a peer got a second copy, it answered: “I already have the news. Next time, send me no copy.” Click a peer: it has the next " +
          "piece of news.",
        marked: 1,
        faults: (peer, atMs) => [says(peer, atMs)],
        untilMs: 2_700,
        layout: "tree",
        pace: { holdMs: 1_200 },
        watch: "The peers take new places around the sender, and the news uses only the remaining lines.",
        explanation: ({ copies, peers }) =>
          `${copies} copies for the ${peers - 1} other peers: none was wasted. The lines that are still in use branch out from the sender like a *tree*. ` +
          "Each peer hears the news from exactly one other.",
      },
    ],
    code: "src/protocol/core/plumtree/trees.ts",
    papers: [plumtree],
  },
  {
    title: "A tree can break",
    scenario: quiet({ peers: 20, randomSeed: 25, steps: [says(1, 2_000)] }),
    fromMs: 2_400,
    layout: "last-tree",
    figures: "reached",
    acts: [
      {
        prompt:
          `But a tree has a risk. The peers behind peer ${hub} get news only through peer ${hub}. Peer 1 is about to send news. Click peer ${hub} ` +
          "to kill it while the news is on its way.",
        marked: hub,
        isOnly: true,
        faults: (peer, atMs) => [says(1, atMs), at(atMs + 5, crash(these(peer)))],
        untilMs: 2_950,
        layout: "last-tree",
        watch: `Peer ${hub} is dead. How will the news reach the peers behind it?`,
        explanation: ({ behind, choice }) =>
          "Over the thin lines, neighbors send no news, but say which news they have. So peers behind peer " +
          `${choice} learned that they had missed some, and asked for it. All ${behind} of them got it after all, a moment later.`,
      },
    ],
    code: "src/protocol/core/plumtree/plumtree.ts",
    papers: [plumtree],
  },
  {
    title: "Who is dead?",
    scenario: quiet({ peers: 8, randomSeed: 1 }),
    fromMs: 2_000,
    layout: "ring",
    figures: "verdicts",
    acts: [
      {
        prompt:
          "Neighbors ask each other again and again: “Are you there?” When you cut the line between peers 1 and 4, neither hears the " +
          "other’s answer.",
        answers: ["Cut the line"],
        line: [1, 4],
        faults: (_choice, atMs) => [at(atMs, cut(these(1), these(4))), at(atMs, cut(these(4), these(1)))],
        untilMs: 4_600,
        layout: "ring",
        watch: "Peers 1 and 4 wait for an answer that does not come.",
        explanation: () =>
          "Peers 1 and 4 each told everybody that the other may be dead. Both heard of this from their other neighbors, and answered: " +
          "“I am alive.” So the doubt of one peer is not enough: perhaps only one line is broken.",
      },
      {
        prompt: "Now click peer 4, to kill it.",
        marked: 4,
        isOnly: true,
        faults: (peer, atMs) => [at(atMs, crash(these(peer)))],
        untilMs: 5_400,
        layout: "ring",
        watch: "Does any neighbor get an answer?",
        explanation: () =>
          "This time several neighbors asked peer 4 “Are you there?”, and none got an answer. Peer 4 also had time to say “I am alive”, and did " +
          "not. So all agree that it is dead.",
      },
    ],
    code: "src/protocol/core/failure/suspicion.ts",
    papers: [
      { name: "SWIM, 2002", address: "https://doi.org/10.1109/DSN.2002.1028914" },
      { name: "Lifeguard, 2017", address: "https://arxiv.org/abs/1707.00788" },
    ],
  },
  {
    title: "Cut in two",
    scenario: quiet({ peers: 16, randomSeed: 2, steps: [says(1, 1_500)] }),
    fromMs: 2_000,
    layout: "ring",
    buildings,
    figures: "sides",
    acts: [
      {
        prompt:
          "These peers are in two buildings, which only one cable connects. Cut it. Then a peer on each side will have news.",
        answers: ["Cut the cable"],
        faults: (_choice, atMs) => [
          at(atMs, partition(these(...buildings[1]))),
          says(2, atMs + 2_400),
          says(12, atMs + 2_400),
        ],
        untilMs: 10_000,
        layout: "ring",
        pace: { holdMs: 900 },
        watch: "Peer 2 and peer 12 both have news.",
        explanation: () =>
          "Each side goes on without the other, and knows only its own news. By now, each side believes that all peers of the other are dead.",
      },
      {
        prompt: "Now the cable is repaired. What will happen to the two pieces of news? Guess.",
        answers: ["Each side keeps its own", "Only one is kept", "Both reach everybody"],
        faults: (_choice, atMs) => [at(atMs, heal())],
        untilMs: 13_000,
        layout: "ring",
        pace: { slowness: 12, holdMs: 900 },
        watch: "Some peers of the two sides have found each other again.",
        explanation: ({ choice }) =>
          `${choice === 3 ? "Right: both" : "No: both"} reached everybody. When the two sides met again, they compared their news, ` +
          "and gave each other what was missing. Each peer keeps news for ten minutes: a longer cut can lose some.",
      },
    ],
    code: "src/protocol/core/anti-entropy/anti-entropy.ts",
    papers: [{ name: "Range-based set reconciliation, 2022", address: "https://arxiv.org/abs/2212.13567" }],
  },
  {
    title: "The older way",
    scenario: { ...ofScene(scenes.find(({ name }) => name === "beside-classic")!, 1), ...onTrees, steps: [] },
    fromMs: 1_900,
    layout: "ring",
    figures: "coverage",
    acts: [
      {
        prompt:
          "The first network runs Hearsay, and the second the classic system’s original program. There, a peer with four neighbors " +
          "refuses a fifth, but the refused peer does not notice. It sends news over that link, and gets none back: a *one-way link*, " +
          "drawn as an orange arrow.",
        answers: ["Let the news flow"],
        faults: () => [],
        untilMs: 11_900,
        layout: "ring",
        pace: { slowness: 3, pauseMaxMs: 60 },
        watch: "There is a new piece of news every second. Watch the peers with an orange ring.",
        explanation: ({ percent, classicPercent, unreachable }) =>
          `No peer has failed. Yet with the older program only ${classicPercent} % of all news arrived, and with Hearsay ${percent} %. ` +
          `The cause is the one-way links: between peers ${listOf(unreachable)} and the rest, every arrow points away from them.`,
      },
      {
        prompt: "Now kill the same five peers in both networks.",
        answers: ["Kill five peers"],
        faults: (_choice, atMs) => [at(atMs, crash(count(5)))],
        untilMs: 33_900,
        layout: "ring",
        pace: { slowness: 2, pauseMaxMs: 60 },
        watch: `Watch peer ${orphan} of the older program.`,
        explanation: ({ percent, classicPercent }) =>
          `The older program is now at ${classicPercent} %: peer ${orphan} has lost the only link that brought it news, and never looks for another. ` +
          `Hearsay’s links work both ways, and its peers replace lost neighbors, so it is still at ${percent} %.`,
      },
    ],
    code: "src/protocol/core/membership/overlay.ts",
    papers: [hyParView],
  },
];

/** The scenario after these choices, and the time up to which it is shown. */
export function runOf(
  step: StoryStep,
  choices: readonly number[],
): { readonly scenario: Scenario; readonly toMs: number } {
  let toMs = step.fromMs;
  const added: ScenarioStep[] = [];
  for (const [index, choice] of choices.entries()) {
    const act = step.acts[index]!;
    added.push(...act.faults(choice, toMs));
    toMs = act.untilMs;
  }
  return { scenario: withDefaults({ ...step.scenario, steps: [...step.scenario.steps, ...added] }), toMs };
}
