/**
 * Gets a connection to a peer that can't be dialed: one of its relays asks it to connect back.
 *
 * If this peer can't be dialed either, both dial that relay for a *meeting*, and the relay joins the two connections.
 * The relay only forwards bytes, so encryption and authentication remain end to end.
 *
 * The target's own address is tried too, because an address that one member can't dial is often reachable for others.
 * It is tried first if it is in this peer's subnet, if the connection would otherwise have to be proxied, or if all
 * relays have failed. In other cases it is tried after the first relay.
 *
 * The components that wait for the link know nothing of this. If no relay has a link to the peer, their dials are
 * `refused`: a live peer would have opened a new one at once.
 */

import { lruSet } from "../collections/lru.ts";
import type { ComponentContext } from "../component.ts";
import type { DownReason, LinkId } from "../effects.ts";
import type { PooledConnection } from "../links/connection.ts";
import type { HelloSelf } from "../links/hello.ts";
import { type Exchange, PendingExchanges } from "../links/pending-exchanges.ts";
import type { Address } from "../model/address.ts";
import type { PeerId } from "../model/identity.ts";
import type { Call, CallFailed, Message } from "../model/message.ts";
import { relaysMax, relaysOf, siteOf } from "../model/reserved-tags.ts";
import { backoffMs } from "../timing/backoff.ts";
import { TokenBucket } from "../timing/rate-limits.ts";
import type { RequestedDialsSources } from "./requested-dials.ts";

/** What {@link ReverseDials} reads from other components. */
export interface ReverseDialsSources extends RequestedDialsSources {
  /** Whether nothing has shown yet that this peer can be dialed. */
  isUntested(): boolean;
}

/** The search for a connection to one peer. A *round* asks each of its relays once. */
interface Search {
  readonly id: PeerId;
  untried: Address[];
  nextAt: number;
  /** Relays that were asked, in all rounds. */
  asks: number;
  /** Rounds in which no relay has forwarded the request. */
  failedRounds: number;
  /**
   * The state of the dial to the target's own address. `last` means that no relay can be reached, so the search fails
   * if this dial does.
   */
  ownAddress: "untried" | "dialing" | "last" | "failed";
  /** Whether this peer is one of the target's relays, and has sent it the request directly in this round. */
  isSentByMe: boolean;
  hasLinklessRelay: boolean;
}

/** A request on its way through one relay, or a dial to the peer's own address. */
interface Ask extends Exchange {
  readonly search: Search;
  readonly address: Address;
  readonly isRelay: boolean;
}

const askTimeoutMs = 3_000;
/** The time for a dial with TLS and its hello, in round trips. */
const dialTrips = 4;
/** How many times each relay is asked. The second round gives a target whose connections broke time to reconnect. */
const roundsMax = 2;
/** How long a dial to the target or to a relay runs alone, before the next route is tried in parallel. */
const headStartMs = 100;
const addressesMax = 1_024;

/**
 * Requests reverse dials. Each target has at most one search. It ends when the target connects, when no link waits for
 * it any more, or after two failed rounds. A new record of the target restarts it.
 *
 * Specification: docs/internals/protocol/connections.md, "Reverse dialing".
 */
export class ReverseDials extends PendingExchanges<Ask> {
  readonly #sources: ReverseDialsSources;
  readonly #searches = new Map<PeerId, Search>();
  /** Rate limits for failed dials, by address. Invented peers may all name the address of a victim. */
  readonly #failures = new Map<Address, TokenBucket>();
  /** The addresses of peers that are suspect or gone. Records may still name them as relays. */
  readonly #unhealthy = new Map<Address, true>();

  constructor(self: HelloSelf, sources: ReverseDialsSources, io: ComponentContext<never>) {
    super("call-through-relays", askTimeoutMs, self, io);
    this.#sources = sources;
  }

  /**
   * Requests a connection to a peer. The work starts from the timer, to avoid reentering the component that is dialing.
   */
  request(now: number, id: PeerId): void {
    if (this.#searches.has(id)) return;
    const fresh = { untried: [], asks: 0, failedRounds: 0, isSentByMe: false, hasLinklessRelay: false };
    this.#searches.set(id, { id, nextAt: now, ownAddress: "untried", ...fresh });
    this.timer.setBy(now);
  }

  /** A peer has connected back, or has a new record: earlier answers of its relays no longer count. */
  restart(now: number, id: PeerId): void {
    const search = this.#searches.get(id);
    if (search === undefined) return;
    this.#end(search);
    if (this.#sources.links.awaitsReverseDial(id)) this.request(now, id);
  }

  /** The status of the peer at this address has changed. Relays that are not alive are asked last. */
  onStatusChanged(address: Address, isAlive: boolean): void {
    if (isAlive) this.#unhealthy.delete(address);
    else lruSet(this.#unhealthy, address, true, addressesMax);
  }

  /** Handles the hello after a dial to a relay or to the target. A relay is asked to have the target dial back. */
  receive(now: number, link: LinkId, message: Message): void {
    const ask = this.on(link)!;
    const { links, meetings } = this.#sources;
    const standing = links.pooledConnectionOf(link);
    // The target itself has answered. The pool moves the waiting links to this connection, which ends the search.
    if (standing?.hello.self.id === ask.search.id) return;
    if (standing === undefined || !ask.isRelay || message.type !== "hello") {
      this.fail(now, ask, "garbage");
      return;
    }
    // If the target does not connect back, this peer may be behind NAT without knowing it. So have the relay proxy the
    // connection.
    const plainMax = this.#sources.isUntested() ? 1 : relaysMax;
    const meeting = links.isUndialable || ask.search.asks > plainMax ? this.#newMeeting() : undefined;
    links.sendOnConnection(standing, this.#callTo(ask.search.id, meeting));
    if (meeting !== undefined) meetings?.accept(ask.address, meeting);
    ask.search.nextAt = now + this.#stepMs(now, ask.search);
    this.say(now, ask, "asked");
  }

  /** A relay has no link to the peer. */
  onRelayRefused(now: number, standing: PooledConnection, { to }: CallFailed): void {
    const { links } = this.#sources;
    const ask = this.all.find(
      (one) => one.search.id === to && one.isRelay && links.pooledConnectionOf(one.links[0]!) === standing,
    );
    if (ask === undefined) return;
    ask.search.hasLinklessRelay = true;
    this.close(ask);
    this.#onRelayFailed(now, ask.search);
  }

  override timeout(now: number): void {
    super.timeout(now);
    for (const search of [...this.#searches.values()]) if (search.nextAt <= now) this.#askNext(now, search);
    this.setTimer();
  }

  leave(): void {
    for (const search of this.#searches.values()) this.#end(search);
  }

  protected override get nextAt(): number {
    let next = super.nextAt;
    for (const { nextAt } of this.#searches.values()) next = Math.min(next, nextAt);
    return next;
  }

  protected failed(now: number, { search, address, isRelay, state }: Ask, _reason: DownReason): void {
    if (state !== "asked") {
      const failures = this.#failures.get(address) ?? new TokenBucket(0.2, 8);
      failures.take(now, 1);
      lruSet(this.#failures, address, failures, addressesMax);
    }
    if (isRelay) this.#onRelayFailed(now, search);
    else if (search.ownAddress === "last") this.#fail(now, search, "unreachable");
    else {
      search.ownAddress = "failed";
      if (search.asks === 0 && search.failedRounds === 0) search.nextAt = now;
      this.setTimer();
    }
  }

  /** @returns false if the address has failed too often */
  #dial(now: number, search: Search, address: Address, isRelay: boolean): boolean {
    const id = isRelay ? this.#sources.links.peerAt(address) : undefined;
    if (id === undefined && this.#failures.get(address)?.take(now, 0) === false) return false;
    this.begin(now, this.io.dial(address, id), { search, address, isRelay });
    return true;
  }

  /** Dials the peer's own address, once. @returns whether that dial is under way */
  #tryOwnAddress(now: number, search: Search): boolean {
    if (search.ownAddress !== "untried") return search.ownAddress !== "failed";
    const address = this.#sources.members.get(search.id)?.address ?? this.self.contact.address;
    const isDialing = address !== this.self.contact.address && this.#dial(now, search, address, false);
    search.ownAddress = isDialing ? "dialing" : "failed";
    return isDialing;
  }

  #askNext(now: number, search: Search): void {
    const { links, members } = this.#sources;
    const { id } = search;
    if (search.untried.length === 0) {
      const rank = (relay: Address) => Number(this.#unhealthy.has(relay));
      search.untried = relaysOf(members.get(id))
        .sort((a, b) => rank(a) - rank(b))
        .reverse();
      search.isSentByMe = search.hasLinklessRelay = false;
    }
    if (search.untried.length === 0 || !links.awaitsReverseDial(id)) {
      this.#end(search);
      links.dialAwaiting(id);
      return;
    }
    if (this.#mustWait(now, search)) {
      search.nextAt = now + this.#stepMs(now, search);
      return;
    }
    const isNear = siteOf(members.get(id)?.address ?? this.self.contact.address) === siteOf(this.self.contact.address);
    const goesFirst = isNear || links.isUndialable || search.untried.every((relay) => this.#unhealthy.has(relay));
    if (search.asks > 0) this.#tryOwnAddress(now, search);
    else if (goesFirst && search.ownAddress === "untried" && this.#tryOwnAddress(now, search)) {
      search.nextAt = now + this.io.load.scale(headStartMs);
      return;
    }
    const relay = search.untried.pop()!;
    search.asks++;
    search.nextAt = now + this.#stepMs(now, search);
    if (relay === this.self.contact.address) {
      search.isSentByMe = links.sendTo(id, this.#callTo(id, undefined));
      search.hasLinklessRelay ||= !search.isSentByMe;
      if (!search.isSentByMe) this.#onRelayFailed(now, search);
      return;
    }
    const earlier = this.all.find((one) => one.search === search && one.isRelay && one.address === relay);
    if (earlier?.state === "asked") this.close(earlier);
    else if (earlier !== undefined) return;
    if (!this.#dial(now, search, relay, true)) this.#onRelayFailed(now, search);
    // Try the next relay soon. This one may be frozen or have moved, and a health check would time out waiting for it.
    else if (search.untried.length > 0) search.nextAt = now + this.io.delays.timeoutMs(undefined, now, headStartMs, 2);
  }

  /**
   * Whether to postpone asking another relay in parallel. Each request costs a relay two connections, which makes
   * things worse if replies are late because of load. So these hedged requests are rate-limited.
   */
  #mustWait(now: number, search: Search): boolean {
    const isOpen = (ask: Ask): boolean => ask.search === search && ask.isRelay && !this.#unhealthy.has(ask.address);
    return this.all.some(isOpen) && !this.io.admission.takeHedge(now);
  }

  /** How long to wait for a reverse dial before asking the next relay. */
  #stepMs(now: number, { asks }: Search): number {
    const { checkTimeoutMs } = this.#sources;
    const firstMs = this.io.delays.timeoutMs(undefined, now, checkTimeoutMs / 3, 2 * dialTrips);
    return Math.ceil(backoffMs(Math.max(0, asks - relaysMax), firstMs, 8 * firstMs));
  }

  /** A relay has failed. Tries the next one, starts another round, or gives up. */
  #onRelayFailed(now: number, search: Search): void {
    const { checkTimeoutMs } = this.#sources;
    const isDialing = this.#tryOwnAddress(now, search);
    if (search.untried.length > 0) search.nextAt = now;
    else if (search.isSentByMe || this.all.some((one) => one.search === search && one.isRelay)) return;
    else if (++search.failedRounds < roundsMax) {
      search.nextAt = now + this.io.delays.timeoutMs(undefined, now, checkTimeoutMs / 5, dialTrips);
      search.asks = 0;
    } else if (search.hasLinklessRelay) this.#fail(now, search, "refused");
    else if (isDialing) search.ownAddress = "last";
    else this.#fail(now, search, "unreachable");
    this.setTimer();
  }

  #fail(now: number, search: Search, reason: DownReason): void {
    this.#end(search);
    this.#sources.links.failAwaiting(now, search.id, reason);
  }

  #end(search: Search): void {
    this.#searches.delete(search.id);
    for (const ask of this.all.filter((one) => one.search === search)) this.close(ask);
    this.setTimer();
  }

  #callTo(to: PeerId, meeting: string | undefined): Call {
    return { type: "call", to, from: { ...this.self.contact }, meeting };
  }

  /**
   * A random name by which a relay pairs two connections. It includes part of the id, because peers may have been given
   * the same random seed.
   */
  #newMeeting(): string {
    const word = () => this.io.random.below(0x1_0000_0000).toString(16).padStart(8, "0");
    return this.self.contact.id.slice(0, 8) + word() + word() + word();
  }
}
