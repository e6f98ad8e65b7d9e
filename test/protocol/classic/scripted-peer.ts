/** One classic peer among scripted seeds and peers. */
import { ClassicPeerCore, type ClassicPeerEvent } from "../../../src/protocol/classic/classic-peer-core.ts";
import { composeGossip } from "../../../src/protocol/classic/texts.ts";
import { type ClassicPeerConfig, classicPeerDefaults, type Gossip } from "../../../src/protocol/core/classic.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { type Conduct, ScriptedDriver } from "./scripted-driver.ts";

/** The address of the peer under test. It is higher than those of {@link others}. */
export const own = "10.2.0.99:6000" as Address;
export const others = Array.from({ length: 9 }, (_none, index) => `10.2.0.${index + 1}:6000` as Address);
export const seeds = Array.from({ length: 5 }, (_none, index) => `10.1.0.${index + 1}:5000` as Address);

/** A seed that has these peers. */
export function listing(...peers: Address[]): Conduct {
  return ({ type }) => (type === "registration" ? { type: "peer-list", peers: [...peers, own] } : undefined);
}

export function gossipOf(origin: Address, number: number): Gossip {
  return composeGossip(`${1_700_000_000 + number}.5`, origin, `GOSSIP${number}`);
}

export class ScriptedPeer extends ScriptedDriver<ClassicPeerCore, ClassicPeerEvent> {
  constructor(config: Partial<ClassicPeerConfig> = {}) {
    const settings = { ...classicPeerDefaults, messages: 0, ...config };
    super((effects) => new ClassicPeerCore({ port: 6000 }, settings, seededRandom(1), effects));
  }

  /** Starts with one seed for each conduct. */
  join(...conducts: Conduct[]): this {
    for (const [index, conduct] of conducts.entries()) this.conduct.set(seeds[index]!, conduct);
    this.core.start(this.now, seeds.slice(0, conducts.length));
    this.run(0);
    return this;
  }

  /** Whether a connect request is accepted. */
  accepts(from: Address): boolean {
    return this.say(from, { type: "connect-request", from }).length > 0;
  }

  /** The bodies of the gossip that has reached a peer. */
  bodiesAt(peer: Address): string[] {
    return this.sentTo(peer, "gossip").map(({ body }) => body);
  }
}
