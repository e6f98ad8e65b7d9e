import type { ComponentContext } from "../component.ts";
import type { DownReason, LinkId } from "../effects.ts";
import type { Address } from "../model/address.ts";
import type { Contact, PeerId } from "../model/identity.ts";
import { type Hello, type Message, seedCapability } from "../model/message.ts";
import { TokenBucket } from "../timing/rate-limits.ts";
import { type HelloSelf, helloOf, isOfSameNetwork } from "./hello.ts";
import { type Exchange, PendingExchanges } from "./pending-exchanges.ts";

/** Long enough for TCP to recover from two lost packets. */
const timeoutMs = 3_000;
/** A contact that takes longer than this is probably busy with other joining peers. */
const slowSearchMs = 500;
/** Limit for incoming links from non-neighbors, to bound the memory that they use. Further links are closed. */
const acceptedMax = 128;
/** Simultaneous outgoing handshakes. Rescue dials have their own limit. */
const dialedMax = 16;

/**
 * What a link is for:
 * - `search`: this peer lacks neighbors.
 * - `recall`: redialing a known address, whose peer may be on the other side of a partition.
 * - `call`: the other side must become a neighbor, even if neither side has a free neighbor slot.
 * - `rescue`: the other side must become a neighbor if all present ones are still silent when it answers.
 * - `near`: the other side becomes a neighbor if both sides can replace a much more distant one.
 * - `shuffle`: two peers exchange contacts.
 * - `identify`: only the hello is wanted, to see which process runs at an address.
 * - `accepted`: the other side has dialed, and will say what it wants.
 */
export type Purpose = "search" | "recall" | "call" | "rescue" | "near" | "shuffle" | "identify" | "accepted";

/** A link that may become a neighbor's. */
export interface Handshake extends Exchange {
  readonly link: LinkId;
  readonly purpose: Purpose;
  /** The address that was dialed, or that an incoming link comes from. */
  readonly address: Address;
  /** The peer that is being dialed, if it is known. After the hello, this is the peer that actually answered. */
  contact: Contact | undefined;
  /** When the other side's process started; 0 before its hello. */
  epoch: number;
  /** The capability bits of the other side; 0 before its hello. */
  capabilities: number;
  /** When this side last sent a message. */
  saidAt: number;
  /** How long the last answer took. */
  rttMs: number;
  /** When the link was dialed or accepted. */
  readonly since: number;
  /** Whether the search has moved on, because no machine has answered this dial. It may still succeed. */
  isPassed?: boolean;
}

/** Why a hello is rejected: it has another network, `directory` or version, or is from a seed. */
export type HelloFailure = "mismatched" | "seed";

/**
 * The overlay's links to peers that are not neighbors yet, or no longer.
 *
 * It adds hello validation to the states of {@link PendingExchanges}, and limits the incoming and outgoing handshakes.
 *
 * Specification: docs/internals/protocol/connections.md#handshake
 */
export class Handshakes extends PendingExchanges<Handshake, never, HelloFailure> {
  protected readonly failed: (now: number, handshake: Handshake, reason: DownReason | HelloFailure) => void;
  /** Rate-limits dials to addresses learned from other peers, which could be fake. Even a mass join stays below it. */
  readonly #searches = new TokenBucket(10, 100);

  constructor(self: HelloSelf, io: ComponentContext<never>, onFailed: Handshakes["failed"] = () => {}) {
    super("expire-handshakes", timeoutMs, self, io);
    this.failed = onFailed;
  }

  /** The outgoing handshakes that may result in a new neighbor. If `id` is given, only those with that peer. */
  searches(id?: PeerId): Handshake[] {
    return this.all.filter(({ purpose, state, contact }) => {
      const isSearch = purpose !== "accepted" && purpose !== "shuffle" && purpose !== "identify" && state !== "parting";
      // Most rescue dials lead nowhere, so they must not keep other dials from reaching the same peers.
      if (purpose === "rescue" && state !== "asked") return false;
      return isSearch && (id === undefined || contact?.id === id);
    });
  }

  /**
   * Whether a search waits for a slow peer. Further dials would mostly go to the same few peers, and slow them more.
   */
  isSearchSlow(now: number): boolean {
    return this.awaitedSearches().some(({ since }) => now - since > slowSearchMs);
  }

  /** The dials that the neighbor search waits for: all but the passed ones that are still unanswered. */
  awaitedSearches(): Handshake[] {
    return this.searches().filter((one) => one.purpose === "search" && !this.#isPassed(one));
  }

  /** The awaited dials for which TCP has not connected yet. */
  unansweredSearches(): Handshake[] {
    return this.awaitedSearches().filter((one) => !this.isConnected(one));
  }

  #isPassed(one: Handshake): boolean {
    return one.isPassed === true && !this.isConnected(one);
  }

  /**
   * Starts an outgoing handshake.
   *
   * @param isListed - whether the application has named the address, which exempts it from the rate limit
   * @returns false if too many are in progress, or a search exceeds its rate limit
   */
  dial(now: number, purpose: Purpose, to: Contact | Address, isListed = false): boolean {
    const dialed = this.all.filter(
      (one) =>
        one.purpose !== "accepted" && one.purpose !== "rescue" && one.state !== "parting" && !this.#isPassed(one),
    );
    if (dialed.length >= dialedMax || (purpose === "search" && !isListed && !this.#searches.take(now, 1))) return false;
    const [address, contact] = typeof to === "string" ? [to, undefined] : [to.address, to];
    // A pooled connection from before a partition may be stuck in TCP backoff, so a recall dials a new one.
    const link = this.io.dial(address, contact?.id, purpose === "recall");
    this.#begin(now, { link, purpose, address, contact, state: "dialing" });
    return true;
  }

  override linkUp(now: number, link: LinkId, remote: Address): void {
    const dialed = this.on(link);
    if (dialed !== undefined) {
      dialed.saidAt = now;
      super.linkUp(now, link);
    } else if (this.all.length >= acceptedMax + dialedMax) this.io.close(link);
    else this.#begin(now, { link, purpose: "accepted", address: remote, contact: undefined, state: "greeting" });
  }

  /** Handles the other side's hello. @returns why the link must be closed; undefined if it is fine */
  hello(now: number, handshake: Handshake, hello: Hello): HelloFailure | "closed" | undefined {
    const isAccepted = handshake.purpose === "accepted";
    const isMismatched = !isOfSameNetwork(this.self, hello) || hello.version < 1;
    // A peer of another network gets a hello, too, so that both sides can report the mismatch. So does this peer if it
    // has dialed itself, because nothing else shows that the address is its own.
    if (isAccepted) this.io.send(handshake.link, helloOf(this.self));
    if (isMismatched) return "mismatched";
    // The address stays in use, because a name or a load balancer may lead to another peer next time.
    if (hello.self.id === this.self.contact.id) return "closed";
    if (!isAccepted && (hello.capabilities & seedCapability) !== 0) return "seed";
    handshake.contact = hello.self;
    handshake.epoch = hello.epoch;
    handshake.capabilities = hello.capabilities;
    this.say(now, handshake, "greeted");
    return undefined;
  }

  /** Rejects another process that uses our ID. It still gets our hello, so that both sides can report the conflict. */
  refuseDuplicate(now: number, handshake: Handshake): void {
    if (handshake.purpose === "accepted") this.io.send(handshake.link, helloOf(this.self));
    // The address stays in use, because the process there may restart with its own identity.
    this.fail(now, handshake, "closed");
  }

  override say(now: number, handshake: Handshake, state: Handshake["state"], message?: Message): void {
    handshake.saidAt = now;
    super.say(now, handshake, state, message);
  }

  /** Keeps the link of a former neighbor until the other side closes it. */
  partFrom(now: number, link: LinkId, contact: Contact): void {
    this.#begin(now, { link, purpose: "accepted", address: contact.address, contact, state: "parting" });
  }

  #begin(now: number, one: Pick<Handshake, "link" | "purpose" | "address" | "contact" | "state">): void {
    this.begin(now, one.link, { ...one, since: now, saidAt: now, rttMs: 0, epoch: 0, capabilities: 0 });
  }

  protected override deadlineOf(one: Handshake): number {
    const usual = super.deadlineOf(one);
    if (one.state === "parting" || !this.isConnected(one)) return usual;
    return Math.max(usual, this.io.delays.handshakeDeadline(one.contact?.id, one.since, timeoutMs));
  }
}
