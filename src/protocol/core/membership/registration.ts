/**
 * A peer's registrations with seeds. A peer registers with a random majority of its seeds, ⌊n/2⌋+1 of n, so that any
 * two peers share a seed. A registration is a lease, renewed when a third of it is left. So a restarted seed knows all
 * peers again after two thirds of a lease. A seed that fails is replaced by another one, and asked again later.
 *
 * A classic seed does not understand a hello: it closes the link or stays silent, and each hello costs it a thread. So
 * the classic side of the peer takes over, and the pauses between hellos grow to ten minutes. The same holds for the TLS
 * handshake, which comes before the hello.
 */

import type { ComponentContext } from "../component.ts";
import type { DownReason, LinkId } from "../effects.ts";
import type { HelloSelf } from "../links/hello.ts";
import { type Exchange, PendingExchanges } from "../links/pending-exchanges.ts";
import { type Address, isWildcard } from "../model/address.ts";
import type { Contact, PeerId } from "../model/identity.ts";
import { type Hello, type Message, nativeOnlyBit, type Registered, seedCapability } from "../model/message.ts";
import type { PeerSelf } from "../peer-events.ts";
import { jittered, sample } from "../random.ts";
import { backoffMs } from "../timing/backoff.ts";
import { never } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";

/** Limit for seeds. From a longer list, this many are chosen at random. */
const seedsMax = 64;
/** Simultaneous links to seeds. */
const linksMax = 4;
/** How long a seed may take to accept the connection, and to answer. Seeds anywhere on Earth need a second or two. */
const timeoutMs = 3_000;
/** How long a seed may take to say hello. After that it counts as a classic one. */
const helloTimeoutMs = 2_000;
/** The pause before a failed seed is asked again, ±50 %. Doubles each time. */
const retryMinMs = 500;
/** The longest pause before a failed seed is asked again. */
const retryMaxMs = 15_000;
/**
 * The pause before a classic seed gets another hello, which doubles each time. It starts short, because a busy native
 * seed can be mistaken for a classic one.
 */
const classicRetryMinMs = 5_000;
const classicRetryMaxMs = 600_000;
/** Shorter leases count as this long, so that no seed can make peers renew constantly. */
const leaseMinMs = 3_000;
/** Longer leases count as this long, so that every seed is asked again within an hour. */
const leaseMaxMs = 3_600_000;

/** Events of the registrations. */
export type RegistrationEvent =
  /** A seed has registered this peer, or renewed its lease. It names other peers. */
  | ({ readonly seed: Address; readonly roundTripMs: number } & Pick<Registered, "type" | "contacts" | "classic">)
  /**
   * A seed has not registered this peer, and is asked again after `retryInMs`. `failure` is the end of a sentence about
   * the seed: "does not answer".
   */
  | { readonly type: "seed-failed"; readonly seed: Address; readonly failure: string; readonly retryInMs: number }
  /** The seed belongs to another network. `seed-failed` follows. */
  | { readonly type: "mismatched"; readonly address: Address; readonly theirs: string }
  /** Another process has used this peer's id at that address. It may be this peer before a restart. */
  | { readonly type: "own-id-seen"; readonly address: Address }
  /** The seed has seen these other live peers register this peer's address. */
  | { readonly type: "own-address-seen"; readonly address: Address; readonly ids: readonly PeerId[] }
  /** The seed speaks only the classic dialect. */
  | { readonly type: "classic-seed"; readonly seed: Address }
  /** A peer answers at a seed's address. `seed-failed` follows. */
  | { readonly type: "peer-found"; readonly contact: Contact };

interface Seed {
  readonly address: Address;
  /** Whether this peer stays registered with the seed. */
  isChosen: boolean;
  /** The result of the last request. `classic`: the seed does not speak this protocol. */
  state: "unasked" | "registered" | "failed" | "classic";
  leaseEndsAt: number;
  /** How many times in a row the last failure has repeated, which determines the backoff. */
  repeats: number;
  askAt: number;
  /** Whether the seed has ever said hello. If so, later silence means that it is slow or down, not classic. */
  isNative: boolean;
}

/** A link to a seed. */
interface SeedRequest extends Exchange {
  readonly seed: Seed;
  /** Whether the link only tells the seed that this peer leaves. */
  readonly isGoodbye: boolean;
  readonly dialedAt: number;
  /** This peer's address when the request began. It may change before the reply. */
  readonly ownAddress: Address;
  /** Whether the seed has accepted the connection, and then ignored the TLS handshake. */
  ignoresTls?: boolean;
}

/**
 * Keeps this peer registered with its seeds.
 *
 * A seed is `unasked`, and after each request `registered`, `failed` or `classic`. Only *chosen* seeds are renewed and
 * retried. More are chosen whenever fewer than a majority can still answer, and so is any seed that registers this peer.
 *
 * Specification: docs/internals/protocol/membership.md, "Seed registration".
 */
export class Registration extends PendingExchanges<SeedRequest, RegistrationEvent> {
  readonly #writable: Writable<Registration> = this;
  /** The last failure of a seed, to be added to an error message. Empty after a seed has answered. */
  readonly failure: string = "";
  /** The seeds, in random order. Empty after this peer has left. */
  #seeds: Seed[] = [];
  /** When {@link askAll} may ask the seeds again, and how often it has asked them. */
  #askAllAt = 0;
  #askAllCount = 0;

  readonly #isBridge: boolean;
  readonly #usesTls: boolean;

  constructor(self: PeerSelf & HelloSelf, io: ComponentContext<RegistrationEvent>) {
    const capabilities = (self.capabilities ?? 0) | (self.isNativeOnly ? nativeOnlyBit : 0);
    super("register-with-seeds", timeoutMs, { ...self, capabilities }, io);
    this.#isBridge = !self.isNativeOnly;
    this.#usesTls = self.signatures?.isSigning === true;
  }

  /** How many seeds a peer registers with: more than half of them. */
  get majority(): number {
    return this.#seeds.length === 0 ? 0 : Math.floor(this.#seeds.length / 2) + 1;
  }

  /** How many seeds answered when they were last asked. */
  get answering(): number {
    return this.#seeds.filter(({ state }) => state === "registered").length;
  }

  /** Whether every chosen seed has answered or failed. */
  get isSettled(): boolean {
    return !this.#seeds.some(({ isChosen, state }) => isChosen && state === "unasked");
  }

  /** When {@link timeout} is due. After {@link leave}, a peer has no other timer. */
  get nextWake(): number {
    return this.timer.at;
  }

  /** Registers with a random majority of these seeds. */
  start(now: number, addresses: readonly Address[]): void {
    this.#seeds = sample(this.io.random, [...new Set(addresses)], seedsMax).map(unasked);
    this.#choose(now, this.#seeds.slice(0, this.majority));
  }

  /** Whether this peer uses a seed at an address. */
  has(address: Address): boolean {
    return this.#seeds.some((seed) => seed.address === address);
  }

  /** Registers with one more seed. @returns false if the seed is already known, or there are too many */
  add(now: number, address: Address): boolean {
    if (this.#seeds.length >= seedsMax || this.has(address)) return false;
    const seed = unasked(address);
    this.#seeds.push(seed);
    this.#choose(now, [seed]);
    return true;
  }

  /**
   * Asks all seeds for contacts now, because this peer has no other peer to ask. Does nothing until the chosen seeds
   * have answered or failed, nor during a growing pause after each call.
   */
  askAll(now: number): void {
    if (now < this.#askAllAt || !this.isSettled) return;
    // The last call was long ago, and had another cause: begin with short pauses again.
    if (now >= this.#askAllAt + 2 * retryMaxMs) this.#askAllCount = 0;
    this.#askAllAt = now + jittered(this.io.random, backoffMs(this.#askAllCount++, retryMinMs, retryMaxMs));
    for (const seed of this.#seeds) {
      if (seed.state !== "classic" && this.all.every((one) => one.seed !== seed)) seed.askAt = now;
    }
    this.#askDue(now);
  }

  /** Asks the seeds now, to learn whether this peer's own network works. Those that have failed keep their backoff. */
  probe(now: number): void {
    for (const seed of this.#seeds) {
      const mayAnswer = seed.state === "registered" || seed.state === "unasked";
      if (mayAnswer && this.all.every((one) => one.seed !== seed)) seed.askAt = now;
    }
    this.#askDue(now);
  }

  /**
   * Resets the backoff of {@link askAll}, because a peer that has just lost its last neighbor needs contacts quickly.
   */
  onLastNeighborLost(now: number): void {
    this.#askAllCount = 0;
    this.#askAllAt = Math.min(this.#askAllAt, now + retryMinMs);
  }

  /** Sends this peer's changed hello at once to the seeds that know this peer. */
  renew(now: number): void {
    const greeted = this.all.filter(({ state, isGoodbye }) => state !== "dialing" && !isGoodbye);
    for (const request of greeted) this.close(request);
    for (const seed of this.#seeds) {
      const isKnown = seed.leaseEndsAt > now || greeted.some((one) => one.seed === seed);
      if (isKnown && this.all.every((one) => one.seed !== seed)) seed.askAt = now;
    }
    this.#askDue(now);
  }

  /** Tells all seeds that know this peer that it leaves. Does not wait for answers. */
  leave(now: number): void {
    const seeds = this.#seeds.splice(0);
    if (seeds.length === 0) return;
    // Seeds without an answer yet may also have registered this peer.
    const asked = new Set(this.all.filter(({ state }) => state === "asked").map(({ seed }) => seed));
    this.closeAll();
    for (const seed of seeds) if (seed.leaseEndsAt > now || asked.has(seed)) this.#dial(now, seed, true);
  }

  override linkUp(now: number, link: LinkId): void {
    super.linkUp(now, link);
    const request = this.on(link);
    if (request?.isGoodbye) {
      this.io.send(link, { type: "unregister" });
      this.close(request);
    } else if (request !== undefined) {
      this.wait(now, request, helloTimeoutMs);
      this.setTimer();
    }
  }

  receive(now: number, link: LinkId, message: Message): void {
    const request = this.on(link);
    if (request === undefined) return;
    const { state } = request;
    if (state === "greeting" && message.type === "hello") this.#onHello(now, request, message);
    else if (state === "asked" && message.type === "registered") this.#onRegistered(now, request, message);
    else this.#refuse(now, request, `sent an unexpected message (${message.type})`);
  }

  /** Times out overdue requests, and asks the seeds that are due. */
  override timeout(now: number): void {
    super.timeout(now);
    this.#askDue(now);
  }

  protected override get nextAt(): number {
    const askAts = this.all.length < linksMax ? this.#seeds.map(({ askAt }) => askAt) : [];
    return Math.min(super.nextAt, ...askAts);
  }

  #choose(now: number, seeds: readonly Seed[]): void {
    for (const seed of seeds) {
      seed.isChosen = true;
      seed.askAt = now;
    }
    this.#askDue(now);
  }

  #askDue(now: number): void {
    while (this.all.length < linksMax) {
      const seed = this.#seeds.find(({ askAt }) => askAt <= now);
      if (seed === undefined) break;
      seed.askAt = never;
      this.#dial(now, seed, false);
    }
    this.setTimer();
  }

  #dial(now: number, seed: Seed, isGoodbye: boolean): void {
    this.begin(now, this.io.dial(seed.address), {
      seed,
      isGoodbye,
      dialedAt: now,
      ownAddress: this.self.contact.address,
    });
  }

  #onHello(now: number, request: SeedRequest, hello: Hello): void {
    const { seed } = request;
    const { network } = this.self;
    seed.isNative = true;
    if (hello.network !== network) {
      this.io.emit(now, { type: "mismatched", address: seed.address, theirs: hello.network });
      const [theirs, ours] = [JSON.stringify(hello.network), JSON.stringify(network)];
      this.#refuse(now, request, `belongs to the network ${theirs}, and this peer to ${ours}`);
    } else if (hello.version < 1) {
      this.#refuse(now, request, `speaks version ${hello.version} of the protocol`);
    } else if ((hello.capabilities & seedCapability) === 0) {
      this.io.emit(now, { type: "peer-found", contact: hello.self });
      this.#refuse(now, request, "is a peer and not a seed");
    } else this.say(now, request, "asked", { type: "register" });
  }

  #onRegistered(now: number, request: SeedRequest, message: Registered): void {
    const { seed } = request;
    this.close(request);
    const leaseMs = Math.min(Math.max(message.leaseMs, leaseMinMs), leaseMaxMs);
    seed.state = "registered";
    this.#writable.failure = "";
    seed.leaseEndsAt = now + leaseMs;
    // A seed that was only asked for contacts, or probed, has registered this peer too. If that lease ended, the seed
    // would remove a living peer, which would still count the seed towards its majority.
    // Its first renewal has no jitter, because one more random number would change the join of each saved scenario.
    seed.askAt = now + (seed.isChosen ? this.#renewalPause(leaseMs) : longestPauseOf(leaseMs));
    seed.isChosen = true;
    const { id, address } = this.self.contact;
    const others = message.contacts.filter((contact) => contact.id !== id && !isWildcard(contact.address));
    // A seed keeps one id per address, so it lists another peer at the registered address only to report it.
    const isRival = (contact: Contact) => contact.address === address && address === request.ownAddress;
    const contacts = others.filter((contact) => !isRival(contact));
    const classic = message.classic.filter((address) => !isWildcard(address));
    // A registration takes three round trips: the dial, the hellos and the request.
    const roundTripMs = Math.ceil((now - request.dialedAt) / 3);
    this.io.emit(now, { type: "registered", seed: seed.address, contacts, classic, roundTripMs });
    const replaced = message.contacts.find((contact) => contact.id === id);
    if (replaced !== undefined) this.io.emit(now, { type: "own-id-seen", address: replaced.address });
    const ids = others.filter(isRival).map((contact) => contact.id);
    if (ids.length > 0) this.io.emit(now, { type: "own-address-seen", address, ids });
    this.#askDue(now);
  }

  /** The seed has answered, but cannot register this peer. */
  #refuse(now: number, request: SeedRequest, failure: string): void {
    this.close(request);
    this.#failed(now, request.seed, failure);
  }

  override fail(now: number, request: SeedRequest, reason: DownReason): void {
    // Ask before the link is closed, which ends its connection.
    const hasAccepted = reason === "timeout" ? this.isConnected(request) : reason === "closed" || reason === "reset";
    request.ignoresTls = this.#usesTls && request.state === "dialing" && hasAccepted;
    super.fail(now, request, reason);
  }

  /** No answer came. A classic seed accepts the connection, and then closes it or stays silent. */
  protected failed(now: number, { state, seed, isGoodbye, ignoresTls }: SeedRequest, reason: DownReason): void {
    const saysNothing = reason === "local" || reason === "unreachable" || reason === "untrusted";
    if (isGoodbye) return;
    const mayBeClassic = (state === "greeting" || ignoresTls) && !seed.isNative && !saysNothing;
    if (mayBeClassic && this.#isBridge) {
      seed.askAt = now + this.#pauseAfter(seed, "classic", classicRetryMinMs, classicRetryMaxMs);
      this.io.emit(now, { type: "classic-seed", seed: seed.address });
      this.#askDue(now);
    } else {
      const advice = mayBeClassic && ignoresTls ? " (for an original seed, set classic: true or --classic)" : "";
      this.#failed(now, seed, failures[reason] + advice);
    }
  }

  #failed(now: number, seed: Seed, failure: string): void {
    const retryInMs = this.#pauseAfter(seed, "failed", retryMinMs, retryMaxMs);
    this.#writable.failure = `; ${seed.address} ${failure}`;
    if (seed.isChosen) seed.askAt = now + retryInMs;
    // Choose more seeds if fewer than a majority answer, or may still answer.
    const hopeful = this.#seeds.filter((one) => one.state !== "failed" && (one.isChosen || one.state !== "unasked"));
    const others = this.#seeds.filter(({ isChosen }) => !isChosen);
    this.io.emit(now, { type: "seed-failed", seed: seed.address, failure, retryInMs });
    this.#choose(now, sample(this.io.random, others, this.majority - hopeful.length));
  }

  /** Notes a failure of a seed. @returns a pause that doubles with each failure in a row, ±50 % */
  #pauseAfter(seed: Seed, state: "failed" | "classic", minMs: number, maxMs: number): number {
    seed.repeats = seed.state === state ? seed.repeats + 1 : 0;
    seed.state = state;
    return jittered(this.io.random, backoffMs(seed.repeats, minMs, maxMs));
  }

  /**
   * The time until a lease is renewed. It is two thirds of the lease, shortened by a random amount of up to 10 %, so
   * that peers that start together do not renew together.
   */
  #renewalPause(leaseMs: number): number {
    const longest = longestPauseOf(leaseMs);
    return longest - this.io.random.below(Math.ceil(longest / 10) + 1);
  }
}

function longestPauseOf(leaseMs: number): number {
  return Math.floor((leaseMs * 2) / 3);
}

function unasked(address: Address): Seed {
  return { address, isChosen: false, state: "unasked", leaseEndsAt: 0, repeats: 0, askAt: never, isNative: false };
}

/** Text for each failure of a link. In an error message it follows the address. */
export const failures: Readonly<Record<DownReason, string>> = {
  refused: "refuses connections",
  unreachable: "cannot be reached (no route, or a name that does not resolve)",
  timeout: "does not answer",
  reset: "broke the connection",
  closed: "hung up without an answer",
  untrusted: "does not use the same secret or certificate authority as this peer",
  garbage: "sent bytes that are not a valid message",
  local: "could not be tried (this process is out of sockets, or its IP has changed)",
};
