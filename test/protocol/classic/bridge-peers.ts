/**
 * A mixed network in virtual time: classic peers, and Hearsay peers with a real classic side and a stub native side.
 */

import type { ClassicMessage, ClassicSide } from "../../../src/protocol/core/classic.ts";
import type { Dialect, DownReason, Effects, LinkId } from "../../../src/protocol/core/effects.ts";
import { type Address, splitAddress } from "../../../src/protocol/core/model/address.ts";
import { type Batch, NewBatch } from "../../../src/protocol/core/model/batch.ts";
import { parsePeerId } from "../../../src/protocol/core/model/identity.ts";
import type { NativeGossip } from "../../../src/protocol/core/model/message.ts";
import type { PeerEvent } from "../../../src/protocol/core/peer-events.ts";
import { type Random, sample } from "../../../src/protocol/core/random.ts";
import { virtualClassicSide } from "../../../src/sim/classic-side.ts";
import type { AnyMessage } from "../../../src/sim/virtual-peer.ts";
import { OriginalSeedCore, type SpeakingCore, ToyCore } from "../../support/core/toy-cores.ts";
import { type Member, seedAddress } from "../../support/core/world.ts";
import type { Graph } from "../../support/graph.ts";
import { ClassicWorld } from "./classic-peers.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** The longest delay of each copy of a native message. It often exceeds that of the path through classic peers. */
const nativeDelayMaxMs = 1_000;

/** A Hearsay peer: a real classic side, and a native side that floods over links to everybody. */
class ToyPeer extends ToyCore {
  readonly side: ClassicSide;
  /** Every message that the application got, in order. */
  readonly delivered: Batch[] = [];
  /** How often each classic peer was asked for a link. */
  readonly asked = new Map<Address, number>();
  readonly #address: Address;
  readonly #links = new Set<LinkId>();
  readonly #dialed = new Map<LinkId, Address>();
  readonly #seen = new Set<string>();
  readonly #random: Random;
  #outgoing: { readonly at: number; readonly link: LinkId; readonly batch: Batch }[] = [];
  #seq = 0;

  constructor(
    address: Address,
    effects: Effects<AnyMessage, never>,
    random: Random,
    hearsayPeers: () => Iterable<Address>,
  ) {
    super(effects);
    this.#random = random;
    this.#address = address;
    const classicEffects: Effects<ClassicMessage, PeerEvent> = {
      dial: (to, dialect) => {
        const link = effects.dial(to, dialect);
        this.#dialed.set(link, to);
        return link;
      },
      send: (link, message) => {
        if (message.type === "connect-request") {
          const to = this.#dialed.get(link)!;
          this.asked.set(to, (this.asked.get(to) ?? 0) + 1);
        }
        effects.send(link, message);
      },
      end: (link) => effects.end(link),
      close: (link) => effects.close(link),
      notify: () => {},
    };
    this.side = virtualClassicSide(address, {
      effects: classicEffects,
      random,
      hearsayPeers,
      members: hearsayPeers,
      emit: (now, event) => {
        if (event.type === "classic-message") this.#take(now, event.batch);
      },
    });
  }

  override get nextWake(): number {
    return this.#outgoing.reduce((next, { at }) => Math.min(next, at), this.side.nextWake);
  }

  start(now: number, natives: readonly Address[], seeds: readonly Address[]): void {
    this.side.start(now, seeds);
    for (const native of natives) if (native !== this.#address) this.effects.dial(native, "native");
  }

  publish(now: number, payload: string): Batch {
    const head = {
      origin: parsePeerId(splitAddress(this.#address).port.toString(16).padStart(32, "a"))!,
      epoch: 1,
      seq: ++this.#seq,
      publishedAt: now,
      address: this.#address,
    };
    const batch = new NewBatch(head, [{ topic: "news", payload: encoder.encode(payload) }]);
    this.#take(now, batch);
    return batch;
  }

  override linkUp(now: number, link: LinkId, remote: Address, dialect: Dialect): void {
    if (dialect === "classic") this.side.linkUp(now, link, remote, dialect);
    else this.#links.add(link);
  }

  override linkEnded(now: number, link: LinkId): void {
    if (this.side.owns(link)) this.side.linkEnded(now, link);
    else if (this.#links.delete(link)) this.effects.close(link);
  }

  override linkDown(now: number, link: LinkId, reason: DownReason): void {
    if (this.side.owns(link)) this.side.linkDown(now, link, reason);
    else this.#links.delete(link);
  }

  override receive(now: number, link: LinkId, message: AnyMessage): void {
    if (this.#links.has(link)) this.#take(now, (message as NativeGossip).batch);
    else this.side.receive(now, link, message as ClassicMessage);
  }

  override wake(now: number): void {
    if (this.side.nextWake <= now) this.side.wake(now);
    const due = this.#outgoing.filter(({ at }) => at <= now);
    this.#outgoing = this.#outgoing.filter(({ at }) => at > now);
    for (const { link, batch } of due) {
      if (this.#links.has(link)) {
        this.effects.send(link, { type: "gossip", tree: batch.origin, round: 1, batch });
      }
    }
  }

  #take(now: number, batch: Batch): void {
    const { origin, epoch, seq } = batch;
    const key = `${origin} ${epoch} ${seq}`;
    if (this.#seen.has(key)) return;
    this.#seen.add(key);
    this.delivered.push(batch);
    for (const link of this.#links) {
      this.#outgoing.push({ at: now + this.#random.below(nativeDelayMaxMs), link, batch });
    }
    this.side.spread(now, batch, 0);
  }
}

/** A seed that lists each peer once, and hangs up when the other side does. */
class ToySeed extends OriginalSeedCore {
  override linkEnded(_now: number, link: LinkId): void {
    this.effects.close(link);
  }

  override add(peer: Address): void {
    if (!this.list.includes(peer)) super.add(peer);
  }
}

type Hearsay = Member<ToyPeer>;

const secondMs = 1_000;

/** {@link peers} has the classic ones. */
export class MixedWorld extends ClassicWorld {
  readonly seed = this.launch(seedAddress(0), (effects) => new ToySeed(effects));
  override readonly seedAddresses = [this.seed.address];
  readonly natives: Hearsay[] = [];
  readonly #isNative = new Set<Address>();
  #ticks = 0;

  /** @param knownMax - how many Hearsay peers it knows, drawn when it starts. Default: all live ones */
  startNative(knownMax?: number): Hearsay {
    const living = () => this.aliveNatives.map((peer) => peer.address);
    const drawn = knownMax === undefined ? undefined : sample(this.random, living(), knownMax);
    const peer = this.#startNative(this.newAddress(), () => drawn ?? living(), drawn === undefined ? living() : []);
    this.#renew(peer);
    return peer;
  }

  /** Starts Hearsay peers that already know each other, so that none ever believes that it is the only one. */
  startNatives(count: number): void {
    const addresses = Array.from({ length: count }, () => this.newAddress());
    for (const address of addresses) this.#startNative(address, () => addresses, addresses);
    for (const peer of this.natives) this.#renew(peer);
  }

  /** Starts both kinds of peers in random order, up to `gapMaxMs` apart. */
  startMix(natives: number, classics: number, gapMaxMs: number): void {
    const kinds = Array.from({ length: natives + classics }, (_, i) => i < natives);
    for (const isNative of sample(this.random, kinds, kinds.length)) {
      if (isNative) this.startNative();
      else this.startPeer();
      this.run(this.random.below(gapMaxMs + 1));
    }
  }

  /** Starts the model of an original peer, which the seed has on its list. */
  startListed(address: string): Member<SpeakingCore> {
    const original = this.startSpeaker(address);
    this.seed.core.add(original.address);
    return original;
  }

  /** Every Hearsay peer renews its registration each ten seconds, a tenth of them each second. */
  override run(forMs: number): void {
    for (const end = this.now + forMs; this.now < end;) {
      super.run(Math.min(secondMs - (this.now % secondMs), end - this.now));
      if (this.now % secondMs !== 0) continue;
      this.#ticks++;
      for (const [index, peer] of this.natives.entries()) {
        if ((index + this.#ticks) % 10 === 0 && peer.process.alive && !peer.process.frozen) this.#renew(peer);
      }
    }
  }

  get aliveNatives(): Hearsay[] {
    return this.natives.filter(({ process }) => process.alive);
  }

  /** The live Hearsay peers count as fully linked, because their native overlay is connected. */
  override graph(): Graph<Address> {
    const natives = this.aliveNatives.map(({ address }) => address);
    const graph = new Map(super.graph());
    for (const { address, core } of this.aliveNatives) {
      graph.set(address, [...natives, ...core.side.neighbors().map((neighbor) => neighbor.address)]);
    }
    return graph;
  }

  /** Registers a Hearsay peer and passes it up to 32 classic peers, as a real native side would. */
  #renew(peer: Hearsay): void {
    this.seed.core.add(peer.address);
    const classic = this.seed.core.list.filter((other) => !this.#isNative.has(other));
    peer.call((core, now) => core.side.know(now, sample(this.random, classic, 32)));
  }

  #startNative(address: Address, known: () => Iterable<Address>, linked: readonly Address[]): Hearsay {
    const peer = this.launch(address, (effects, random) => new ToyPeer(address, effects, random, known));
    peer.call((core, now) => core.start(now, linked, [this.seed.address]));
    this.natives.push(peer);
    this.#isNative.add(address);
    return peer;
  }
}

/** The messages that a Hearsay peer's application received, as comparable lines. */
export function linesOf(peer: Hearsay): string[] {
  return peer.core.delivered
    .flatMap(({ messages }) => messages)
    .map(({ topic, payload }) => `${topic}: ${decoder.decode(payload)}`);
}
