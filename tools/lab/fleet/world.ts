/** The peers of a fleet on a virtual network with simulated CPUs, and the counts of their work. */

import { type PeerTuning, peerConfig } from "../../../src/protocol/core/config.ts";
import { type Address, joinAddress } from "../../../src/protocol/core/model/address.ts";
import { parsePeerId } from "../../../src/protocol/core/model/identity.ts";
import { type Random, seededRandom } from "../../../src/protocol/core/random.ts";
import { virtualClassicSide } from "../../../src/sim/classic-side.ts";
import { messageBytes } from "../../../src/sim/message-bytes.ts";
import { VirtualNetwork } from "../../../src/sim/network.ts";
import type { LatencyRange } from "../../../src/sim/paths.ts";
import type { ProcessorModel } from "../../../src/sim/processors/model.ts";
import { type AnyMessage, VirtualPeer } from "../../../src/sim/virtual-peer.ts";
import { isLoadTopic } from "./load.ts";

/** The peers and their machines. */
export interface WorldOptions {
  readonly peers: number;
  readonly processors: ProcessorModel;
  readonly randomSeed: number;
  readonly latencyMs: LatencyRange;
  readonly config: PeerTuning;
}

/** Sums over all peers, since their start. */
export interface Counts {
  readonly busyMs: number;
  readonly upkeepMs: number;
  readonly dials: number;
  readonly handshakes: number;
  readonly signatures: number;
  readonly upkeepFrames: number;
  readonly suspicions: number;
  readonly deaths: number;
  /** By type. */
  readonly frames: Readonly<Record<string, number>>;
}

/** The counts before the start. */
export const noCounts: Counts = {
  busyMs: 0,
  upkeepMs: 0,
  dials: 0,
  handshakes: 0,
  signatures: 0,
  upkeepFrames: 0,
  suspicions: 0,
  deaths: 0,
  frames: {},
};

/** All peers join through the same contacts: this many of the first peers. */
const contactCount = 3;
/**
 * Above this many peers per core, a real peer starts so slowly that it detects an overload. A virtual one starts
 * instantly.
 */
const slowSetupPeersPerCore = 20;
/** The applications count as idle after this many microtask rounds without a call to a peer. */
const quietTurns = 32;

/** Starts all peers at the same moment. */
export class FleetWorld {
  readonly network: VirtualNetwork<AnyMessage>;
  readonly members: VirtualPeer[] = [];
  readonly random: Random;
  readonly #frames = new Map<string, number>();
  #upkeepFrames = 0;
  #suspicions = 0;
  #deaths = 0;
  #isActive = false;

  constructor({ peers, processors, randomSeed, latencyMs, config }: WorldOptions) {
    this.random = seededRandom(randomSeed);
    this.network = new VirtualNetwork<AnyMessage>({
      randomSeed,
      latencyMs,
      processors,
      measure: messageBytes,
      isPayload,
      departed: ({ message }) => this.#count(message),
    });
    const addresses = Array.from({ length: peers }, (_, index) => addressOf(index + 1));
    const whole = peerConfig(config);
    for (const address of addresses) {
      const words = Array.from({ length: 8 }, () => this.random.below(0x1_0000).toString(16).padStart(4, "0"));
      const member = new VirtualPeer(this.network, {
        self: { contact: { id: parsePeerId(words.join(""))!, address }, epoch: this.network.now, network: "fleet" },
        config: whole,
        makeClassic: virtualClassicSide,
        beginning: {
          seeds: [],
          peers: addresses.slice(0, contactCount).filter((other) => other !== address),
          isOverloaded: processors.cores !== "each" && peers / processors.cores > slowSetupPeersPerCore,
        },
        onActivity: () => {
          this.#isActive = true;
        },
        // No peer of a fleet closes.
        settle: async () => 0,
      });
      member.peer.on("suspect", () => void this.#suspicions++);
      member.peer.on("dead", () => void this.#deaths++);
      this.members.push(member);
    }
  }

  /** Lets a millisecond pass, and the applications react. */
  async step(): Promise<void> {
    this.network.run(1);
    while (this.#isActive) {
      this.#isActive = false;
      for (let turn = 0; turn < quietTurns; turn++) await undefined;
    }
  }

  /** Sets the number of other programs on each machine. */
  overload(programs: number): void {
    for (const { process } of this.members) this.network.setPrograms(process.work!.machine, programs);
  }

  counts(): Counts {
    const sum = (name: "busyMs" | "upkeepMs" | "handshakes" | "signatures") =>
      this.members.reduce((total, { process }) => total + process.work![name], 0);
    return {
      busyMs: sum("busyMs"),
      upkeepMs: sum("upkeepMs"),
      dials: this.network.counters.dials,
      handshakes: sum("handshakes"),
      signatures: sum("signatures"),
      upkeepFrames: this.#upkeepFrames,
      suspicions: this.#suspicions,
      deaths: this.#deaths,
      frames: Object.fromEntries(this.#frames),
    };
  }

  #count(message: AnyMessage): void {
    const isUpkeep = !isPayload(message);
    if (isUpkeep) this.#upkeepFrames++;
    const type = isUpkeep && "batch" in message ? `${message.type}(control)` : message.type;
    this.#frames.set(type, (this.#frames.get(type) ?? 0) + 1);
  }
}

/** Whether a frame carries a message, a request or an answer of the applications. */
function isPayload(message: AnyMessage): boolean {
  return "batch" in message && message.batch.topics.some(isLoadTopic);
}

function addressOf(number: number): Address {
  return joinAddress(`10.0.${number >> 8}.${number & 255}`, 5000)!;
}
