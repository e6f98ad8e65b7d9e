/**
 * A seed registers peers of both dialects on one port, tells them of each other, and removes dead ones.
 * - **Classic peers** see no difference from an original seed. But a registration is a lease. Hearsay's peers renew it,
 *   so a restarted seed knows them again. Original peers do not: the seed tests them at the end of each lease, and they
 *   stay as long as they answer. A death report alone removes no peer, see `removals.ts`.
 * - **Native peers** say hello, and register by their id. They get a random sample of the others instead of a list.
 *   Bridges are on the classic list as well, because they answer both dialects on their port.
 */

import { fromOutside, listFromOutside } from "../classic/loopback.ts";
import type { ClassicMessage, DeathReport, Registration } from "../core/classic.ts";
import { lruSet } from "../core/collections/lru.ts";
import { PageBudget, pageAfter } from "../core/directory/page.ts";
import type { Core, Dialect, DownReason, Effects, LinkId } from "../core/effects.ts";
import { type HelloSelf, helloOf } from "../core/links/hello.ts";
import { type Address, isWildcard, splitAddress, withIp } from "../core/model/address.ts";
import type { Contact, PeerId } from "../core/model/identity.ts";
import { type Hello, type Message, nativeOnlyBit, seedCapability, undialableBit } from "../core/model/message.ts";
import { emptyProfile } from "../core/model/record.ts";
import type { CredentialsEvent } from "../core/peer-events.ts";
import type { Random } from "../core/random.ts";
import { type Outcome, type RegisteredView, Registry } from "./registry.ts";
import { type RemovalEvent, Removals, type Reporter } from "./removals.ts";
import { type SharedAddressEvent, SharedAddresses } from "./shared-addresses.ts";

export type { Evidence } from "./checks.ts";
export type { RegisteredView } from "./registry.ts";

/** Tunables of a seed. Times are milliseconds. */
export interface SeedConfig {
  /**
   * How long a registration lasts without renewal. Then the seed tests the peer, since original peers never renew. A
   * classic peer that fails the test is kept for two more leases, unless a neighbor reports it dead. Default: 25,000.
   */
  readonly leaseMs: number;
  /** Timeout for one test of a peer. Default: 2,000. */
  readonly checkTimeoutMs: number;
  /** The pause between two tests of a silent peer at the end of its lease. Default: 5,000. */
  readonly recheckMs: number;
  /** Maximum number of registrations. More are refused with an event. Default: 200,000. */
  readonly registrationsMax: number;
  /** How long an exchange with a peer may take, from its first bytes to its end. Default: 5,000. */
  readonly conversationTimeoutMs: number;
  /** Limit for simultaneous exchanges with peers. Further connections are closed. Default: 4,096. */
  readonly conversationsMax: number;
}

/** Suits original peers and Hearsay's. The values are those of the original seed, where it has any. */
export const seedDefaults: SeedConfig = {
  leaseMs: 25_000,
  checkTimeoutMs: 2_000,
  recheckMs: 5_000,
  registrationsMax: 200_000,
  conversationTimeoutMs: 5_000,
  conversationsMax: 4_096,
};

/** Limit for the remembered addresses of refused processes: see `#displaced`. */
const displacedMax = 1_000;
/** The longest list sent. Original peers read no more than this. */
const maxListBytes = 10_240;
/** Contacts in an answer to a native peer: twice the 30 of HyParView's passive view. The wire format allows no more. */
const contactsMax = 64;
/** Classic addresses in an answer to a native peer. A few are enough to reach all classic peers. */
const classicMax = 32;
/**
 * The reply to a regular renewal lists at most this many contacts and this many classic addresses, because the peer
 * already knows others. A peer that renews early or has restarted needs contacts, and gets the full number.
 */
const renewalMax = 8;
/** A reply names at most this many other peers at the asker's own address, to leave room for contacts. */
const rivalsMax = 4;

/** Events of a seed. */
export type SeedEvent =
  /** A new peer has registered. */
  | { readonly type: "registered"; readonly peer: Address; readonly dialect: Dialect }
  /** A registered peer has registered again, and has a new lease. */
  | { readonly type: "renewed"; readonly peer: Address; readonly dialect: Dialect }
  /** A native peer has registered at another address than before. */
  | { readonly type: "moved"; readonly peer: Address; readonly from: Address }
  /** A native peer has left, and is no longer registered. */
  | { readonly type: "unregistered"; readonly peer: Address }
  | RemovalEvent
  | SharedAddressEvent
  /** A peer of another network has connected, and was sent this network's name. */
  | { readonly type: "mismatched"; readonly remote: Address; readonly ours: string; readonly theirs: string }
  | CredentialsEvent
  /**
   * A message was refused. `unexpected`: no seed answers such a message. `stale`: a later process of that peer is
   * registered elsewhere. Otherwise the seed was at capacity.
   */
  | {
      readonly type: "refused";
      readonly remote: Address;
      readonly what: ClassicMessage["type"] | Message["type"];
      readonly why: "unexpected" | "stale" | "registrations-full" | "reports-full" | "conversations-full";
    };

/** A peer that has connected to the seed. */
interface Visitor extends Reporter {
  readonly link: LinkId;
  readonly deadline: number;
  /** The peer's contact. Undefined before its hello, and in the classic dialect. */
  peer: Contact | undefined;
  epoch: number;
  isDialable?: boolean;
  isNativeOnly?: boolean;
  /** Whether the peer has registered or left. */
  isDone: boolean;
}

/** A seed without clock and sockets, see {@link Core}. */
export class SeedCore implements Core<Message | ClassicMessage> {
  /** This seed's identity. Its address is what it calls itself: peers may reach it at another one. */
  readonly self: HelloSelf;
  readonly config: SeedConfig;
  readonly #random: Random;
  readonly #effects: Effects<Message | ClassicMessage, SeedEvent>;
  readonly #registry: Registry;
  readonly #removals: Removals;
  readonly #sharedAddresses: SharedAddresses;
  readonly #questions = new PageBudget();
  /** The connected peers in order of arrival, which is also the order of their deadlines. */
  readonly #visitors = new Map<LinkId, Visitor>();
  /**
   * If two processes have registered the same id, the address of the older process, which was refused. It is kept until
   * the newer process has been told about it.
   */
  readonly #displaced = new Map<PeerId, Address>();

  /**
   * @param canTest - whether the seed can test peers. Tests need the classic dialect, which is off where a secret
   *   is given. Then a registration ends with its lease, which all peers of Hearsay renew
   */
  constructor(
    self: HelloSelf,
    config: SeedConfig,
    random: Random,
    effects: Effects<Message | ClassicMessage, SeedEvent>,
    canTest = true,
  ) {
    this.self = self;
    this.config = config;
    this.#random = random;
    this.#effects = effects;
    this.#registry = new Registry(config.leaseMs);
    this.#sharedAddresses = new SharedAddresses(config.leaseMs, (event) => effects.notify(event));
    const ownIp = splitAddress(self.contact.address).ip;
    this.#removals = new Removals(this.#registry, ownIp, config, effects, canTest);
  }

  /** Registered peers of both dialects, in order of arrival. */
  peers(): Address[] {
    return this.#registry.addresses();
  }

  /** The registrations, in order of arrival. */
  registrations(): Iterable<RegisteredView> {
    return this.#registry.views();
  }

  /** How many peers are registered. */
  get size(): number {
    return this.#registry.size;
  }

  linkUp(now: number, link: LinkId, remote: Address, dialect: Dialect, outerIp?: string): void {
    const { conversationsMax, conversationTimeoutMs } = this.config;
    const { exchanges } = this.#removals.checks;
    const deadline = now + conversationTimeoutMs;
    const visitor = { link, remote, outerIp, deadline, peer: undefined, epoch: 0, isDone: false };
    if (exchanges.has(link)) exchanges.linkUp(now, link);
    else if (this.#visitors.size < conversationsMax) this.#visitors.set(link, visitor);
    else this.#refuse(visitor, dialect === "native" ? "hello" : "registration", "conversations-full");
  }

  /**
   * A peer that ends its side has sent everything, and has its answer or will still get it. So the seed closes the
   * link. Original peers keep their side open until they have read the answer.
   */
  linkEnded(_now: number, link: LinkId): void {
    if (this.#visitors.delete(link)) this.#effects.close(link);
  }

  linkDown(now: number, link: LinkId, reason: DownReason): void {
    if (!this.#visitors.delete(link)) this.#removals.checks.exchanges.linkDown(now, link, reason);
  }

  receive(now: number, link: LinkId, message: Message | ClassicMessage): void {
    const visitor = this.#visitors.get(link);
    if (visitor === undefined) this.#removals.checks.exchanges.receive(now, link, message as ClassicMessage);
    else if (message.type === "registration") this.#registerClassic(now, visitor, message);
    else if (message.type === "death-report") this.#reported(now, visitor, message);
    else if (message.type === "hello" && visitor.peer === undefined) this.#greeted(visitor, message);
    else if (visitor.peer === undefined || visitor.isDone) this.#refuse(visitor, message.type, "unexpected");
    else this.#asked(now, visitor, visitor.peer, message);
  }

  wake(now: number): void {
    for (const { link, deadline } of this.#visitors.values()) {
      if (deadline > now) break;
      this.#close(link);
    }
    this.#removals.wake(now);
  }

  get nextWake(): number {
    const oldest = this.#visitors.values().next().value?.deadline ?? Number.POSITIVE_INFINITY;
    return Math.min(this.#removals.nextWake, oldest);
  }

  /** Ends everything under way. Registrations are not stored: peers renew them with the next process. */
  leave(): void {
    this.#removals.leave();
    for (const link of this.#visitors.keys()) this.#close(link);
  }

  // Messages from peers

  #greeted(visitor: Visitor, { network, version, self, epoch, capabilities }: Hello): void {
    const { link, remote } = visitor;
    // Both sides introduce themselves, so that both can report a mismatch.
    this.#effects.send(link, helloOf({ ...this.self, capabilities: seedCapability }));
    if (network !== this.self.network) {
      this.#close(link);
      this.#effects.notify({ type: "mismatched", remote, ours: this.self.network, theirs: network });
    } else if (version < 1) this.#refuse(visitor, "hello", "unexpected");
    else {
      // Other peers cannot use 0.0.0.0, so take the IP that the connection comes from.
      const address = isWildcard(self.address) ? withIp(self.address, splitAddress(remote).ip)! : self.address;
      visitor.peer = { id: self.id, address };
      visitor.epoch = epoch;
      visitor.isDialable = (capabilities & undialableBit) === 0;
      visitor.isNativeOnly = (capabilities & nativeOnlyBit) !== 0;
    }
  }

  #asked(now: number, visitor: Visitor, peer: Contact, message: Message | ClassicMessage): void {
    if (message.type === "directory-request") this.#tellDirectory(now, visitor, message.after);
    else if (message.type === "register") this.#register(now, visitor, peer);
    else if (message.type === "unregister") {
      visitor.isDone = true;
      const address = this.#registry.removeNative(peer.id, visitor.epoch);
      if (address !== undefined) this.#effects.notify({ type: "unregistered", peer: address });
    } else this.#refuse(visitor, message.type, "unexpected");
  }

  #register(now: number, visitor: Visitor, peer: Contact): void {
    const { leaseMs } = this.config;
    const { link, remote, epoch } = visitor;
    visitor.isDone = true;
    if (this.#isFull && !this.#registry.knows(peer)) {
      this.#refuse(visitor, "register", "registrations-full");
      return;
    }
    const most = this.#registry.isRenewalDue(now, peer.id, epoch) ? renewalMax : contactsMax;
    const holder = this.#registry.idAt(peer.address);
    const outcome = this.#registry.registerNative(now, peer, epoch, visitor.isDialable, visitor.isNativeOnly);
    if (outcome.type === "stale") {
      lruSet(this.#displaced, peer.id, peer.address, displacedMax);
      this.#refuse(visitor, "register", "stale");
      return;
    }
    this.#tellRegistered(outcome, peer.address, "native");
    const isDoubted = (other: Address) => this.#removals.checks.has(other);
    // Include the address of any other process with this id, so that the peer can check whether that process still
    // runs.
    const address = outcome.type === "moved" ? outcome.from : this.#displaced.get(peer.id);
    this.#displaced.delete(peer.id);
    const replaced = address === undefined ? [] : [{ id: peer.id, address }];
    // Include other live peers at this address too, so that the peer can warn.
    if (holder !== undefined && holder !== peer.id) this.#sharedAddresses.onReplaced(peer.address);
    const rivals = this.#sharedAddresses.onRegistered(now, peer, epoch, visitor.isDialable ?? true);
    const conflicts = [...replaced, ...rivals.slice(0, rivalsMax).map((id) => ({ id, address: peer.address }))];
    const others = this.#registry.sampleNatives(peer.id, most - conflicts.length, this.#random, isDoubted);
    const contacts = [...this.#registry.withRecentFirst(others, peer.id, isDoubted), ...conflicts];
    const sample = this.#registry.sampleClassics(Math.min(most, classicMax), this.#random);
    const { outerIp } = visitor;
    const classic = outerIp === undefined ? sample : sample.map((other) => fromOutside(other, outerIp));
    const observedIp = splitAddress(remote).ip;
    this.#effects.send(link, { type: "registered", leaseMs, observedIp, contacts, classic });
  }

  #registerClassic(now: number, visitor: Visitor, message: Registration): void {
    // The address in the message may be 0.0.0.0, or valid only for the peer itself. So take the IP that the connection
    // comes from.
    const peer = withIp(message.address, splitAddress(visitor.remote).ip)!;
    if (this.#isFull && !this.#registry.has(peer)) {
      this.#refuse(visitor, "registration", "registrations-full");
      return;
    }
    this.#tellRegistered(this.#registry.register(now, peer), peer, "classic");
    const list = this.#registry.listFor(peer, maxListBytes, this.#random);
    const peers = visitor.outerIp === undefined ? list : listFromOutside(list, visitor.outerIp, maxListBytes);
    this.#effects.send(visitor.link, { type: "peer-list", peers });
  }

  #reported(now: number, visitor: Visitor, report: DeathReport): void {
    if (!this.#removals.reported(now, report, visitor)) this.#refuse(visitor, "death-report", "reports-full");
  }

  get #isFull(): boolean {
    return this.#registry.size >= this.config.registrationsMax;
  }

  #tellRegistered(outcome: Outcome, peer: Address, dialect: Dialect): void {
    this.#removals.registered(peer);
    if (outcome.type === "moved") this.#effects.notify({ type: "moved", peer, from: outcome.from });
    else this.#effects.notify({ type: outcome.type === "new" ? "registered" : "renewed", peer, dialect });
  }

  /** Sends one page of the registered peers. */
  #tellDirectory(now: number, visitor: Visitor, after: string): void {
    if (!this.#questions.take(now, this.#registry.size)) {
      this.#refuse(visitor, "directory-request", "conversations-full");
      return;
    }
    const page = pageAfter(this.#registry.views(), after, ({ id, address, epoch, since, renewedAt }) => ({
      id,
      address,
      dialect: id === undefined ? "classic" : "native",
      status: this.#removals.checks.has(address) ? "suspect" : "alive",
      epoch,
      incarnation: 0,
      forMs: Math.max(0, now - since),
      seenAgoMs: Math.max(0, now - renewedAt),
      rttMs: undefined,
      ...emptyProfile,
    }));
    this.#effects.send(visitor.link, page);
  }

  #refuse({ link, remote }: Visitor, what: Extract<SeedEvent, { type: "refused" }>["what"], why: Refusal): void {
    this.#close(link);
    this.#effects.notify({ type: "refused", remote, what, why });
  }

  #close(link: LinkId): void {
    this.#visitors.delete(link);
    this.#effects.close(link);
  }
}

type Refusal = Extract<SeedEvent, { type: "refused" }>["why"];
