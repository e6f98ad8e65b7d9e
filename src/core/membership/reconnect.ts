/**
 * Finds lost parts of the network. HyParView cannot do that: after a partition both parts repair themselves, all peers
 * are full, and nothing joins the parts again.
 *
 * So a peer remembers addresses where a peer should be: those of lost neighbors, and those it was started with, if it
 * knows no peer there. It dials these addresses for a day, with growing pauses. One link between two parts joins them.
 */

import type { Address } from "../address.js";
import type { Contact, Neighbor } from "../identity.js";
import type { Handshake, Handshakes } from "../links/handshake.js";
import type { PartIo } from "../part.js";
import { jittered } from "../random.js";
import type { Timer } from "../timers.js";

/** The most addresses remembered. */
const placesMax = 32;
/** The pause between two dials of an address is this share of the time since the loss. */
const pauseShare = 1 / 5;
/** The shortest pause between two dials of an address. */
const pauseMinMs = 1_000;
/** The longest pause between two dials of an address. Several peers of each part dial, so they meet much sooner. */
const pauseMaxMs = 480_000;
/** An address is forgotten after this time. */
const forgetMs = 86_400_000;
/** The pause before a start address is dialed for the first time. By then a peer that can join knows all others. */
const settledMs = 8_000;

/** Questions of {@link Reconnect} to other parts. */
export interface ReconnectQuestions {
  /** All peers that are alive, as far as this one knows. */
  known(): Iterable<Contact>;
  /** Whether `known` is the whole network. If not, an unknown peer may still belong to this part of the network. */
  readonly knowsAll: boolean;
}

/** A peer should be at this address. */
interface Place {
  /** The neighbor that was lost; undefined if no peer has been seen there yet. */
  readonly lost: Neighbor | undefined;
  readonly since: number;
  callAt: number;
  calls: number;
}

/** One peer's search for lost parts of the network. */
export class Reconnect {
  readonly #handshakes: Handshakes;
  readonly #ask: ReconnectQuestions;
  readonly #io: PartIo<never>;
  readonly #timer: Timer;
  /** Oldest first. */
  readonly #places = new Map<Address, Place>();

  constructor(handshakes: Handshakes, ask: ReconnectQuestions, io: PartIo<never>) {
    this.#handshakes = handshakes;
    this.#ask = ask;
    this.#io = io;
    this.#timer = io.timers.add("redial-lost-peers", (now) => this.timeout(now));
  }

  /** Remembers addresses where peers should be. */
  expect(now: number, addresses: readonly Address[]): void {
    for (const address of addresses) {
      if (this.#places.size < placesMax && !this.#places.has(address)) this.#add(now, address, settledMs);
    }
  }

  /** Remembers a neighbor whose link broke. */
  lost(now: number, neighbor: Neighbor): void {
    this.found(neighbor.contact);
    const [oldest] = this.#places.keys();
    if (this.#places.size >= placesMax) this.#places.delete(oldest!);
    this.#add(now, neighbor.contact.address, pauseMinMs, neighbor);
  }

  /** Forgets a peer that is a neighbor now, or an address without a peer of this network. */
  found({ id, address }: Partial<Contact>): void {
    for (const [place, { lost }] of this.#places) {
      if (place === address || (lost !== undefined && lost.contact.id === id)) this.#places.delete(place);
    }
  }

  /** A dialed peer has answered. @returns whether it is in another part of the network; if not, forgets its address */
  answered({ address, epoch, contact }: Handshake): boolean {
    const place = this.#places.get(address);
    if (place === undefined) return false;
    const { lost, calls } = place;
    const isCutOff =
      lost === undefined
        ? // Without full directories nearly all peers are unknown. Thousands of them must not link to the same three.
          (calls > 1 || this.#ask.knowsAll) && !this.#isKnown(({ id }) => id === contact!.id)
        : // A restarted process has joined by itself.
          lost.contact.id === contact!.id && lost.epoch === epoch;
    if (!isCutOff) this.#places.delete(address);
    return isCutOff;
  }

  leave(): void {
    this.#timer.clear();
  }

  /** Dials all addresses that are due. */
  timeout(now: number): void {
    for (const [address, place] of this.#places) {
      if (place.callAt > now) continue;
      const { lost, since } = place;
      const pauseMs = Math.min(pauseMaxMs, Math.max(pauseMinMs, Math.ceil((now - since) * pauseShare)));
      place.callAt = now + jittered(this.#io.random, pauseMs);
      if (now - since > forgetMs || (lost === undefined && this.#isKnown((one) => one.address === address))) {
        this.#places.delete(address);
      } else if (this.#handshakes.all.every((one) => one.address !== address)) {
        if (this.#handshakes.dial(now, "recall", lost?.contact ?? address)) place.calls++;
      }
    }
    this.#setTimer();
  }

  #add(now: number, address: Address, pauseMs: number, lost?: Neighbor): void {
    this.#places.set(address, { lost, since: now, callAt: now + jittered(this.#io.random, pauseMs), calls: 0 });
    this.#setTimer();
  }

  #isKnown(isIt: (one: Contact) => boolean): boolean {
    for (const one of this.#ask.known()) if (isIt(one)) return true;
    return false;
  }

  #setTimer(): void {
    this.#timer.set(Math.min(...[...this.#places.values()].map(({ callAt }) => callAt)));
  }
}
