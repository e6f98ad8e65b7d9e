/** Whoever is a peer like others in the virtual network, and says other things as well. */

import { ClassicBridge } from "../../src/classic/bridge.js";
import type { Address } from "../../src/core/address.js";
import type { ClassicMessage } from "../../src/core/classic.js";
import { peerConfig } from "../../src/core/config.js";
import type { Effects, LinkId } from "../../src/core/effects.js";
import { parsePeerId } from "../../src/core/identity.js";
import type { Message } from "../../src/core/message.js";
import { PeerCore } from "../../src/core/peer-core.js";
import type { VirtualNetwork } from "../../src/sim/network.js";

export class Foe {
  readonly #links = new Set<LinkId>();
  readonly #say: (message: Message) => void;
  readonly leave: () => void;

  constructor(network: VirtualNetwork<Message | ClassicMessage>, peers: readonly Address[]) {
    const address = "10.9.9.9:5000" as Address;
    const self = { contact: { id: parsePeerId("f0".repeat(16))!, address }, epoch: network.now, network: "test" };
    let effects: Effects<Message, never> | undefined;
    const process = network.start<PeerCore>(address, (given, random) => {
      effects = given as never;
      return new PeerCore(self, peerConfig({}), ClassicBridge, random, {
        ...{ dial: given.dial.bind(given), end: given.end.bind(given), close: given.close.bind(given) },
        notify() {},
        arrived() {},
        ordered() {},
        send: (link, message) => {
          // Nobody but neighbors gets these.
          if (message.type === "probe" || message.type === "news") this.#links.add(link);
          given.send(link, message);
        },
      });
    });
    process.call((core, now) => core.start(now, { seeds: [], peers }));
    this.#say = (message) => process.call(() => this.#links.forEach((link) => void effects!.send(link, message)));
    this.leave = () => process.crash();
  }

  /** Says these to all neighbors. */
  say(messages: readonly Message[]): void {
    for (const message of messages) this.#say(message);
  }
}
