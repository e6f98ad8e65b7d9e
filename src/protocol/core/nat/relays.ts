/**
 * A peer that can't be dialed stays connected to a few peers that can, its relays. To reach it, another peer asks it
 * through a relay to connect back (`reverse-dials.ts`). Unlike neighbors, relays stay as long as they answer, and a
 * peer may be the relay of any number of others.
 *
 * A relay cannot reopen a broken connection to such a peer. So the peer checks each relay regularly with a handshake,
 * and redials at once when a connection ends.
 */

import { lruSet } from "../collections/lru.ts";
import type { ComponentContext } from "../component.ts";
import type { DownReason, LinkId } from "../effects.ts";
import type { HelloSelf } from "../links/hello.ts";
import { type Exchange, PendingExchanges } from "../links/pending-exchanges.ts";
import type { Address } from "../model/address.ts";
import type { Contact, Neighbor, PeerId } from "../model/identity.ts";
import type { Members } from "../model/members.ts";
import type { Message } from "../model/message.ts";
import type { PeerRecord } from "../model/record.ts";
import { isUndialable, relaysMax, siteOf } from "../model/reserved-tags.ts";
import { sample } from "../random.ts";
import { never } from "../timing/timers.ts";

/** This peer's record must list new relays. `relays` is undefined if this peer can be dialed. */
export interface RelaysEvent {
  readonly type: "relays-changed";
  readonly relays: readonly Address[] | undefined;
}

/** What {@link Relays} reads from other components. */
export interface RelaysSources {
  readonly members: Pick<Members, "get" | "statusOf" | "next">;
  readonly probeIntervalMs: number;
  isObserver(record: PeerRecord): boolean;
}

interface Greeting extends Exchange {
  readonly relay: Contact;
}

const timeoutMs = 3_000;
/** Member list entries read in one search for candidates. */
const stepsMax = 32;
/** A candidate that has failed is not tried again for this long. */
const shunnedMs = 30_000;
const shunnedMax = 1_024;

/**
 * Chooses up to three relays, and replaces those that fail. It is active from {@link start} to {@link stop}.
 *
 * Specification: docs/internals/protocol/connections.md, "Relays".
 */
export class Relays extends PendingExchanges<Greeting, RelaysEvent> {
  readonly #sources: RelaysSources;
  readonly #relays = new Map<PeerId, Contact>();
  readonly #shunnedUntil = new Map<PeerId, number>();
  /** The relays in the record. Undefined while this peer needs none. */
  #announced: string | undefined;

  constructor(self: HelloSelf, sources: RelaysSources, io: ComponentContext<RelaysEvent>) {
    super("greet-relays", timeoutMs, self, io);
    this.#sources = sources;
  }

  has(id: PeerId): boolean {
    return this.#relays.has(id);
  }

  get first(): Contact | undefined {
    return this.#relays.values().next().value;
  }

  /**
   * Starts using relays. `witness` (the peer whose test dial failed) and the neighbors are connected already, so they
   * can be announced at once.
   */
  start(now: number, witness: Contact): void {
    for (const contact of [witness, ...this.#neighborContacts()]) {
      if (this.#relays.size < relaysMax && this.#isEligible(contact)) this.#relays.set(contact.id, contact);
    }
    this.#announce(now);
    this.setDue(now);
  }

  /** Stops using relays, because this peer has become dialable or is leaving. */
  stop(): void {
    this.#relays.clear();
    this.#announced = undefined;
    this.closeAll();
    this.setDue(never);
  }

  /** Rechecks the relays now if `id` is one of them. Called when its connection ends or its record changes. */
  recheck(now: number, id: PeerId): void {
    if (this.#relays.has(id)) this.setDue(Math.min(this.dueAt, now));
  }

  /** A new neighbor is evidently reachable, so it becomes a candidate again even if it has failed before. */
  neighborUp(now: number, { contact }: Neighbor): void {
    if (this.#announced === undefined || this.#relays.size >= relaysMax) return;
    this.#shunnedUntil.delete(contact.id);
    this.setDue(now);
  }

  /** Handles the handshake reply of a relay or candidate. It must be the expected peer. */
  receive(now: number, link: LinkId, message: Message): void {
    const greeting = this.on(link)!;
    const { id } = greeting.relay;
    const isRelay = message.type === "hello" && message.self.id === id;
    // Add the relay before closing the link. Otherwise the pool would close the connection as unwanted.
    if (isRelay && (this.#relays.has(id) || this.#relays.size < relaysMax)) this.#relays.set(id, greeting.relay);
    this.close(greeting);
    if (isRelay) this.#announce(now);
    else this.failed(now, greeting, "garbage");
  }

  override timeout(now: number): void {
    super.timeout(now);
    if (this.dueAt > now) return;
    this.setDue(now + this.#sources.probeIntervalMs);
    for (const relay of [...this.#relays.values()]) {
      if (this.#isEligible(relay)) this.#greet(now, relay);
      else this.#relays.delete(relay.id);
    }
    const missing = relaysMax - new Set([...this.#relays.keys(), ...this.all.map(({ relay }) => relay.id)]).size;
    if (missing > 0) for (const candidate of this.#candidates(now).slice(0, missing)) this.#greet(now, candidate);
    this.#announce(now);
  }

  protected failed(now: number, { relay }: Greeting, reason: DownReason): void {
    if (reason === "local") return;
    lruSet(this.#shunnedUntil, relay.id, now + shunnedMs, shunnedMax);
    if (this.#relays.delete(relay.id)) this.setDue(now);
  }

  #greet(now: number, relay: Contact): void {
    if (this.all.some((one) => one.relay.id === relay.id)) return;
    this.begin(now, this.io.dial(relay.address, relay.id), { relay });
  }

  /** Whether a peer can be a relay. Observers can't, because they may leave at any moment. */
  #isEligible({ id, address }: Contact): boolean {
    const record = this.#sources.members.get(id);
    if (record === undefined) return true;
    return record.address === address && !record.hasLeft && !isUndialable(record) && !this.#sources.isObserver(record);
  }

  #neighborContacts(): Contact[] {
    return this.#othersFirst(this.io.neighbors.map(({ contact: { id, address } }) => ({ id, address })));
  }

  /** The candidates for a relay: neighbors first, and then other live peers. */
  #candidates(now: number): Contact[] {
    const { members } = this.#sources;
    const others: Contact[] = [];
    for (let step = 0; step < stepsMax; step++) {
      const record = members.next();
      if (record === undefined || record.id === this.self.contact.id) continue;
      if (members.statusOf(record.id) === "alive") others.push({ id: record.id, address: record.address });
    }
    const all = [...this.#neighborContacts(), ...this.#othersFirst(sample(this.io.random, others, others.length))];
    const isNew = (one: Contact) => !this.#relays.has(one.id) && (this.#shunnedUntil.get(one.id) ?? 0) <= now;
    return [...new Map(all.filter((one) => isNew(one) && this.#isEligible(one)).map((one) => [one.id, one])).values()];
  }

  /** Sorts peers in this peer's subnet last: they are probably behind the same NAT, and may not know it yet. */
  #othersFirst(contacts: Contact[]): Contact[] {
    const own = siteOf(this.self.contact.address);
    return contacts.sort((a, b) => Number(siteOf(a.address) === own) - Number(siteOf(b.address) === own));
  }

  /** Publishes changed relays. If all have failed, this peer is probably the one cut off, so the old list stays. */
  #announce(now: number): void {
    const relays = [...this.#relays.values()].map(({ address }) => address);
    if (this.#announced !== undefined && (relays.length === 0 || relays.join() === this.#announced)) return;
    this.#announced = relays.join();
    this.io.emit(now, { type: "relays-changed", relays });
  }
}
