/** A subject is a part of the API: the steps from which programs are formed, and what to observe of them. */

import type { openShards } from "../../../src/durable/shards/index.ts";
import { type ExtensionHooks, extensionKey } from "../../../src/peer/api/extension.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import type { TestNetwork, TestNetworkOptions } from "../../../src/sim/test-network.ts";
import type { StoryLibrary } from "../stories/app.ts";
import type { Facts } from "./facts.ts";

/** What a program takes from a build. */
export type Library = Pick<StoryLibrary, "createTestNetwork" | "openQueue"> & {
  readonly openShards: typeof openShards;
};

/** Where a program runs. Virtual time passes by itself while the program awaits something. */
export interface Scene {
  readonly library: Library;
  /** Its first peer runs the timers of {@link sleep}, so a program must not freeze or end that one. */
  readonly network: TestNetwork;
  /** Tells apart the programs that share the network. */
  readonly name: string;
  sleep(forMs: number): Promise<void>;
}

/** One line of a program. */
export interface Step<World> {
  /** Whether the step makes sense after these. Default: always. */
  mayFollow?(earlier: readonly string[]): boolean;
  /**
   * The next step follows in the same event-loop turn, unless this one returns a promise.
   *
   * @param label - the step's name and position, such as `send #3`, for use in facts
   */
  run(world: World, label: string): unknown;
}

/** Each sequence of a subject's steps runs in each of its setups. */
export interface Subject<World = unknown, Setup extends object = object> {
  readonly network: TestNetworkOptions;
  readonly setups: Readonly<Record<string, Setup>>;
  readonly steps: Readonly<Record<string, Step<World>>>;
  /** The length of the longest programs. */
  readonly stepsMax: number;
  /** About how many programs `--sample` runs. */
  readonly sampleSize: number;
  /** How many programs share a network, which is much faster than a network for each. Default: 1. */
  readonly programsPerNetwork?: number;
  /** Whether a sequence is worth running as it is. Longer ones are formed from it in any case. Default: it is. */
  isComplete?(steps: readonly string[]): boolean;
  begin(scene: Scene, setup: Setup): World | Promise<World>;
  /** Lets the network come to rest after the last step, and says what has happened. */
  observe(world: World): Promise<Facts>;
}

/** The timers and the logger of a peer, of any build. */
export function hooksOf(peer: Peer): ExtensionHooks {
  return (peer as Peer & { [extensionKey]: ExtensionHooks })[extensionKey];
}

/** How many of these steps have one of the names. */
export function countOf(steps: readonly string[], ...names: string[]): number {
  return steps.filter((step) => names.includes(step)).length;
}
