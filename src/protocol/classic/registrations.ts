/**
 * Registrations of a classic peer: with ⌊n/2⌋+1 of n seeds, so that any two peers share a seed.
 *
 * A seed that does not answer is replaced by another one. If it has answered before, it is asked again with growing
 * pauses: a restarted seed knows no peers until they register. Otherwise it is asked again only while the majority is
 * incomplete. Registrations are renewed, except with original seeds, which would list the peer twice.
 * A Hearsay seed closes the connection when the peer has ended its side, and an original never does.
 */

import type { ClassicPeerConfig } from "../core/classic.ts";
import { type Address, splitAddress } from "../core/model/address.ts";
import { nearly, type Random, sample } from "../core/random.ts";
import { backoffMs } from "../core/timing/backoff.ts";
import type { Exchanges, Failure, Outcome } from "./exchange.ts";
import { fromOutside, isLoopbackAddress, listFromOutside } from "./loopback.ts";

/** Maximum number of addresses remembered from one seed's list. */
const listMax = 10_000;

/** Answers of seeds. */
export type RegistrationsEvent =
  /** A seed answered a registration. `peers` is its list, which ends with this peer itself. */
  | { readonly type: "listed"; readonly seed: Address; readonly peers: readonly Address[]; readonly renewal: boolean }
  /** A seed did not answer. `answering`: number of seeds that do. `majority`: number of seeds that are needed. */
  | {
      readonly type: "seed-failed";
      readonly seed: Address;
      readonly failure: Failure;
      readonly answering: number;
      readonly majority: number;
      readonly retryInMs: number;
    };

/**
 * The first of several peers that start together gets an empty list, and the later peers may all choose each other as
 * neighbors. So the first peer renews its registration this soon. It then finds the others while they still replay
 * their first messages to a new neighbor.
 */
const firstRenewalMs = 1_000;

interface Seed {
  readonly address: Address;
  /** Whether the seed is being asked, or will be again. If not, it stands by to replace a seed that fails. */
  isChosen: boolean;
  /** Whether the seed is asked even beyond the majority: it has answered once, or was added for its own sake. */
  isKept: boolean;
  /** Whether a registration is waiting for its answer. */
  isAsked: boolean;
  /** Whether the seed answered the last request. */
  isRegistered: boolean;
  /** Whether the seed closed the connection after its last answer. */
  hasHungUp: boolean;
  /** Whether the seed's last answer was not to a renewal, and listed no other peer. */
  wasFirst: boolean;
  /** Failures in a row. */
  failures: number;
  /** When to ask the seed next. Infinity if it is being asked, is not needed, or is an original that has answered. */
  askAt: number;
  peers: readonly Address[];
  /** The loopback addresses in the seed's list, for which `peers` has the seed's IP. */
  translated: readonly Address[];
}

/** The seeds that a peer has registered with, and their answers. */
export class Registrations {
  readonly #exchanges: Exchanges;
  readonly #config: ClassicPeerConfig;
  readonly #random: Random;
  readonly #ownAddress: () => Address;
  readonly #emit: (now: number, event: RegistrationsEvent) => void;
  readonly #seeds = new Map<Address, Seed>();
  /** The result of {@link union}, which every search for neighbors needs. Undefined after a list has changed. */
  #union: readonly Address[] | undefined;

  /** @param ownAddress - returns the address to register */
  constructor(
    exchanges: Exchanges,
    config: ClassicPeerConfig,
    random: Random,
    ownAddress: () => Address,
    emit: (now: number, event: RegistrationsEvent) => void,
  ) {
    this.#exchanges = exchanges;
    this.#config = config;
    this.#random = random;
    this.#ownAddress = ownAddress;
    this.#emit = emit;
  }

  get isEmpty(): boolean {
    return this.#seeds.size === 0;
  }

  /** True when one seed has answered, and each of the others that were asked has answered or failed once. */
  get isSettled(): boolean {
    return this.#all.some(({ isRegistered }) => isRegistered) && !this.#all.some(isFirstAsked);
  }

  get nextWake(): number {
    let next = Number.POSITIVE_INFINITY;
    if (this.#seeds.size === 0) return next;
    for (const { askAt } of this.#seeds.values()) next = Math.min(next, askAt);
    return next;
  }

  /** Registers with a random majority of these seeds. */
  start(now: number, seeds: readonly Address[]): void {
    for (const address of seeds) this.#seeds.set(address, unasked(address));
    this.#choose(now);
  }

  /** Registers with one more seed, beyond the majority. Does nothing for a known seed. */
  add(now: number, address: Address): void {
    if (this.#seeds.has(address)) return;
    const seed = { ...unasked(address), isKept: true };
    this.#seeds.set(address, seed);
    this.#ask(now, seed);
  }

  /** Forgets a seed and its list. The registration there is not renewed. */
  remove(address: Address): void {
    this.#seeds.delete(address);
    this.#union = undefined;
  }

  /** All peers on the latest lists of the seeds, with this peer's own addresses. */
  union(): readonly Address[] {
    this.#union ??= [...new Set(this.#all.flatMap(({ peers }) => peers))];
    return this.#union;
  }

  /** The address under which a seed lists a peer. An original seed recognizes no other in a death report. */
  listedAs(seed: Address, peer: Address): Address {
    const { ip } = splitAddress(seed);
    return this.#seeds.get(seed)?.translated.find((listed) => fromOutside(listed, ip) === peer) ?? peer;
  }

  /** Removes a dead peer from the remembered lists. */
  forget(dead: Address): void {
    for (const seed of this.#all) seed.peers = seed.peers.filter((peer) => peer !== dead);
    this.#union = undefined;
  }

  wake(now: number): void {
    for (const seed of this.#seeds.values()) {
      if (seed.askAt > now) continue;
      if (seed.isKept || this.#missing > 0) this.#ask(now, seed);
      else {
        seed.isChosen = false;
        seed.askAt = Number.POSITIVE_INFINITY;
      }
    }
  }

  get #all(): Seed[] {
    return [...this.#seeds.values()];
  }

  get #majority(): number {
    return Math.floor(this.#seeds.size / 2) + 1;
  }

  /** How many seeds are missing for a majority, if all that are being asked answer. */
  get #missing(): number {
    return this.#majority - this.#all.filter(({ isRegistered, isAsked }) => isRegistered || isAsked).length;
  }

  /** Asks more seeds, until a majority has answered or may still answer. */
  #choose(now: number): void {
    const others = this.#all.filter(({ isChosen }) => !isChosen);
    for (const seed of sample(this.#random, others, this.#missing)) this.#ask(now, seed);
  }

  #ask(now: number, seed: Seed): void {
    seed.isChosen = true;
    seed.isAsked = true;
    seed.askAt = Number.POSITIVE_INFINITY;
    this.#exchanges.ask(now, {
      to: seed.address,
      message: { type: "registration", address: this.#ownAddress() },
      onOutcome: (at, outcome) => this.#answered(at, seed, outcome),
      onHangUp: (at, byRemote) => {
        // Only Hearsay seeds close the connection, but a busy one can close it too late. So renewals stop only if the
        // seed leaves it open twice in a row, which shows that the original program has replaced it.
        const { renewIntervalMs } = this.#config;
        const pauseMs = seed.wasFirst ? Math.min(firstRenewalMs, renewIntervalMs) : renewIntervalMs;
        if (byRemote || seed.hasHungUp) seed.askAt = at + this.#pause(pauseMs);
        seed.hasHungUp = byRemote;
      },
    });
  }

  #answered(now: number, seed: Seed, outcome: Outcome): void {
    const { address } = seed;
    seed.isAsked = false;
    if (outcome.type === "answered") {
      const listed = outcome.answer?.type === "peer-list" ? outcome.answer.peers : [];
      // An original seed hands out loopback addresses even to other machines. If it lists this peer under one too, it
      // stands behind a proxy, and its list says nothing about machines.
      const isTranslated = outcome.isOtherMachine && !isLoopbackAddress(listed.at(-1)!);
      const peers = isTranslated ? listFromOutside(listed, splitAddress(address).ip, Number.POSITIVE_INFINITY) : listed;
      seed.translated = isTranslated ? listed.slice(-listMax).filter(isLoopbackAddress) : [];
      const renewal = seed.isRegistered;
      seed.isRegistered = true;
      seed.isKept = true;
      seed.wasFirst = !renewal && peers.length <= 1;
      seed.failures = 0;
      seed.peers = peers.slice(-listMax);
      this.#union = undefined;
      this.#emit(now, { type: "listed", seed: address, peers, renewal });
      return;
    }
    const { retryMinMs, retryMaxMs, renewIntervalMs } = this.#config;
    // Cap the backoff at the renewal interval, so that a restarted seed knows all its peers after that time.
    const longestMs = Math.min(retryMaxMs, renewIntervalMs);
    const retryInMs = this.#pause(backoffMs(seed.failures, retryMinMs, longestMs));
    seed.isRegistered = false;
    seed.failures++;
    seed.askAt = now + retryInMs;
    this.#choose(now);
    const answering = this.#all.filter(({ isRegistered }) => isRegistered).length;
    const failure = outcome.type;
    this.#emit(now, { type: "seed-failed", seed: address, failure, answering, majority: this.#majority, retryInMs });
  }

  /** Adds jitter, so that peers that started together don't retry together. */
  #pause(longestMs: number): number {
    return nearly(this.#random, 0.8 * longestMs);
  }
}

function unasked(address: Address): Seed {
  return {
    address,
    isChosen: false,
    isKept: false,
    isAsked: false,
    isRegistered: false,
    hasHungUp: false,
    wasFirst: false,
    failures: 0,
    askAt: Number.POSITIVE_INFINITY,
    peers: [],
    translated: [],
  };
}

/** Whether a seed is being asked for the first time. */
function isFirstAsked({ isChosen, isRegistered, failures }: Seed): boolean {
  return isChosen && !isRegistered && failures === 0;
}
