/** Peers that run only the broadcast. Their links are fixed, and last until they break. */

import { peerDefaults } from "../../../src/protocol/core/config.ts";
import type { Effects, LinkId } from "../../../src/protocol/core/effects.ts";
import { History } from "../../../src/protocol/core/history/history.ts";
import { RepairFetcher } from "../../../src/protocol/core/history/repair-fetcher.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import { NewBatch } from "../../../src/protocol/core/model/batch.ts";
import type { Neighbor, PeerId } from "../../../src/protocol/core/model/identity.ts";
import type { Message } from "../../../src/protocol/core/model/message.ts";
import { Plumtree, type PlumtreeEvent } from "../../../src/protocol/core/plumtree/plumtree.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import type { AnyMessage } from "../../../src/sim/virtual-peer.ts";
import { addressOf, neighborOf, spreadIdOf } from "../numbered.ts";
import { ToyCore } from "./toy-cores.ts";
import { type Member, World } from "./world.ts";

class TreeCore extends ToyCore {
  readonly broadcast: Plumtree;
  /** The hops of each message that has arrived. */
  readonly delivered = new Map<string, number>();
  duplicates = 0;
  readonly #self: PeerId;
  readonly #neighbors = new Map<LinkId, Neighbor>();
  readonly #bySlot: Neighbor[] = [];
  readonly #history = new History(peerDefaults.history);
  #seq = 0;

  constructor(index: number, effects: Effects<AnyMessage, never>) {
    super(effects);
    this.#self = spreadIdOf(index);
    const fetch = new RepairFetcher(this.#history, this.timing);
    const io = this.partIo<PlumtreeEvent>(seededRandom(index), (_now, event) => this.#on(event));
    this.broadcast = new Plumtree(this.#self, peerDefaults.broadcast, this.#history, fetch, {
      ...io,
      neighbors: this.#bySlot,
    });
  }

  #on(event: PlumtreeEvent): void {
    if (event.type === "duplicate") this.duplicates++;
    if (event.type !== "delivered") return;
    const key = `${event.batch.origin}/${event.batch.seq}`;
    if (this.delivered.has(key)) throw new Error(`${key} was delivered twice`);
    this.delivered.set(key, event.round);
  }

  publish(now: number, payloadBytes: number): string {
    const seq = ++this.#seq;
    const address = "127.0.0.1:6001" as Address;
    const head = { origin: this.#self, epoch: 1, seq, publishedAt: now, address };
    this.broadcast.publish(now, new NewBatch(head, [{ topic: "t", payload: new Uint8Array(payloadBytes) }]));
    return `${this.#self}/${seq}`;
  }

  override linkUp(_now: number, link: LinkId): void {
    const taken = [...this.#neighbors.values()].map(({ slot }) => slot);
    let slot = 0;
    while (taken.includes(slot)) slot++;
    const neighbor = neighborOf(slot, link);
    this.#neighbors.set(link, neighbor);
    this.#bySlot.splice(slot, 0, neighbor);
    this.broadcast.neighborUp(neighbor);
  }

  override linkEnded(now: number, link: LinkId): void {
    this.effects.close(link);
    this.linkDown(now, link);
  }

  override linkDown(now: number, link: LinkId): void {
    const neighbor = this.#neighbors.get(link);
    if (neighbor === undefined) return;
    this.#neighbors.delete(link);
    this.#bySlot.splice(this.#bySlot.indexOf(neighbor), 1);
    this.broadcast.neighborDown(now, neighbor);
  }

  override receive(now: number, link: LinkId, message: Message): void {
    const neighbor = this.#neighbors.get(link);
    if (neighbor === undefined) return;
    if (message.type !== "want") this.broadcast.receive(now, neighbor, message as Parameters<Plumtree["receive"]>[2]);
    else {
      const { origin, epoch, seqs } = message;
      for (let i = 0; i < seqs.length; i += 2) {
        for (let seq = seqs[i]!; seq <= seqs[i + 1]!; seq++) {
          const kept = this.#history.get({ origin, epoch, seq });
          if (kept === undefined) continue;
          this.effects.send(link, { type: "repair", ageMs: 0, round: kept.round + 1, batch: kept.batch });
        }
      }
    }
  }
}

export class Forest extends World<Member<TreeCore>> {
  readonly #sent: Message[];

  /** Builds a ring, and adds two random links per peer, for about four in all. */
  constructor(randomSeed: number, size: number) {
    const sent: Message[] = [];
    const recheck = (message: AnyMessage) => {
      sent.push(message as Message);
      return message;
    };
    super(randomSeed, { network: { recheck } });
    this.#sent = sent;
    for (let i = 0; i < size; i++) this.peers.push(this.launch(addressOf(i), (effects) => new TreeCore(i, effects)));
    const linked = new Set<string>();
    const link = (a: number, b: number) => {
      const key = a < b ? `${a}-${b}` : `${b}-${a}`;
      if (a === b || linked.has(key)) return;
      linked.add(key);
      this.peers[a]!.call((core) => core.effects.dial(addressOf(b)));
    };
    for (let i = 0; i < size; i++) {
      link(i, (i + 1) % size);
      link(i, this.random.below(size));
    }
    this.run(1_000);
  }

  publish(from: number, { runMs = 1_500, payloadBytes = 0 } = {}): string {
    const key = this.peers[from]!.call((core, now) => core.publish(now, payloadBytes));
    this.run(runMs);
    return key;
  }

  /** Messages of a type that all peers together have sent. */
  sent(type: Message["type"]): number {
    return this.#sent.filter((message) => message.type === type).length;
  }

  /** Bytes of payload that all peers together have sent. */
  get sentBytes(): number {
    return this.#sent.reduce((sum, message) => sum + ("batch" in message ? message.batch.payloadBytes : 0), 0);
  }

  get duplicates(): number {
    return this.peers.reduce((sum, { core }) => sum + core.duplicates, 0);
  }

  /** The number of live peers, other than the origin, that lack a message. */
  lacking(key: string, origin: number): number {
    return this.peers.filter(
      ({ process, core }, index) => process.alive && index !== origin && !core.delivered.has(key),
    ).length;
  }

  lastHop(key: string): number {
    return Math.max(...this.peers.map(({ core }) => core.delivered.get(key) ?? 0));
  }
}
