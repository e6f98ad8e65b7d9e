/** Core-level tests of complete peers, without the API. They can restart with another id, address or clock skew. */

import { type PeerTuning, peerConfig } from "../../../src/protocol/core/config.ts";
import type { LinkId } from "../../../src/protocol/core/effects.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import type { MessageId } from "../../../src/protocol/core/model/batch.ts";
import type { PeerId } from "../../../src/protocol/core/model/identity.ts";
import type { Message } from "../../../src/protocol/core/model/message.ts";
import { PeerCore } from "../../../src/protocol/core/peer-core.ts";
import type { PeerEvent } from "../../../src/protocol/core/peer-events.ts";
import { sample } from "../../../src/protocol/core/random.ts";
import type { PeerEffects } from "../../../src/protocol/core/wiring/components.ts";
import { virtualClassicSide } from "../../../src/sim/classic-side.ts";
import { SkewedCore } from "../../../src/sim/scenario/skewed-core.ts";
import { addressOf, randomId } from "../numbered.ts";
import { type Member, World, type WorldOptions } from "./world.ts";

export interface TestPeer extends Member<PeerCore, PeerEvent> {
  readonly id: PeerId;
  readonly epoch: number;
  /** Its clock skew. It may only grow. */
  readonly clock: { aheadMs: number };
  readonly effects: PeerEffects;
  /** Keys of messages (`origin/epoch/seq`), as they arrived. */
  readonly arrived: string[];
  /** The same keys, in the order of delivery. */
  readonly ordered: string[];
}

export interface StartOptions {
  readonly id?: PeerId;
  readonly address?: Address;
  readonly epoch?: number;
  readonly aheadMs?: number;
  readonly network?: string;
  /**
   * The contacts to dial. Default without seeds: three, since one may be cut off, stopped or killed before it answers.
   */
  readonly peers?: readonly Address[];
  readonly tuning?: PeerTuning;
  /** Whether its setup was slow. */
  readonly isOverloaded?: boolean;
}

/** A real peer that also sends its neighbors whatever frames the test injects. */
export interface Foe extends TestPeer {
  say(messages: readonly Message[]): void;
}

/** {@link peers} has only those that run. */
export class PeerWorld extends World<TestPeer> {
  readonly #tuning: PeerTuning;
  #addresses = 0;
  #token = 0;

  constructor(randomSeed: number, options: WorldOptions & { readonly tuning?: PeerTuning } = {}) {
    super(randomSeed, options);
    this.#tuning = options.tuning ?? {};
  }

  get addresses(): Address[] {
    return this.peers.map(({ address }) => address);
  }

  newAddress(): Address {
    return addressOf(++this.#addresses);
  }

  start(options: StartOptions = {}): TestPeer {
    const peer = this.#launch(options);
    this.peers.push(peer);
    return peer;
  }

  /** Starts peers one after the other, and lets the network settle. */
  grow(count: number, settleMs = 5_000): this {
    for (let i = 0; i < count; i++) {
      this.start();
      this.run(50);
    }
    this.run(settleMs);
    return this;
  }

  /** Starts a foe at 10.9.9.9:5000. It is not one of {@link peers}. */
  startFoe(peers = this.addresses): Foe {
    const foe = this.#launch({ id: "f0".repeat(16) as PeerId, address: "10.9.9.9:5000" as Address, peers });
    const { send } = foe.effects;
    const links = new Set<LinkId>();
    foe.effects.send = (link, message) => {
      // Only neighbors receive these frames.
      if (message.type === "probe" || message.type === "news") links.add(link);
      send(link, message);
    };
    const say = (messages: readonly Message[]) => {
      for (const message of messages) for (const link of links) send(link, message);
    };
    return { ...foe, say };
  }

  /** Returns the key of the message. */
  publish(by: TestPeer, bytes = 20): string {
    const seq = by.core.counters.published + 1;
    const contents = [{ topic: "t", payload: new Uint8Array(bytes).fill(seq) }];
    by.call((core, now) => core.publish(now, { token: ++this.#token, contents, allowAlone: true }));
    return keyOf({ origin: by.id, epoch: by.core.self.epoch, seq });
  }

  kill(peer: TestPeer): void {
    this.peers.splice(this.peers.indexOf(peer), 1);
    peer.process.crash();
  }

  /** Lets a peer leave gracefully. */
  leave(peer: TestPeer): void {
    peer.call((core, now) => core.leave(now));
    this.run(200);
    peer.process.crash("end");
    this.kill(peer);
  }

  /** What is wrong with the member lists. Each must hold just the running peers as alive, with their epochs. */
  directoryFaults(): string[] {
    const found: string[] = [];
    for (const { core, address: at } of this.peers) {
      const directory = new Map(core.peers().map((state) => [state.id, state]));
      for (const { id, epoch, address } of this.peers) {
        const state = directory.get(id);
        directory.delete(id);
        if (state?.status !== "alive") found.push(`${address} is ${state?.status ?? "unknown"} to ${at}`);
        else if (state.epoch !== epoch || state.address !== address)
          found.push(`${address} is known to ${at} by an earlier life`);
      }
      // Classic peers have no ID.
      directory.delete(undefined);
      for (const { status, address } of directory.values()) {
        if (status === "alive" || status === "suspect") found.push(`${address}, which is gone, is ${status} to ${at}`);
      }
    }
    return found;
  }

  /** Whether all member lists become correct within this time. */
  agreesWithin(limitMs: number): boolean {
    return this.network.runUntil(() => this.directoryFaults().length === 0, limitMs);
  }

  #launch(options: StartOptions): TestPeer {
    const { id = randomId(this.random), address = this.newAddress(), aheadMs = 0, network = "test" } = options;
    const { epoch = this.now + aheadMs, tuning = this.#tuning } = options;
    const seeds = [...this.seedAddresses];
    const peers = options.peers ?? (seeds.length > 0 ? [] : sample(this.random, this.addresses, 3));
    const arrived: string[] = [];
    const ordered: string[] = [];
    let effects!: PeerEffects;
    const shifted = this.launch<SkewedCore, PeerEvent>(address, (given, random) => {
      effects = {
        dial: (to, dialect) => given.dial(to, dialect),
        send: (link, message) => given.send(link, message),
        end: (link) => given.end(link),
        close: (link) => given.close(link),
        notify: (event) => given.notify(event),
        arrived: ({ messages }) => arrived.push(...messages.map(keyOf)),
        ordered: ({ messages }) => ordered.push(...messages.map(keyOf)),
      };
      const self = { contact: { id, address }, epoch, network };
      return new SkewedCore(new PeerCore(self, peerConfig(tuning), virtualClassicSide, random, effects), aheadMs);
    });
    const clock = shifted.core;
    const call: TestPeer["call"] = (input) => shifted.call(({ core }, now) => input(core, now + clock.aheadMs));
    call((core, now) => core.start(now, { seeds, peers, isOverloaded: options.isOverloaded ?? false }));
    return { ...shifted, core: clock.core, call, id, epoch, clock, effects, arrived, ordered };
  }
}

/** The membership events that a peer has emitted. */
export function newsOf({ events }: TestPeer): { type: string; at: number; id: PeerId | undefined }[] {
  return events.flatMap((event) => ("peer" in event ? [{ type: event.type, at: event.at, id: event.peer.id }] : []));
}

function keyOf({ origin, epoch, seq }: MessageId): string {
  return `${origin}/${epoch}/${seq}`;
}
