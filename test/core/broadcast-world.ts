/**
 * A world of peers that are nothing but their part in the broadcast: links are given, and stay until they break.
 */
import { type Address, parseAddress } from "../../src/core/address.js";
import { NewBatch } from "../../src/core/batch.js";
import { Broadcast, type BroadcastEvent } from "../../src/core/broadcast/broadcast.js";
import { broadcastDefaults, historyDefaults } from "../../src/core/config.js";
import type { Core, Effects, LinkId } from "../../src/core/effects.js";
import { Fetch } from "../../src/core/history/fetch.js";
import { History } from "../../src/core/history/history.js";
import type { Neighbor } from "../../src/core/identity.js";
import { type PeerId, parsePeerId } from "../../src/core/identity.js";
import type { Message } from "../../src/core/message.js";
import { Pace } from "../../src/core/pace.js";
import { seededRandom } from "../../src/core/random.js";
import { Timers } from "../../src/core/timers.js";
import { VirtualNetwork } from "../../src/sim/network.js";
import type { VirtualProcess } from "../../src/sim/process.js";

/** The id of the peer with this number: its digits are spread, as those of real ids are. */
export function idOf(index: number): PeerId {
  const digits = (Math.imul(index + 1, 0x9e37_79b1) >>> 0).toString(16).padStart(8, "0");
  return parsePeerId(index.toString(16).padStart(24, "0") + digits)!;
}

/** A neighbor, as far as the broadcast cares. */
export function neighborOf(slot: number, link: LinkId): Neighbor {
  const address = `10.9.0.${slot}:7000` as Address;
  return { contact: { id: idOf(slot), address }, link, slot, epoch: 1, since: 0, ip: `10.9.0.${slot}`, rttMs: 0 };
}

export class TreeCore implements Core<Message> {
  readonly broadcast: Broadcast;
  readonly delivered = new Map<string, number>();
  /** Every message sent, by its type. */
  readonly sent = new Map<string, number>();
  /** Bytes of payload sent. */
  sentBytes = 0;
  duplicates = 0;
  readonly #self: PeerId;
  readonly #effects: Effects<Message, never>;
  readonly #neighbors = new Map<LinkId, Neighbor>();
  readonly #timers = new Timers();
  readonly #history = new History(historyDefaults);
  #seq = 0;

  constructor(index: number, effects: Effects<Message, never>) {
    this.#self = idOf(index);
    this.#effects = effects;
    const pace = new Pace();
    const fetch = new Fetch(this.#history, pace, this.#timers);
    this.broadcast = new Broadcast(this.#self, broadcastDefaults, this.#history, fetch, pace, {
      timers: this.#timers,
      random: seededRandom(index),
      dial: (address) => effects.dial(address),
      send: (link, message) => this.#send(link, message),
      close: (link) => effects.close(link),
      emit: (_now, event) => this.#on(event),
    });
  }

  #on(event: BroadcastEvent): void {
    if (event.type === "duplicate") this.duplicates++;
    if (event.type !== "delivered") return;
    const key = `${event.batch.origin}/${event.batch.seq}`;
    if (this.delivered.has(key)) throw new Error(`${key} was delivered twice`);
    this.delivered.set(key, event.round);
  }

  get nextWake(): number {
    return this.#timers.next;
  }

  connect(to: Address): void {
    this.#effects.dial(to);
  }

  publish(now: number, payloadBytes: number): string {
    const seq = ++this.#seq;
    const address = "127.0.0.1:6001" as Address;
    const head = { origin: this.#self, epoch: 1, seq, publishedAt: now, address };
    this.broadcast.publish(now, new NewBatch(head, [{ topic: "t", payload: new Uint8Array(payloadBytes) }]));
    return `${this.#self}/${seq}`;
  }

  congest(isCongested: boolean): void {
    for (const neighbor of this.#neighbors.values()) this.broadcast.congested(neighbor, isCongested);
  }

  linkUp(_now: number, link: LinkId): void {
    const taken = [...this.#neighbors.values()].map(({ slot }) => slot);
    let slot = 0;
    while (taken.includes(slot)) slot++;
    const neighbor = neighborOf(slot, link);
    this.#neighbors.set(link, neighbor);
    this.broadcast.neighborUp(neighbor);
  }

  linkEnded(now: number, link: LinkId): void {
    this.#effects.close(link);
    this.linkDown(now, link);
  }

  linkDown(now: number, link: LinkId): void {
    const neighbor = this.#neighbors.get(link);
    if (neighbor === undefined) return;
    this.#neighbors.delete(link);
    this.broadcast.neighborDown(now, neighbor);
  }

  receive(now: number, link: LinkId, message: Message): void {
    const neighbor = this.#neighbors.get(link);
    if (neighbor === undefined) return;
    const { type } = message;
    if (
      type === "gossip" ||
      type === "repair" ||
      type === "ihave" ||
      type === "beacons" ||
      type === "graft" ||
      type === "prune"
    ) {
      this.broadcast.receive(now, neighbor, message);
    } else if (message.type === "want") {
      const { origin, epoch, seqs } = message;
      for (let i = 0; i < seqs.length; i += 2) {
        for (let seq = seqs[i]!; seq <= seqs[i + 1]!; seq++) {
          const kept = this.#history.get({ origin, epoch, seq });
          if (kept === undefined) continue;
          this.#send(link, { type: "repair", ageMs: 0, round: kept.round + 1, batch: kept.batch });
        }
      }
    }
  }

  wake(now: number): void {
    this.#timers.run(now);
  }

  #send(link: LinkId, message: Message): void {
    this.sent.set(message.type, (this.sent.get(message.type) ?? 0) + 1);
    if (message.type === "gossip" || message.type === "repair") this.sentBytes += message.batch.payloadBytes;
    this.#effects.send(link, message);
  }
}

export class Forest {
  readonly network: VirtualNetwork<Message>;
  readonly peers: VirtualProcess<TreeCore>[] = [];
  readonly random;

  /** A ring, and two random links more for each peer: four or so in all. */
  constructor(randomSeed: number, size: number) {
    this.network = new VirtualNetwork({ randomSeed });
    this.random = seededRandom(randomSeed);
    const address = (index: number) => parseAddress(`10.0.${index >> 8}.${index & 255}:7000`)!;
    for (let i = 0; i < size; i++) {
      this.peers.push(this.network.start<TreeCore, never>(address(i), (effects) => new TreeCore(i, effects)));
    }
    const linked = new Set<string>();
    const link = (a: number, b: number) => {
      const key = a < b ? `${a}-${b}` : `${b}-${a}`;
      if (a === b || linked.has(key)) return;
      linked.add(key);
      this.peers[a]!.call((core) => core.connect(address(b)));
    };
    for (let i = 0; i < size; i++) {
      link(i, (i + 1) % size);
      link(i, this.random.below(size));
    }
    this.network.run(1_000);
  }

  publish(from: number, { runMs = 1_500, payloadBytes = 0 } = {}): string {
    const key = this.peers[from]!.call((core, now) => core.publish(now, payloadBytes));
    this.network.run(runMs);
    return key;
  }

  /** Messages of a type that all peers together have sent. */
  sent(type: Message["type"]): number {
    return this.peers.reduce((sum, { core }) => sum + (core.sent.get(type) ?? 0), 0);
  }

  get duplicates(): number {
    return this.peers.reduce((sum, { core }) => sum + core.duplicates, 0);
  }

  /** Living peers, the origin left out, that have not got a message. */
  lacking(key: string, origin: number): number {
    return this.peers.filter(({ alive, core }, index) => alive && index !== origin && !core.delivered.has(key)).length;
  }

  lastHop(key: string): number {
    return Math.max(...this.peers.map(({ core }) => core.delivered.get(key) ?? 0));
  }
}
