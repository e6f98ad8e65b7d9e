/**
 * Peers that have messages, and compare and repair their histories over links of constant latency. They have no trees
 * and no member list.
 */

import { AntiEntropy, type AntiEntropyEvent } from "../../../src/protocol/core/anti-entropy/anti-entropy.ts";
import { noDigests } from "../../../src/protocol/core/anti-entropy/digest-index.ts";
import type { ComponentContext } from "../../../src/protocol/core/component.ts";
import {
  type HistoryConfig,
  type HistoryLimits,
  peerDefaults,
  type ReconcileConfig,
} from "../../../src/protocol/core/config.ts";
import type { LinkId } from "../../../src/protocol/core/effects.ts";
import { Gaps, type GapsEvent } from "../../../src/protocol/core/history/gaps.ts";
import { History } from "../../../src/protocol/core/history/history.ts";
import { Inventory } from "../../../src/protocol/core/history/inventory.ts";
import { RepairFetcher } from "../../../src/protocol/core/history/repair-fetcher.ts";
import { RepairSender, type RepairSenderEvent } from "../../../src/protocol/core/history/repair-sender.ts";
import { Sequencer } from "../../../src/protocol/core/history/sequencer.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import type { Batch } from "../../../src/protocol/core/model/batch.ts";
import { type Neighbor, type PeerId, parsePeerId } from "../../../src/protocol/core/model/identity.ts";
import type { Message } from "../../../src/protocol/core/model/message.ts";
import type { Gap } from "../../../src/protocol/core/peer-events.ts";
import { Plumtree, type PlumtreeEvent } from "../../../src/protocol/core/plumtree/plumtree.ts";
import { type Random, seededRandom } from "../../../src/protocol/core/random.ts";
import { Timers } from "../../../src/protocol/core/timing/timers.ts";
import { createTiming } from "../../../src/protocol/core/timing/timing.ts";
import type { Writable } from "../../../src/protocol/core/writable.ts";
import { encodeNative, NativeReader, nativePreamble } from "../../../src/protocol/wire/native.ts";

/** Limits and intervals that differ from the defaults. */
export interface WorldOptions {
  readonly history?: Partial<HistoryConfig & HistoryLimits>;
  readonly reconcile?: Partial<ReconcileConfig>;
}

interface Link {
  readonly to: ReconcilePeer;
  /** The other side, as this side sees it. */
  readonly neighbor: Neighbor;
}

function idOf(number: number): PeerId {
  return parsePeerId(number.toString(16).padStart(32, "0"))!;
}

const nothing = { digestsFor: () => noDigests, isOver: () => true, sendItems: () => 0 };

/** A peer of this world. */
export class ReconcilePeer {
  readonly history: History;
  readonly sequencer: Sequencer;
  readonly fetch: RepairFetcher;
  readonly ordered: Batch[] = [];
  readonly gaps: Gap[] = [];
  /** Messages by number and gaps as text, in the order in which the application got them. */
  readonly told: (number | string)[] = [];
  duplicates = 0;
  repairs = 0;
  readonly links: (Link | undefined)[] = [];
  readonly timers = new Timers();
  readonly #world: ReconcileWorld;
  readonly #neighbors: Neighbor[] = [];
  readonly #broadcast: Plumtree;
  readonly #serve: RepairSender;
  readonly #gaps: Gaps;
  readonly #inventory: Inventory;
  readonly #comparison: AntiEntropy;

  constructor(world: ReconcileWorld, random: Random, options: WorldOptions) {
    this.#world = world;
    const limits = { ...peerDefaults.history, ...options.history };
    this.history = new History(limits, this.timers, (now, gap) => this.#gaps.emitSkipped(now, gap));
    this.sequencer = new Sequencer(limits, this.history, {
      ordered: (batch) => {
        this.ordered.push(batch);
        for (const { seq } of batch.messages) this.told.push(seq);
      },
      giveUp: (now, publisher, hole) => this.#gaps.giveUp(now, publisher, hole),
    });
    const config = { ...peerDefaults.reconcile, ...options.reconcile };
    const io: ComponentContext<PlumtreeEvent | GapsEvent | RepairSenderEvent | AntiEntropyEvent> = {
      ...createTiming(this.timers),
      random,
      neighbors: this.#neighbors,
      dial: () => 0 as LinkId,
      send: (link, message) => world.send(this, link, message),
      close: () => {},
      emit: (now, event) => this.#on(now, event),
    };
    this.fetch = new RepairFetcher(this.history, io);
    const self = idOf(random.below(0x1_0000_0000));
    this.#broadcast = new Plumtree(self, peerDefaults.broadcast, this.history, this.fetch, io);
    this.#serve = new RepairSender(this.history, io);
    this.#gaps = new Gaps({ ...peerDefaults, reconcile: config }, this.history, this.fetch, () => false, io);
    const parts = { history: this.history, fetch: this.fetch, gaps: this.#gaps, isCaughtUp: () => true };
    this.#inventory = new Inventory(parts, io);
    const sets = {
      directory: nothing,
      messages: this.#inventory,
      entries: nothing,
      topics: { ...nothing, digestsFor: () => undefined },
    };
    this.#comparison = new AntiEntropy(config.reconcileIntervalMs, sets, io);
  }

  take(now: number, batch: Batch): void {
    if (this.history.add(now, batch, 1, "self")) this.sequencer.arrived(now, batch);
  }

  neighborUp(now: number, neighbor: Neighbor, goesFirst: boolean): void {
    this.#neighbors.splice(neighbor.slot, 0, neighbor);
    this.#broadcast.neighborUp(neighbor);
    this.#serve.neighborUp(neighbor);
    this.#comparison.neighborUp(now, neighbor, goesFirst || this.#gaps.isSkippingBacklog);
    // This world has no `CatchUp`, which asks for the complete inventory that tells a peer what to skip.
    if (this.#gaps.isSkippingBacklog) this.#world.send(this, neighbor.link, { type: "catching-up", distance: 0 });
  }

  neighborDown(now: number, neighbor: Neighbor): void {
    this.#neighbors.splice(this.#neighbors.indexOf(neighbor), 1);
    this.#broadcast.neighborDown(now, neighbor);
    this.#serve.neighborDown(neighbor);
    this.#comparison.neighborDown(neighbor);
  }

  /** Ends the wait for replayed messages, as a real peer does when it has caught up. */
  pastIsKnown(now: number): void {
    this.#gaps.onBacklogKnown(now);
  }

  congested(now: number, neighbor: Writable<Neighbor>, isCongested: boolean): void {
    neighbor.isCongested = isCongested;
    if (isCongested) return;
    this.#serve.timeout(now);
    this.#comparison.compare(neighbor);
  }

  confirmed(now: number, neighbor: Neighbor, askedAt: number): void {
    this.#serve.confirmed(now, neighbor, askedAt);
  }

  /** Returns false if the message is invalid. */
  receive(now: number, neighbor: Neighbor, message: Message): boolean {
    switch (message.type) {
      case "repair":
        this.repairs++;
        this.#broadcast.receive(now, neighbor, message);
        return true;
      case "ihave":
      case "beacons":
      case "graft":
      case "prune":
        this.#broadcast.receive(now, neighbor, message);
        return true;
      case "want":
        this.#serve.onWant(now, neighbor, message);
        return true;
      case "catching-up":
        this.#inventory.sendItems(now, neighbor, [], true, true);
        return true;
      case "inventory":
        return this.#inventory.onInventory(now, neighbor, message);
      case "summary":
      case "sums":
      case "versions":
      case "ask":
        return this.#comparison.receive(now, neighbor, message);
      default:
        throw new Error(`a ${message.type}`);
    }
  }

  wake(now: number): void {
    this.timers.run(now);
  }

  #on(now: number, event: PlumtreeEvent | GapsEvent | RepairSenderEvent | AntiEntropyEvent): void {
    if (event.type === "delivered") this.sequencer.arrived(now, event.batch);
    else if (event.type === "duplicate") this.duplicates++;
    else if (event.type === "skipped") this.sequencer.skipped(event.origin, event.epoch);
    else if (event.type === "unconfirmed") this.#world.probe(now, this, event.neighbor);
    else if (event.type === "gap") {
      this.gaps.push(event.gap);
      this.told.push(`${event.gap.first}-${event.gap.last}`);
    }
  }
}

interface Delivery {
  readonly at: number;
  readonly from: ReconcilePeer;
  readonly to: ReconcilePeer;
  /** The sender, as the receiver sees it. */
  readonly neighbor: Neighbor;
  readonly message: Message;
}

const never = Number.POSITIVE_INFINITY;

interface Ack {
  readonly at: number;
  readonly askedAt: number;
  readonly of: ReconcilePeer;
  readonly neighbor: Neighbor;
}

/** All peers, and the links between them. */
export class ReconcileWorld {
  now = 1_700_000_000_000;
  readonly peers: ReconcilePeer[] = [];
  /** Bytes of all frames sent. */
  bytes = 0;
  readonly sent: Message[] = [];
  misbehaved = 0;
  readonly #latencyMs: number;
  readonly #options: WorldOptions;
  readonly #random: Random;
  readonly #reader = new NativeReader();
  /** In order of arrival, because all links have the same latency. */
  #queue: Delivery[] = [];
  #acks: Ack[] = [];

  constructor(randomSeed: number, latencyMs = 20, options: WorldOptions = {}) {
    this.#random = seededRandom(randomSeed);
    this.#latencyMs = latencyMs;
    this.#options = options;
    this.#reader.push(nativePreamble());
  }

  start(options: WorldOptions = {}): ReconcilePeer {
    const random = seededRandom(this.#random.below(0x1_0000_0000));
    const merged = {
      history: { ...this.#options.history, ...options.history },
      reconcile: { ...this.#options.reconcile, ...options.reconcile },
    };
    const peer = new ReconcilePeer(this, random, merged);
    this.peers.push(peer);
    return peer;
  }

  /** Links two peers. Both learn of it at once. */
  connect(a: ReconcilePeer, b: ReconcilePeer): void {
    const linked = [
      [a, b],
      [b, a],
    ] as const;
    const ups = linked.map(([from, to]) => {
      const free = from.links.indexOf(undefined);
      const slot = free < 0 ? from.links.length : free;
      const contact = { id: idOf(this.peers.indexOf(to)), address: `10.9.0.${slot}:7000` as Address };
      const neighbor = { contact, link: slot as LinkId, slot, epoch: 1, since: this.now, ip: "10.9.0.1", rttMs: 0 };
      from.links[slot] = { to, neighbor };
      return () => from.neighborUp(this.now, neighbor, from === a);
    });
    for (const up of ups) up();
  }

  /** Removes a link. Messages on their way are lost. */
  disconnect(a: ReconcilePeer, b: ReconcilePeer): void {
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      const { neighbor } = from.links.find((link) => link?.to === to)!;
      from.links[neighbor.slot] = undefined;
      this.#queue = this.#queue.filter((delivery) => delivery.from !== from || delivery.to !== to);
      from.neighborDown(this.now, neighbor);
    }
  }

  send(from: ReconcilePeer, link: LinkId, message: Message): void {
    const line = from.links[link];
    if (line === undefined) throw new Error("a message to nobody");
    const frame = encodeNative(message);
    this.bytes += frame.length;
    // The decoded copy shares no objects with the sender, and keeps all limits of the wire format.
    const { messages, refusal } = this.#reader.push(frame);
    if (refusal !== undefined) throw new Error(refusal.message);
    this.sent.push(messages[0]!);
    const { neighbor } = line.to.links.find((back) => back?.to === from)!;
    this.#queue.push({ at: this.now + this.#latencyMs, from, to: line.to, neighbor, message: messages[0]! });
  }

  /** Sends a probe. Its ack arrives after a round trip. */
  probe(now: number, of: ReconcilePeer, neighbor: Neighbor): void {
    this.#acks.push({ at: now + 2 * this.#latencyMs, askedAt: now, of, neighbor });
  }

  run(forMs: number): void {
    this.runUntil(() => false, forMs);
  }

  /** Runs until the condition is true. Returns the time it took, or undefined at the limit. */
  runUntil(condition: () => boolean, limitMs: number): number | undefined {
    const start = this.now;
    let spins = 0;
    while (this.now <= start + limitMs) {
      if (condition()) return this.now - start;
      const wakes = this.peers.map(({ timers }) => timers.next);
      const next = Math.max(this.now, Math.min(this.#queue[0]?.at ?? never, this.#acks[0]?.at ?? never, ...wakes));
      spins = next === this.now ? spins + 1 : 0;
      if (spins > 10_000) throw new Error("time stands still");
      if (next > start + limitMs) break;
      this.now = next;
      const due = this.#queue.findIndex(({ at }) => at > this.now);
      const deliveries = this.#queue.splice(0, due < 0 ? this.#queue.length : due);
      for (const { to, neighbor, message } of deliveries) {
        if (!to.receive(this.now, neighbor, message)) this.misbehaved++;
      }
      while (this.#acks.length > 0 && this.#acks[0]!.at <= this.now) {
        const { of, neighbor, askedAt } = this.#acks.shift()!;
        if (of.links[neighbor.slot]?.neighbor === neighbor) of.confirmed(this.now, neighbor, askedAt);
      }
      for (const peer of this.peers) if (peer.timers.next <= this.now) peer.wake(this.now);
    }
    this.now = start + limitMs;
    return undefined;
  }
}
