import type { Contact } from "../model/identity.ts";
import type { Message } from "../model/message.ts";
import { jittered, nearly, sample } from "../random.ts";
import { IdleDetector } from "../timing/idle-detector.ts";
import type { Timer } from "../timing/timers.ts";
import { dialUnlessLinked, type OverlayContext } from "./overlay-context.ts";

/**
 * Time between shuffles, ±25 %, which determines how fast dead peers leave the passive view. It is four times as long
 * while no peer joins or leaves.
 */
const shuffleMs = 10_000;
/**
 * Time between shuffles while this peer shuffles with all contacts. It leaves capacity for dials in search of
 * neighbors.
 */
const hurryMs = 250;
/**
 * A new peer's first neighbors may all be near each other. So after this time, when its views have filled, it replaces
 * one of them with a random peer.
 */
const exchangeAfterMs = 5_000;

/**
 * Keeps the passive view fresh, by exchanging contacts with a random peer at intervals.
 *
 * HyParView shuffles by random walks. Here a shuffle uses a new link, as in CYCLON (Voulgaris, Gavidia, van Steen,
 * 2005), which also shows whether the contact is alive and how far away it is. Shuffles slow down while the network is
 * idle, and speed up after the loss of half the neighbors.
 *
 * Specification: docs/internals/protocol/membership.md, "Neighbors".
 */
export class Shuffler {
  readonly #context: OverlayContext;
  readonly #timer: Timer;
  readonly #idleDetector = new IdleDetector();
  /** Contacts to shuffle with next. */
  #toShuffle: Contact[] = [];
  /** The first shuffle after this time replaces a neighbor, see {@link exchangeAfterMs}. */
  #exchangeAt = 0;

  constructor(context: OverlayContext) {
    this.#context = context;
    this.#timer = context.io.timers.add("shuffle-contacts", (now) => this.#shuffleNext(now));
  }

  start(now: number): void {
    this.markActive(now);
    this.#exchangeAt = now + exchangeAfterMs;
  }

  stop(): void {
    this.#timer.clear();
  }

  /**
   * After a mass failure, a peer whose contacts are all dead stays isolated until it is dialed. To find such peers,
   * this shuffles with every contact in quick succession.
   */
  shuffleWithAll(now: number): void {
    const { views, io } = this.#context;
    this.#toShuffle = views.withOusted();
    this.#timer.setBy(now + jittered(io.random, hurryMs));
  }

  /** A peer has joined, left or failed somewhere. If nothing had changed for long, the next shuffle comes sooner. */
  markActive(now: number): void {
    // Choose a random time, so that peers that start together do not shuffle together.
    if (this.#idleDetector.markActive(now)) this.#timer.setBy(now + this.#context.io.random.below(shuffleMs));
  }

  /**
   * Shuffles with the given contact, or else with a neighbor. In a large network the member list already provides
   * enough contacts, so a shuffle is worth a new connection only if it may find a nearer neighbor.
   */
  shuffle(now: number, contact: Contact | undefined): void {
    const { io, views, sources } = this.#context;
    const [neighbor] = sample(io.random, views.neighbors, 1);
    // A busy peer does not look for nearer neighbors, because its shuffles would keep dialing.
    const isWorthDial = views.hasFarNeighbors(now) && io.admission.permits("optional");
    if (contact !== undefined && (isWorthDial || !sources.isLarge?.()))
      dialUnlessLinked(now, this.#context, "shuffle", contact);
    else if (neighbor !== undefined) io.send(neighbor.link, this.createShuffle());
  }

  createShuffle(): Message {
    return { type: "shuffle", contacts: this.#context.views.pickForShuffle() };
  }

  #shuffleNext(now: number): void {
    const { io, handshakes, views } = this.#context;
    const { random } = io;
    const next = this.#toShuffle.pop();
    const pauseMs = nearly(random, shuffleMs * this.#idleDetector.factor(now));
    this.#timer.setWithSlack(now, now + (next === undefined ? pauseMs : jittered(random, hurryMs)));
    // While the search waits for a slow contact, a shuffle would only queue at further slow contacts.
    const contact = next ?? (handshakes.isSearchSlow(now) ? undefined : views.anyContact());
    // A busy peer keeps its first neighbors. In a mass start, most new peers would otherwise dial once more.
    const isExchange = views.isFull && now >= this.#exchangeAt && io.admission.permits("optional");
    if (contact === undefined || !isExchange) this.shuffle(now, contact);
    else {
      this.#exchangeAt = Number.POSITIVE_INFINITY;
      dialUnlessLinked(now, this.#context, "call", contact);
    }
  }
}
