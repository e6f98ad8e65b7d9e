/** All experiments, by name. */
import { broadcastExperiment, livenessExperiment, reconcileExperiment } from "./claims.ts";
import { demersExperiment } from "./demers.ts";
import type { Experiment } from "./experiment.ts";
import { gossipsubExperiment } from "./gossipsub.ts";
import { hyparviewExperiment } from "./hyparview.ts";
import { lifeguardExperiment } from "./lifeguard.ts";
import { maelstromExperiment } from "./maelstrom.ts";
import { plumtreeExperiment } from "./plumtree.ts";

/** Experiments that reproduce published figures come first. */
export const experiments: readonly Experiment[] = [
  demersExperiment,
  hyparviewExperiment,
  plumtreeExperiment,
  lifeguardExperiment,
  gossipsubExperiment,
  maelstromExperiment,
  broadcastExperiment,
  livenessExperiment,
  reconcileExperiment,
];

/** The experiment with this name. Undefined if there is none. */
export function experimentNamed(name: string): Experiment | undefined {
  return experiments.find((one) => one.name === name);
}
