/** Virtual peers with the public API that keep their ids over restarts, on links with bounded queues. */
import { setImmediate as turn } from "node:timers/promises";
import type { Answers } from "../../src/api/requests.js";
import { joinAddress } from "../../src/core/address.js";
import { peerConfig } from "../../src/core/config.js";
import type { PeerId } from "../../src/core/identity.js";
import { messageBytes } from "../../src/sim/message-bytes.js";
import { VirtualNetwork } from "../../src/sim/network.js";
import { type AnyMessage, VirtualPeer } from "../../src/sim/virtual-peer.js";

const stepMs = 50;

export class AskingWorld {
  readonly network: VirtualNetwork<AnyMessage>;
  readonly peers: VirtualPeer[] = [];
  readonly #count: number;
  #isActive = false;

  constructor(count: number, randomSeed = 1) {
    this.#count = count;
    this.network = new VirtualNetwork<AnyMessage>({ randomSeed, latencyMs: [1, 5], measure: messageBytes });
    this.network.setBandwidth({ linkBytesPerS: 50_000_000 });
    for (let index = 0; index < count; index++) this.start(index);
  }

  /** Starts the next process of a peer, and kills the one before. */
  start(index: number): VirtualPeer {
    this.peers[index]?.crash();
    this.network.run(1);
    const addresses = Array.from({ length: this.#count }, (_, at) => joinAddress(`10.0.0.${at + 1}`, 5000)!);
    const contact = { id: String(index + 1).repeat(32) as PeerId, address: addresses[index]! };
    this.peers[index] = new VirtualPeer(this.network, {
      self: { contact, epoch: this.network.now, network: "test" },
      config: peerConfig(),
      beginning: { seeds: [], peers: addresses.filter((address) => address !== contact.address) },
      onActivity: () => {
        this.#isActive = true;
      },
      settle: async () => 0,
    });
    return this.peers[index];
  }

  async advance(forMs: number): Promise<void> {
    await turn();
    for (let passedMs = 0; passedMs < forMs; passedMs += stepMs) {
      this.#isActive = false;
      this.network.run(stepMs);
      if (this.#isActive) await turn();
    }
  }

  /** All machines sleep for a time. */
  jump(byMs: number): void {
    for (const { process } of this.peers) process.freeze();
    this.network.run(byMs);
    for (const { process } of this.peers) process.thaw();
  }
}

/** The text of the only answer, or the reason why it is missing. */
export function outcomeOf({ answers, missing }: Answers): string {
  return answers[0]?.text() ?? missing[0]!.reason;
}
