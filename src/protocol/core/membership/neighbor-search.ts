import type { Handshake } from "../links/handshake.ts";
import type { Address } from "../model/address.ts";
import type { Contact, PeerId } from "../model/identity.ts";
import { recentContactsMax } from "../model/message.ts";
import { jittered } from "../random.ts";
import { backoffMs } from "../timing/backoff.ts";
import { TokenBucket } from "../timing/rate-limits.ts";
import type { Timer } from "../timing/timers.ts";
import type { OverlayContext } from "./overlay-context.ts";
import type { Shuffler } from "./shuffler.ts";

/** Simultaneous dials in search of neighbors. With two, a dial that hangs does not stop the search. */
const searchesMax = 2;
/**
 * A machine that is gone answers no dial, while even the kernel of a busy one does. So after this time without an
 * answer, the search *passes* a dial: it leaves it open, and dials other contacts meanwhile. The time is the connection
 * attempt delay of Happy Eyeballs (RFC 8305).
 */
const passAfterMinMs = 250;
/** Over slow links, healthy dials take longer too. So the wait grows to two round trips to a seed, up to this limit. */
const passAfterMaxMs = 1_000;
/**
 * Rate limit for passing dials, because no dial of a peer that is cut off is answered. The burst covers the contacts in
 * a seed's reply.
 */
const passesPerSecond = 0.1;
const passesBurst = 64;
/** The search pauses after this many refusals: most likely no peer has a free neighbor slot. */
const refusalsMax = 4;
/** The pause after the first search without success, ±50 %. Doubles each time. */
const retryMinMs = 500;
/** The longest pause between searches. One missing neighbor does no harm for a minute. */
const retryMaxMs = 60_000;
/** The longest pause between searches of a peer without any neighbor. */
const retryAloneMaxMs = 2_000;
/**
 * Rate limit for dials to contacts that are gone, because the last survivor would dial the dead several times a second.
 * The burst is enough to find a live contact after 95 % of all peers have died. Seeds and configured addresses are not
 * limited.
 */
const failedDialsPerSecond = 0.5;
const failedDialsBurst = 100;
/** Rate limit for dials that would only fill the last slot. Most of them end in a refusal, as most peers are full. */
const spareDialsPerSecond = 1 / 15;
const spareDialsBurst = 2;

/** Limit for the recently heard contacts that are kept: those of three seeds. */
const likelyAliveMax = 3 * recentContactsMax;

/** What the search needs of the overlay. */
export interface SearchOwner {
  isRunning(): boolean;
  /** No contact is left to dial, or no time for the rest of a long list. */
  onExhausted(now: number): void;
}

/**
 * Dials contacts until the active view is full.
 *
 * The search is in one of three states:
 * - Dialing: up to two handshakes are open, and each contact is tried once per round. A peer that is starting or has
 *   no neighbor passes unanswered dials. While one of those is open, there is a handshake for each free slot.
 * - Backing off: the round has run out of contacts, or met too many refusals. The timer starts the next round.
 * - Done: the active view is full. The loss of a neighbor starts a new round.
 *
 * Specification: docs/internals/protocol/membership.md, "Neighbors".
 */
export class NeighborSearch {
  readonly #context: OverlayContext;
  readonly #shuffler: Shuffler;
  readonly #owner: SearchOwner;
  readonly #timer: Timer;
  readonly #passTimer: Timer;
  readonly #passes = new TokenBucket(passesPerSecond, passesBurst);
  readonly #failedDials = new TokenBucket(failedDialsPerSecond, failedDialsBurst);
  readonly #spareDials = new TokenBucket(spareDialsPerSecond, spareDialsBurst);
  /** The newcomer for which a neighbor is evicting this peer. It probably has free slots, so it is dialed first. */
  #successor: Contact | undefined;
  /** The contacts that seeds have named first, and that were not dialed in place of a passed dial yet. */
  #likelyAlive: Contact[] = [];
  #passAfterMs = passAfterMinMs;
  /** Refusals in the current search. */
  #refusals = 0;
  /** The number of consecutive searches that have failed. */
  #failedRounds = 0;

  constructor(context: OverlayContext, shuffler: Shuffler, owner: SearchOwner) {
    this.#context = context;
    this.#shuffler = shuffler;
    this.#owner = owner;
    this.#timer = context.io.timers.add("search-neighbors", (now) => this.restart(now));
    this.#passTimer = context.io.timers.add("pass-silent-contacts", (now) => this.#passSilent(now));
  }

  /** Whether any peer has refused in the current round. */
  get wasRefused(): boolean {
    return this.#refusals > 0;
  }

  stop(): void {
    this.#timer.clear();
    this.#passTimer.clear();
  }

  /**
   * Handles a neighbor's shuffle reply. Before a neighbor evicts this peer, it sends a reply with a single contact,
   * which is the newcomer that takes this peer's slot.
   */
  onNeighborShuffleReply(now: number, contacts: readonly Contact[]): void {
    this.#successor = contacts.length === 1 ? contacts[0] : undefined;
    this.meet(now, contacts);
  }

  onRefused(now: number, id: PeerId): void {
    this.#refusals++;
    this.#context.views.markTried(id);
    this.resume(now);
  }

  /** A passed dial has been counted by its own rate limit. */
  onDialFailed(now: number, { isPassed }: Handshake): void {
    if (!isPassed) this.#failedDials.spend(now, 1);
    this.onDialAnswered();
  }

  /** A machine has accepted or refused a dial. Most do, and then nothing needs to wake this peer. */
  onDialAnswered(): void {
    if (this.#passTimer.isOn && this.#context.handshakes.unansweredSearches().length === 0) this.#passTimer.clear();
  }

  /**
   * Like {@link meet}, for the reply of a seed. If the seed knows more peers than the passive view holds, it names
   * those first that it has heard from last. They are kept in case the others turn out to be gone.
   */
  onSeedContacts(now: number, contacts: readonly Contact[], roundTripMs: number): void {
    this.#passAfterMs = Math.min(passAfterMaxMs, Math.max(passAfterMinMs, 2 * roundTripMs));
    this.#likelyAlive = [...this.#likelyAlive, ...contacts.slice(0, recentContactsMax)].slice(-likelyAliveMax);
    this.meet(now, contacts);
  }

  onNeighborUp(now: number): void {
    this.#failedRounds = 0;
    if (this.#context.views.isFull) this.#timer.clear();
    else this.resume(now);
  }

  /**
   * Adds contacts to the passive view, and dials them if neighbors are missing. With fewer than half of the neighbors,
   * a new contact also cancels the backoff.
   */
  meet(now: number, contacts: readonly Contact[]): void {
    const { views } = this.#context;
    const before = new Set(views.passive.map(({ id }) => id));
    for (const contact of contacts) views.remember(contact);
    if (views.isShort && views.passive.some(({ id }) => !before.has(id))) this.restart(now);
    else this.resume(now);
  }

  /**
   * Adds the contacts that the member list has supplied after `contacts-needed`. They are not new, so starting a new
   * round with them would end in `contacts-needed` again, in a loop without a pause. They therefore only extend the
   * current round.
   */
  fallBackOn(now: number, contacts: readonly Contact[]): void {
    const { views } = this.#context;
    if (!this.#failedDials.take(now, 0) || !views.rememberUntried(contacts) || !views.isShort) return;
    this.#timer.clear();
    this.#refusals = 0;
    this.resume(now);
  }

  /** Restarts the search for neighbors. All contacts may be tried again, except `butNot`. */
  restart(now: number, butNot?: PeerId): void {
    const { views } = this.#context;
    this.#timer.clear();
    this.#refusals = 0;
    views.newSearch();
    if (butNot !== undefined) views.markTried(butNot);
    this.resume(now);
  }

  /** Dials the next contacts, unless there are enough neighbors or the search is backing off. */
  resume(now: number): void {
    const { views, handshakes, untried, sources, io } = this.#context;
    if (untried.isOverdue(now)) this.#owner.onExhausted(now);
    const { neighborsMax, isFull } = views;
    const count = views.neighbors.length;
    if (!this.#owner.isRunning() || isFull || this.#timer.isOn) return;
    let searches = handshakes.awaitedSearches().length;
    const isPassing = handshakes.searches().some(({ isPassed }) => isPassed);
    while ((searches < searchesMax || isPassing) && count + searches < neighborsMax) {
      if (this.#refusals >= refusalsMax && count > 0) break;
      const successor = this.#successor;
      this.#successor = undefined;
      const preferred = successor ?? (isPassing ? this.#nextLikelyAlive() : undefined);
      const listed = this.#nextListed(now);
      const next = listed ?? views.tryNext(preferred);
      if (next === undefined) break;
      const isSpare = count > 0 && count + searches === neighborsMax - 1 && next !== successor && sources.isLarge?.();
      if (next !== successor && this.#hasEnoughUnderLoad(count + searches)) break;
      // Most peers are full, so a dial for the last slot is usually refused. A busy peer does without it.
      if (isSpare && (!io.admission.permits("optional") || !this.#spareDials.take(now, 1))) break;
      // In a mass start, all peers dial the same configured addresses. Skip those once a neighbor can name others.
      if (typeof next === "string" && count > 0 && handshakes.isSearchSlow(now)) break;
      const address = typeof next === "string" ? next : next.address;
      const id = typeof next !== "string" && sources.isUndialable?.(next.id) ? next.id : undefined;
      if (handshakes.searches(id).some((one) => one.address === address)) continue;
      if (typeof next !== "string" && !this.#failedDials.take(now, 0)) continue;
      if (!handshakes.dial(now, "search", next, listed !== undefined)) {
        if (listed !== undefined) untried.putBack(listed);
        // Dials are rate-limited. Contacts are left, so there is no need to ask the seeds for more.
        if (searches === 0 && !isPassing) this.#backOff(now);
        return;
      }
      searches++;
      if (this.#isUrgent && handshakes.unansweredSearches().length > 0)
        this.#passTimer.setBy(now + io.load.scale(this.#passAfterMs));
    }
    if (searches > 0 || isPassing) return;
    this.#backOff(now);
    // Other peers may know more contacts. While dials are rate-limited, each reply would only start the next shuffle.
    const needsContacts = count > 0 && !this.#hasEnoughUnderLoad(count);
    if (needsContacts && this.#failedDials.take(now, 0)) this.#shuffler.shuffle(now, views.anyContact());
    if (count > 0 && views.passive.length > 0) return;
    this.#owner.onExhausted(now);
    io.emit(now, { type: "contacts-needed" });
  }

  /**
   * Whether this peer is starting or has no neighbor. Any other peer can wait for its dials, which may be late only
   * because its uplink is full.
   */
  get #isUrgent(): boolean {
    const { views, sources } = this.#context;
    return views.neighbors.length === 0 || sources.isDirectoryKnown?.() === false;
  }

  /** Passes the dials that have been unanswered for too long. */
  #passSilent(now: number): void {
    if (!this.#isUrgent) return;
    const { handshakes, untried, io } = this.#context;
    let hasPassed = false;
    for (const dial of handshakes.unansweredSearches()) {
      const dueAt = io.load.deadline(dial.since, this.#passAfterMs);
      if (dueAt > now) this.#passTimer.setBy(dueAt);
      else if (untried.isPending(now) || this.#passes.take(now, 1)) dial.isPassed = hasPassed = true;
    }
    if (hasPassed) this.resume(now);
  }

  /** The next address of a long list, once all contacts were tried. Those are more likely to be alive. */
  #nextListed(now: number): Address | undefined {
    const { views, untried } = this.#context;
    if (!untried.isPending(now) || !views.passive.every(({ id }) => views.isTried(id))) return undefined;
    const address = untried.take();
    views.markTried(address);
    return address;
  }

  /** The next of the contacts that seeds have heard from last. It returns to the passive view, if it was evicted. */
  #nextLikelyAlive(): Contact | undefined {
    const { views } = this.#context;
    this.#likelyAlive = this.#likelyAlive.filter(({ id }) => !views.isTried(id) && views.neighbor(id) === undefined);
    const next = this.#likelyAlive.shift();
    if (next !== undefined) views.remember(next);
    return next;
  }

  /** Under overload half of the neighbors suffice. The free slots admit newcomers without a refusal or an eviction. */
  #hasEnoughUnderLoad(neighbors: number): boolean {
    const { io, views } = this.#context;
    return !io.admission.permits("redundant") && 2 * neighbors > views.neighborsMax;
  }

  #backOff(now: number): void {
    const { views, io } = this.#context;
    const maxMs = views.neighbors.length === 0 ? retryAloneMaxMs : retryMaxMs;
    const pauseMs = backoffMs(this.#failedRounds++, retryMinMs, maxMs);
    this.#timer.set(now + jittered(io.random, pauseMs));
  }
}
