/**
 * Finds out whether this peer can be dialed, by asking other peers to try.
 *
 * The answer depends on who tries: a peer behind the same NAT gets through. So neighbors at several *sites* (subnets)
 * are asked, and so is any peer that accuses this one. This peer starts using relays after a single failure, because
 * they do no harm if the failure was temporary. The application gets an event after the second failure. The peer whose
 * dial failed, the *witness*, is asked again from time to time. If it is gone, another peer takes its place, or this
 * peer would count as undialable forever.
 *
 * Without hairpin NAT, a peer cannot dial the forwarded port of another peer behind the same NAT. That peer stays
 * dialable, but may be suspected or emit `undialable` once at its start.
 */

import type { ComponentContext } from "../component.ts";
import type { DownReason, LinkId } from "../effects.ts";
import type { PooledConnection } from "../links/connection.ts";
import type { HelloSelf } from "../links/hello.ts";
import { type Exchange, PendingExchanges } from "../links/pending-exchanges.ts";
import { type Address, isLoopback, splitAddress } from "../model/address.ts";
import type { Contact, Neighbor } from "../model/identity.ts";
import type { Members } from "../model/members.ts";
import type { DialOutcome, DialReport, Message } from "../model/message.ts";
import { isUndialable, siteOf } from "../model/reserved-tags.ts";
import { backoffMs } from "../timing/backoff.ts";
import { TokenBucket } from "../timing/rate-limits.ts";
import { never } from "../timing/timers.ts";
import type { RequestedDialsSources } from "./requested-dials.ts";

/** Events of the reachability tests. */
export type DialabilityEvent =
  | { readonly type: "dial-test-failed"; readonly witness: Contact }
  | { readonly type: "dial-test-passed" }
  /** Tells the application that others cannot dial this peer. */
  | { readonly type: "undialable"; readonly address: Address; readonly message: string };

/** What the reachability tests read from other components. */
export interface DialabilitySources extends Pick<RequestedDialsSources, "links"> {
  readonly members: Pick<Members, "get" | "isPresent">;
  /** A relay of this peer, to run the retests if the peer whose test failed is gone. */
  anyRelay(): Contact | undefined;
}

interface Test extends Exchange {
  readonly tester: Contact;
}

/** The timeout for a dial to the tester, and then for its report. */
const timeoutMs = 3_000;
/** Limit for the subnets from which a neighbor is asked to test. Each test costs both sides a handshake. */
const sitesMax = 3;
const retestMinMs = 5_000;
const retestMaxMs = 300_000;

/**
 * Tests whether this peer's address can be dialed.
 *
 * The peer starts untested, and counts as dialable. A failed test makes it undialable, until a retest by the current
 * witness passes. Retests are scheduled exactly while there is a witness.
 *
 * Specification: docs/internals/protocol/connections.md, "Reachability test".
 */
export class Dialability extends PendingExchanges<Test, DialabilityEvent> {
  readonly #sources: DialabilitySources;
  readonly #sites = new Set<string>();
  readonly #extraTests = new TokenBucket(0.1, 2);
  /**
   * The peer that runs the retests, at first the one whose test failed. Undefined while this peer counts as dialable.
   */
  #witness: Contact | undefined;
  /** Tests since the first failure, and the failures among them that were not this peer's own fault. */
  #retests = 0;
  #failures = 0;
  #isOn: boolean;
  #hasWarned = false;
  #wasDialed = false;

  constructor(self: HelloSelf, isOn: boolean, sources: DialabilitySources, io: ComponentContext<DialabilityEvent>) {
    super("test-own-address", timeoutMs, self, io);
    this.#isOn = isOn;
    this.#sources = sources;
  }

  /** Whether no other peer is known to have dialed this peer's address. */
  get isUntested(): boolean {
    return this.#isOn && !this.#wasDialed;
  }

  neighborUp(now: number, neighbor: Neighbor): void {
    const { contact, link } = neighbor;
    if (!this.#needsTest(contact)) return;
    const site = siteOf(contact.address);
    if (this.#sites.has(site) || this.#sites.size >= sitesMax) return;
    this.#sites.add(site);
    // If the neighbor opened this connection, that already proves the address reachable.
    if (this.#sources.links.pooledConnectionOf(link)?.isDialed) this.#ask(now, contact);
    else this.#wasDialed = true;
  }

  /** An accusation may mean that this peer is unreachable, so it starts a test, unless local load explains it. */
  onAccused(now: number, accuser: Contact): void {
    const isExplained = this.#wasDialed && !this.io.admission.permits("optional");
    // An accuser behind NAT cannot test. If no test has passed yet, fall back on the neighbors.
    const others = this.#wasDialed ? [] : this.#neighborContacts();
    const tester = [accuser, ...others].find((one) => this.#needsTest(one));
    if (tester === undefined || isExplained || !this.#extraTests.take(now, 1)) return;
    this.#ask(now, { id: tester.id, address: tester.address });
  }

  /** This peer has a new address. */
  onAddressChanged(now: number): void {
    this.#sites.clear();
    this.#wasDialed = false;
    this.closeAll();
    this.#retests = this.#failures = 0;
    if (this.#witness !== undefined) this.setDue(now);
  }

  /** Handles a tester's hello. The link stays open until the report, to keep its connection from closing. */
  receive(now: number, link: LinkId, message: Message): void {
    const test = this.on(link)!;
    const standing = this.#sources.links.pooledConnectionOf(link);
    if (message.type !== "hello" || standing === undefined) {
      this.close(test);
      return;
    }
    this.#sources.links.sendOnConnection(standing, { type: "dial-request", address: this.self.contact.address });
    this.say(now, test, "asked");
  }

  onReport(now: number, standing: PooledConnection, { address, outcome }: DialReport): void {
    const test = this.all.find(({ tester, state }) => state === "asked" && tester.id === standing.hello.self.id);
    if (test === undefined || address !== this.self.contact.address) return;
    this.close(test);
    this.#wasDialed ||= outcome === "answered";
    if (outcome !== "answered") this.#onTestFailed(now, test.tester, outcome);
    else if (test.tester.id === this.#witness?.id) {
      this.#witness = undefined;
      this.setDue(never);
      this.#retests = this.#failures = 0;
      // This tester may have replaced the one that failed, in another subnet. So let new neighbors retest each subnet.
      this.#sites.clear();
      this.io.emit(now, { type: "dial-test-passed" });
    }
  }

  override timeout(now: number): void {
    super.timeout(now);
    if (this.dueAt > now) return;
    this.#witness = this.#nextWitness(this.#witness!);
    this.setDue(now + backoffMs(this.#retests++, retestMinMs, retestMaxMs));
    this.#ask(now, this.#witness);
  }

  leave(): void {
    this.#isOn = false;
    this.setDue(never);
    this.closeAll();
  }

  /** A test without a report proves nothing, so another neighbor at that site is asked, now or when one appears. */
  protected failed(now: number, { tester }: Test, _reason: DownReason): void {
    this.#sites.delete(siteOf(tester.address));
    if (!this.#extraTests.take(now, 1)) return;
    for (const neighbor of this.io.neighbors) if (neighbor.contact.id !== tester.id) this.neighborUp(now, neighbor);
  }

  /**
   * Chooses the peer for the next retest. A tester that can't be dialed itself may share this peer's NAT, and many NATs
   * do not forward ports for connections from inside. So a relay replaces such a tester.
   */
  #nextWitness(witness: Contact): Contact {
    const { members, anyRelay } = this.#sources;
    const record = members.isPresent(witness.id) ? members.get(witness.id) : undefined;
    const present = record === undefined ? undefined : { id: record.id, address: record.address };
    if (present !== undefined && !isUndialable(record)) return present;
    const neighbors = this.#neighborContacts();
    const ownSite = siteOf(this.self.contact.address);
    return (
      anyRelay() ?? present ?? neighbors.find(({ address }) => siteOf(address) !== ownSite) ?? neighbors[0] ?? witness
    );
  }

  #neighborContacts(): Contact[] {
    return this.io.neighbors.map(({ contact }) => contact);
  }

  /** Whether a test by the given peer would be useful. A peer on the same machine always gets through. */
  #needsTest({ id, address }: Contact): boolean {
    if (!this.#isOn || this.#witness !== undefined || isUndialable(this.#sources.members.get(id))) return false;
    const { ip } = splitAddress(address);
    return !isLoopback(ip) && ip !== splitAddress(this.self.contact.address).ip;
  }

  #ask(now: number, tester: Contact): void {
    if (this.all.some((test) => test.tester.id === tester.id)) return;
    this.begin(now, this.io.dial(tester.address, tester.id), { tester });
  }

  #onTestFailed(now: number, tester: Contact, outcome: Exclude<DialOutcome, "answered">): void {
    if (this.#witness === undefined) {
      this.#witness = tester;
      this.setDue(now);
      this.io.emit(now, { type: "dial-test-failed", witness: tester });
    }
    // If this process stalled during the test, that explains the timeout.
    if (outcome === "silent" && this.io.load.stalledMs(now - timeoutMs) > 0) return;
    // This tester may share this peer's NAT, so its failure proves nothing. A relay retests.
    if (isUndialable(this.#sources.members.get(tester.id)) && this.#sources.anyRelay() !== undefined) return;
    if (++this.#failures < 2 || this.#hasWarned) return;
    this.#hasWarned = true;
    const { address } = this.self.contact;
    const message =
      `${tester.address} cannot dial this peer at ${address}: ${causes[outcome]}. This peer stays a full member, on ` +
      "links that it opens itself. If others should dial it, open or publish that port, or set advertise";
    this.io.emit(now, { type: "undialable", address, message });
  }
}

const causes: Readonly<Record<Exclude<DialOutcome, "answered">, string>> = {
  refused: "the connection is refused",
  unreachable: "there is no route, or the name does not resolve",
  silent: "no answer comes",
  "hung-up": "the connection ends without an answer",
  replaced: "another program answers there",
};
