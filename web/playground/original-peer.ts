/**
 * The original classic peer, with its faults (see `docs/classic.md`). Hearsay's own classic peer (`src/protocol/classic/`)
 * speaks the same protocol without these faults:
 *
 * - A refused connect request still counts as a link, so some links work in one direction only.
 * - A peer that loses its neighbors does not look for new ones.
 * - Liveness tests run one after the other, without a timeout.
 */

import { composeGossip } from "../../src/protocol/classic/texts.ts";
import { type ClassicMessage, classicTimestamp, type Gossip } from "../../src/protocol/core/classic.ts";
import type { Core, DownReason, Effects, LinkId } from "../../src/protocol/core/effects.ts";
import { type Address, joinAddress, splitAddress } from "../../src/protocol/core/model/address.ts";
import { type Random, sample } from "../../src/protocol/core/random.ts";

/** Events of an original peer. */
export type OriginalEvent =
  | { readonly type: "joined" }
  | { readonly type: "linked" | "unlinked" | "silent" | "alive" | "dead"; readonly peer: Address }
  | { readonly type: "gossip"; readonly gossip: Gossip; readonly isOwn: boolean };

const neighborsMax = 4;
const probeIntervalMs = 13_000;
const silencesMax = 3;

/** A message that has its own connection. `answered` gets undefined if the connection ends without an answer. */
interface Call {
  readonly message: ClassicMessage;
  readonly answered: ((now: number, answer: ClassicMessage | undefined) => void) | undefined;
}

/** One original peer, as a core for the simulator. */
export class OriginalPeer implements Core<ClassicMessage> {
  readonly #own: Address;
  readonly #random: Random;
  readonly #effects: Effects<ClassicMessage, OriginalEvent>;
  readonly #calls = new Map<LinkId, Call>();
  /** For each neighbor, the number of unanswered tests in a row. */
  readonly #neighbors = new Map<Address, number>();
  readonly #seen = new Set<string>();
  #seeds: readonly Address[] = [];
  #union = new Set<Address>();
  #unanswered = 0;
  #sequence = 0;
  #nextRoundAt = Number.POSITIVE_INFINITY;

  constructor(own: Address, random: Random, effects: Effects<ClassicMessage, OriginalEvent>) {
    this.#own = own;
    this.#random = random;
    this.#effects = effects;
  }

  get nextWake(): number {
    return this.#nextRoundAt;
  }

  /** Whether it refuses connect requests. */
  get isFull(): boolean {
    return this.#neighbors.size >= neighborsMax;
  }

  /** Registers with a majority of the seeds. */
  start(_now: number, seeds: readonly Address[]): void {
    this.#seeds = sample(this.#random, seeds, Math.floor(seeds.length / 2) + 1);
    this.#unanswered = this.#seeds.length;
    for (const seed of this.#seeds) {
      this.#send(seed, { type: "registration", address: this.#own }, (now, answer) => {
        if (answer?.type === "peer-list") for (const peer of answer.peers) this.#union.add(peer);
        if (--this.#unanswered === 0) this.#link(now);
      });
    }
  }

  /** Publishes a new message. */
  publish(now: number, body: string): void {
    const gossip = composeGossip(classicTimestamp(now, this.#sequence++), this.#own, body);
    this.#onGossip(gossip, true);
  }

  linkUp(_now: number, link: LinkId): void {
    const call = this.#calls.get(link);
    if (call === undefined) return;
    this.#effects.send(link, call.message);
    if (call.answered !== undefined) return;
    this.#calls.delete(link);
    this.#effects.close(link);
  }

  linkEnded(now: number, link: LinkId): void {
    this.linkDown(now, link, "closed");
    this.#effects.close(link);
  }

  linkDown(now: number, link: LinkId, _reason: DownReason): void {
    const call = this.#calls.get(link);
    this.#calls.delete(link);
    call?.answered?.(now, undefined);
  }

  receive(now: number, link: LinkId, message: ClassicMessage): void {
    const call = this.#calls.get(link);
    if (call !== undefined) {
      this.#calls.delete(link);
      this.#effects.close(link);
      call.answered?.(now, message);
    } else if (message.type === "connect-request") {
      if (this.isFull) {
        this.#effects.close(link);
        return;
      }
      this.#effects.send(link, { type: "connect-accepted" });
      this.#add(message.from);
    } else if (message.type === "liveness-request") {
      const { timestamp, ip } = message;
      this.#effects.send(link, { type: "liveness-reply", timestamp, ip, ownIp: splitAddress(this.#own).ip });
    } else if (message.type === "gossip") this.#onGossip(message, false);
  }

  wake(now: number): void {
    this.#nextRoundAt = Number.POSITIVE_INFINITY;
    this.#test(now, [...this.#neighbors.keys()]);
  }

  #link(now: number): void {
    const others = [...this.#union].filter((peer) => peer !== this.#own);
    const wanted = Math.min(1 + this.#random.below(Math.max(1, others.length)), neighborsMax);
    for (const peer of sample(this.#random, others, wanted)) {
      // The peer is added even if it refused: this is how the original behaves.
      this.#send(peer, { type: "connect-request", from: this.#own }, () => this.#add(peer));
    }
    this.#effects.notify({ type: "joined" });
    this.#nextRoundAt = now;
  }

  #add(peer: Address): void {
    if (this.#neighbors.has(peer)) return;
    this.#neighbors.set(peer, 0);
    this.#effects.notify({ type: "linked", peer });
  }

  /** Tests neighbors one after the other. One that does not answer keeps the rest waiting. */
  #test(now: number, waiting: readonly Address[]): void {
    const [peer, ...rest] = waiting;
    if (peer === undefined) {
      this.#nextRoundAt = now + probeIntervalMs;
      return;
    }
    const ip = splitAddress(this.#own).ip;
    this.#send(peer, { type: "liveness-request", timestamp: classicTimestamp(now), ip }, (then, answer) => {
      this.#onProbeResult(then, peer, answer !== undefined);
      this.#test(then, rest);
    });
  }

  #onProbeResult(now: number, peer: Address, isAlive: boolean): void {
    const silences = isAlive ? 0 : (this.#neighbors.get(peer) ?? 0) + 1;
    this.#effects.notify({ type: isAlive ? "alive" : silences < silencesMax ? "silent" : "dead", peer });
    this.#neighbors.set(peer, silences);
    if (silences < silencesMax) return;
    this.#neighbors.delete(peer);
    this.#effects.notify({ type: "unlinked", peer });
    const report = { dead: peer, timestamp: classicTimestamp(now), reporterIp: splitAddress(this.#own).ip };
    for (const seed of this.#seeds) this.#send(seed, { type: "death-report", ...report }, undefined);
  }

  #onGossip(gossip: Gossip, isOwn: boolean): void {
    if (this.#seen.has(gossip.text)) return;
    this.#seen.add(gossip.text);
    this.#effects.notify({ type: "gossip", gossip, isOwn });
    for (const peer of this.#neighbors.keys()) this.#send(peer, gossip, undefined);
  }

  #send(to: Address, message: ClassicMessage, answered: Call["answered"]): void {
    this.#calls.set(this.#effects.dial(to, "classic"), { message, answered });
  }
}

/** The address of the peer with this number in the simulator. */
export function addressOf(number: number): Address {
  return joinAddress(`10.${(number >> 16) & 127}.${(number >> 8) & 255}.${number & 255}`, 5000)!;
}
