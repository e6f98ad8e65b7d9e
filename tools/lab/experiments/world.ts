/** A simulated network for experiments. It runs the same cores as real peers, and counts their messages. */

import type { ClassicMessage } from "../../../src/protocol/core/classic.ts";
import { type PeerTuning, peerConfig } from "../../../src/protocol/core/config.ts";
import { type Address, joinAddress } from "../../../src/protocol/core/model/address.ts";
import type { Batch } from "../../../src/protocol/core/model/batch.ts";
import { type PeerId, parsePeerId } from "../../../src/protocol/core/model/identity.ts";
import type { Message } from "../../../src/protocol/core/model/message.ts";
import { PeerCore } from "../../../src/protocol/core/peer-core.ts";
import type { PeerEvent } from "../../../src/protocol/core/peer-events.ts";
import { type Random, seededRandom } from "../../../src/protocol/core/random.ts";
import { SeedCore, type SeedEvent, seedDefaults } from "../../../src/protocol/seed/seed-core.ts";
import { virtualClassicSide } from "../../../src/sim/classic-side.ts";
import { messageBytes } from "../../../src/sim/message-bytes.ts";
import { VirtualNetwork } from "../../../src/sim/network.ts";
import type { VirtualProcess } from "../../../src/sim/process.ts";

/** How far a message has spread. */
export interface Spread {
  /** Peers that have it, including the publisher. */
  reached: number;
  /** Most hops to any peer so far. */
  lastHop: number;
  /** Time of publication, in milliseconds since 1970. */
  readonly at: number;
  /** Milliseconds from the publication to the last arrival so far. */
  lastMs: number;
}

/** Number of frames sent, by kind. */
export interface Sent {
  gossip: number;
  repair: number;
  ihave: number;
  /** Entries in all `ihave` frames. */
  entries: number;
  graft: number;
  prune: number;
  other: number;
}

/** A peer of the experiment. */
export interface WorldPeer {
  readonly index: number;
  readonly process: VirtualProcess<PeerCore>;
  /** The tracked messages that this peer has received. Filled only with {@link ExperimentWorld.notesReceivers}. */
  readonly had: Set<Spread>;
}

/** Payloads that peers have received. */
export interface Copies {
  /** Copies beyond the first. */
  duplicates: number;
  delivered: number;
}

/** Options of a world. */
export interface WorldOptions {
  /** Number of seeds. Default: 0, then each peer joins through a random other peer. */
  readonly seeds?: number;
  /** Probability that a packet is lost. Default: 0. */
  readonly lossRate?: number;
  /** Called for each event that a peer sends to its application. */
  readonly told?: (index: number, event: PeerEvent, now: number) => void;
  readonly sent?: (message: Message | ClassicMessage) => void;
}

/** Options for the growth of a network. */
export interface GrowOptions {
  /** Default: 200. */
  readonly joinsPerSecond?: number;
  /** Time without changes after the last join. Default: 20 s. */
  readonly settleMs?: number;
  /** Called with the progress, because large networks take long. */
  readonly progress?: (what: string) => void;
}

const nothingSent: Sent = { gossip: 0, repair: 0, ihave: 0, entries: 0, graft: 0, prune: 0, other: 0 };

const networkName = "experiment";

/** A network that can grow, publish messages, and lose peers. */
export class ExperimentWorld {
  readonly network: VirtualNetwork<Message | ClassicMessage>;
  readonly random: Random;
  readonly peers: WorldPeer[] = [];
  sent: Sent = { ...nothingSent };
  readonly #tuning: PeerTuning;
  readonly #told: WorldOptions["told"];
  readonly #onSent: WorldOptions["sent"];
  /** Whether each peer records the tracked messages that it receives. This needs memory per message and peer. */
  notesReceivers = false;
  /** The tracked messages. The simulator passes a batch on as the same object. */
  readonly #spreads = new Map<Batch, Spread>();
  /** The message that is being published. */
  #published: Spread | undefined;
  /** Payloads received by peers that were killed. */
  readonly #killed: Copies = { duplicates: 0, delivered: 0 };
  #started = 0;
  #token = 0;
  readonly #seeds: Address[] = [];

  constructor(randomSeed: number, tuning: PeerTuning = {}, { seeds = 0, lossRate = 0, told, sent }: WorldOptions = {}) {
    // The experiments measure gossip, which a small network would not use by default.
    this.#tuning = { ...tuning, broadcast: { ...tuning.broadcast, straightPeersMax: 0 } };
    this.#told = told;
    this.#onSent = sent;
    this.random = seededRandom(randomSeed ^ 0x5eed);
    this.network = new VirtualNetwork({
      randomSeed,
      lossRate,
      measure: messageBytes,
      recheck: (message) => this.#count(message),
    });
    for (let i = 0; i < seeds; i++) this.#startSeed(i);
  }

  /** Adds peers, each through a random other one, and then waits until the network has settled. */
  grow(count: number, { joinsPerSecond = 200, settleMs = 20_000, progress }: GrowOptions = {}): void {
    const toldEach = Math.max(1, Math.ceil(joinsPerSecond / 10));
    for (let i = 0; i < count; i++) {
      this.join();
      if (i % 10 === 9) this.network.run(10_000 / joinsPerSecond);
      if (i % toldEach === toldEach - 1) progress?.(`${i + 1} have joined`);
    }
    for (let doneMs = 0; doneMs < settleMs; doneMs += 1_000) {
      progress?.(`calm, ${doneMs / 1_000} s`);
      this.network.run(Math.min(1_000, settleMs - doneMs));
    }
  }

  join(): WorldPeer {
    const index = this.#started++;
    const address = addressOf(index);
    const config = peerConfig(this.#tuning);
    const contact = { id: this.#newId(), address };
    const had = new Set<Spread>();
    const told = this.#told;
    const process = this.network.start<PeerCore, PeerEvent>(
      address,
      (effects, random) => {
        const self = { contact, epoch: this.network.now, network: networkName };
        const arrived = (batch: Batch, round: number) => this.#arrived(had, batch, round);
        // The effects are extended, not wrapped: a wrapper would need more memory for each peer.
        return new PeerCore(
          self,
          config,
          virtualClassicSide,
          random,
          Object.assign(effects, { arrived, ordered() {} }),
        );
      },
      told && ((event, now) => told(index, event, now)),
    );
    process.takeDatagrams();
    const entrances = this.peers.length === 0 || this.#seeds.length > 0 ? [] : [this.any().process.address];
    process.call((core, now) => core.start(now, { seeds: this.#seeds, peers: entrances }));
    const peer = { index, process, had };
    this.peers.push(peer);
    return peer;
  }

  /** A random running peer. */
  any(): WorldPeer {
    return this.peers[this.random.below(this.peers.length)]!;
  }

  kill(peer: WorldPeer): void {
    this.peers.splice(this.peers.indexOf(peer), 1);
    this.#crash(peer);
  }

  /** Kills a random share of the peers at the same moment. */
  killShare(share: number): void {
    const victims = new Set<WorldPeer>();
    const count = Math.round(this.peers.length * share);
    while (victims.size < count) victims.add(this.any());
    const survivors = this.peers.filter((peer) => !victims.has(peer));
    this.peers.length = 0;
    this.peers.push(...survivors);
    for (const victim of victims) this.#crash(victim);
  }

  #crash({ process }: WorldPeer): void {
    const { duplicates, delivered } = process.core.counters;
    this.#killed.duplicates += duplicates;
    this.#killed.delivered += delivered;
    process.crash();
  }

  publish(peer: WorldPeer): Spread {
    const spread: Spread = { reached: 0, lastHop: 0, at: this.network.now, lastMs: 0 };
    const token = ++this.#token;
    const contents = [{ topic: "t", payload: new Uint8Array(0) }];
    this.#published = spread;
    peer.process.call((core, now) => core.publish(now, { token, contents, allowAlone: true }));
    this.#published = undefined;
    return spread;
  }

  /** Payloads that all peers have received since the start, including killed peers. */
  copies(): Readonly<Copies> {
    let { duplicates, delivered } = this.#killed;
    for (const { process } of this.peers) {
      const { counters } = process.core;
      duplicates += counters.duplicates;
      delivered += counters.delivered;
    }
    return { duplicates, delivered };
  }

  /** Resets the count of frames. */
  resetSent(): void {
    this.sent = { ...nothingSent };
  }

  /** Stops tracking the messages published so far, because tracking costs CPU time. */
  forgetSpreads(): void {
    this.#spreads.clear();
  }

  #arrived(had: Set<Spread>, batch: Batch, round: number): void {
    if (this.#published !== undefined) this.#spreads.set(batch, this.#published);
    const spread = this.#spreads.get(batch);
    if (spread === undefined) return;
    if (this.notesReceivers) had.add(spread);
    spread.reached++;
    spread.lastMs = this.network.now - spread.at;
    if (round > spread.lastHop) spread.lastHop = round;
  }

  #startSeed(index: number): void {
    const address = joinAddress(`10.255.0.${index + 1}`, 5000)!;
    const self = { contact: { id: this.#newId(), address }, epoch: this.network.now, network: networkName };
    this.network.start<SeedCore, SeedEvent>(
      address,
      (effects, random) => new SeedCore(self, seedDefaults, random, effects),
    );
    this.#seeds.push(address);
  }

  #count(message: Message | ClassicMessage): Message | ClassicMessage {
    const { sent } = this;
    this.#onSent?.(message);
    switch (message.type) {
      case "gossip":
      case "repair":
      case "graft":
      case "prune":
        sent[message.type]++;
        break;
      case "ihave":
        sent.ihave++;
        sent.entries += message.entries.length;
        break;
      default:
        sent.other++;
    }
    return message;
  }

  #newId(): PeerId {
    let digits = "";
    while (digits.length < 32) digits += this.random.below(0x1_0000).toString(16).padStart(4, "0");
    return parsePeerId(digits)!;
  }
}

/** The address of a peer, by its number. */
export function addressOf(index: number): Address {
  return joinAddress(`10.${(index >> 16) & 255}.${(index >> 8) & 255}.${index & 255}`, 6000)!;
}
