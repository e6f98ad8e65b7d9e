/** The peers of a run. Starts them, and draws the peers for a fault. */

import type { PeerConfig } from "../../protocol/core/config.ts";
import { type Address, joinAddress } from "../../protocol/core/model/address.ts";
import { type PeerId, parsePeerId } from "../../protocol/core/model/identity.ts";
import { type Random, sample, seededRandom } from "../../protocol/core/random.ts";
import type { VirtualNetwork } from "../network.ts";
import type { AnyMessage } from "../virtual-peer.ts";
import type { Fault, Who } from "./scenario.ts";
import { type PeerListener, SimulatedPeer } from "./simulated-peer.ts";

/** What a restarted peer begins with. */
interface Identity {
  readonly number: number;
  readonly id: PeerId;
  readonly address: Address;
  /** The skew of the peer's clock. Negative if the clock is behind. */
  readonly aheadMs: number;
}

/** A condition for drawn peers: `awake` means not frozen, `honest` means not corrupted. */
export type State = "awake" | "honest";

/** Without seeds, a new peer joins through at most this many running peers. */
const entrancesMax = 3;

/** Starts and restarts the peers of one run, and keeps all their processes. */
export class Population {
  /** All processes of peers so far, in order of their start. */
  readonly processes: SimulatedPeer[] = [];
  readonly seeds: Address[] = [];
  readonly #network: VirtualNetwork<AnyMessage>;
  readonly #config: PeerConfig;
  readonly #random: Random;
  readonly #owner: PeerListener;
  readonly #started: (number: number, fields: object) => void;
  #numbers = 0;
  #addresses = 0;
  /** The share of peers that can't be dialed, as in `NetworkModel`. */
  undialableShare = 0;

  /** @param started - called for each start */
  constructor(
    network: VirtualNetwork<AnyMessage>,
    config: PeerConfig,
    random: Random,
    owner: PeerListener,
    started: (number: number, fields: object) => void,
  ) {
    this.#network = network;
    this.#config = config;
    this.#random = random;
    this.#owner = owner;
    this.#started = started;
  }

  /** Peers that run, are not frozen, and are honest. */
  running(): SimulatedPeer[] {
    return this.processes.filter(({ isHonest, process }) => isHonest && !process.frozen);
  }

  /** Draws running peers for a fault, frozen or not, but not `except`. Marks them as disturbed now. */
  chosen(who: Who, state?: State, except?: SimulatedPeer): SimulatedPeer[] {
    const chosen = this.draw(who, state, except);
    for (const peer of chosen) peer.calmSince = Math.max(peer.calmSince, this.#network.now);
    return chosen;
  }

  /** Like {@link chosen}, but does not mark the peers as disturbed. */
  draw(who: Who, state?: State, except?: SimulatedPeer): SimulatedPeer[] {
    const possible = this.processes.filter((peer) => {
      if (!peer.isUp || peer === except) return false;
      return state === "awake" ? !peer.process.frozen : state === "honest" ? peer.isHonest : true;
    });
    return this.#drawn(who, possible);
  }

  #drawn(who: Who, possible: readonly SimulatedPeer[]): SimulatedPeer[] {
    if ("peers" in who) return possible.filter(({ number }) => who.peers.includes(number));
    return sample(this.#random, possible, "count" in who ? who.count : Math.round(who.share * possible.length));
  }

  /** Starts ended peers again, up to `count`. */
  restart({ count, identity, address, clockBackMs }: Extract<Fault, { do: "restart" }>): void {
    const last = new Map<number, SimulatedPeer>();
    for (const peer of this.processes) last.set(peer.number, peer);
    const ended = [...last.values()].filter(({ isUp, process }) => !isUp && !process.alive);
    for (const peer of sample(this.#random, ended, count)) {
      this.start({
        number: peer.number,
        id: identity === "same" ? peer.id : this.newId(),
        address: address === "same" ? peer.address : this.#newAddress(),
        aheadMs: -clockBackMs,
      });
    }
  }

  /** Starts a new peer, or the given one again. */
  start(as?: Identity): void {
    const address = as?.address ?? this.#newAddress();
    const { number, id, aheadMs } = as ?? { number: ++this.#numbers, id: this.newId(), aheadMs: 0 };
    const others = this.seeds.length > 0 ? [] : sample(this.#random, this.#dialable(), entrancesMax);
    const entrances = others.map((peer) => peer.address);
    const random = seededRandom(this.#random.below(0x1_0000_0000));
    this.#started(number, { id, address });
    const { seeds } = this;
    const [network, config] = [this.#network, this.#config];
    const start = {
      number,
      id,
      address,
      network,
      config,
      seeds,
      entrances,
      aheadMs,
      random,
      testsAddress: this.undialableShare > 0,
    };
    if (this.#isUndialable(number)) network.setUndialable(address, number % 4 < 2 ? "drop" : "refuse");
    const peer = new SimulatedPeer(start, this.#owner);
    // Flap damping at other peers survives this peer's restart, so the new process inherits the flag.
    peer.wasUnresponsive = this.processes.some((earlier) => earlier.id === id && earlier.wasUnresponsive);
    this.processes.push(peer);
  }

  /**
   * Undialable peers need a dialable peer to connect through. Starts new peers until there is an honest, dialable one.
   */
  keepDialable(): void {
    const isMissing = () => this.processes.every(({ isHonest, number }) => !isHonest || this.#isUndialable(number));
    while (this.undialableShare > 0 && isMissing()) this.start();
  }

  #dialable(): SimulatedPeer[] {
    return this.running().filter(({ number }) => !this.#isUndialable(number));
  }

  /** Spreads the undialable peers evenly over the peer numbers. */
  #isUndialable(number: number): boolean {
    return Math.floor(number * this.undialableShare) > Math.floor((number - 1) * this.undialableShare);
  }

  newId(): PeerId {
    const words = Array.from({ length: 8 }, () => this.#random.below(0x1_0000).toString(16).padStart(4, "0"));
    return parsePeerId(words.join(""))!;
  }

  #newAddress(): Address {
    const index = ++this.#addresses;
    return joinAddress(`10.${(index >> 16) & 127}.${(index >> 8) & 255}.${index & 255}`, 5000)!;
  }
}
