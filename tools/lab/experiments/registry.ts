/** All experiments, by name. */
import { broadcastExperiment, livenessExperiment, reconcileExperiment } from "./claims.js";
import { demersExperiment } from "./demers.js";
import type { Experiment } from "./experiment.js";
import { gossipsubExperiment } from "./gossipsub.js";
import { hyparviewExperiment } from "./hyparview.js";
import { lifeguardExperiment } from "./lifeguard.js";
import { maelstromExperiment } from "./maelstrom.js";
import { plumtreeExperiment } from "./plumtree.js";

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
