/**
 * Recognizes live members that advertise the same address, as Docker's containers do without `advertise`. A dial for
 * one of them reaches another, so they are accused again and again, and nothing else would say why.
 *
 * Two records with one address prove nothing: after a restart, or when a new pod gets a used IP, the old record stays
 * for a while. So each member must show repeated signs of life after the other has appeared. One sign would not do,
 * because the last record of a dead process may arrive late, as after a partition.
 */

import { lruSet } from "../collections/lru.ts";
import type { Address } from "../model/address.ts";
import type { PeerId } from "../model/identity.ts";
import { smallNetworkMax } from "../model/members.ts";
import type { PeerRecord } from "../model/record.ts";
import { isUndialable } from "../model/reserved-tags.ts";
import type { PeerEventOf } from "../peer-events.ts";
import { longAgo } from "../timing/timers.ts";
import type { DirectoryTable } from "./table.ts";

/** What {@link DuplicateAddresses} reads from other components. */
export interface DuplicateAddressSources {
  readonly members: Pick<DirectoryTable, "get" | "records" | "present" | "isPresent" | "statusOf">;
  /** Whether this peer has heard from another one directly since that time. */
  wasHeardSince(id: PeerId, since: number): boolean;
  /** When a new peer has had the time to find out that it is behind NAT. */
  testedAt(id: PeerId): number;
  /** Issues a new record of this peer, as a sign of life that reaches all members. */
  renewOwnRecord(now: number): void;
}

/** One process that advertises a contested address. */
interface Claim {
  readonly epoch: number;
  readonly since: number;
  /** The times of its latest signs of life, oldest first. */
  readonly signs: number[];
  listedAt: number;
  isReported: boolean;
  /** How often this peer has renewed its own record for this rival to see. */
  renewals: number;
}

interface Contest {
  readonly claims: Map<PeerId, Claim>;
  reportedAt: number;
}

/** With two, a peer that stalls right after its start would be reported before it could announce its relays. */
const signsNeeded = 3;
/** Signs of life count only if they are this far apart. It is longer than a reachability test. */
const signGapMs = 4_000;
/** Renewals are further apart than signs must be, so that each counts despite the delays of gossip. */
const renewalGapMs = 5_000;
const renewalsMax = signsNeeded + 1;
const inspectIntervalMs = 1_000;
/** Members at one address declare each other dead and then return, so a claim outlasts a death for this long. */
const deadKeptMs = 60_000;
/** The shortest time between two reports about one address, because a whole fleet may join with it. */
const reportGapMs = 60_000;
const namedMax = 5;
const strangersMax = 256;

/**
 * Watches the addresses that several members advertise. It has no timer of its own.
 *
 * Specification: docs/internals/protocol/directory.md, "Duplicate addresses".
 */
export class DuplicateAddresses {
  readonly #ownId: PeerId;
  readonly #sources: DuplicateAddressSources;
  readonly #report: (event: PeerEventOf<"duplicate-address">) => void;
  readonly #contests = new Map<Address, Contest>();
  /** The reported peers that only a seed knows of. */
  readonly #strangers = new Map<PeerId, true>();
  #strangersReportedAt = longAgo;
  #inspectedAt = longAgo;
  #renewedAt = longAgo;

  constructor(
    ownId: PeerId,
    sources: DuplicateAddressSources,
    report: (event: PeerEventOf<"duplicate-address">) => void,
  ) {
    this.#ownId = ownId;
    this.#sources = sources;
    this.#report = report;
  }

  /**
   * A member has issued a record, which is a sign of life. In a large network a peer watches only its own address, or
   * each join would cost a scan of the member list, and every peer would log the same warning.
   */
  onRecord(now: number, record: PeerRecord): void {
    const { members } = this.#sources;
    const { id, address } = record;
    const own = members.get(this.#ownId);
    if (!members.isPresent(id) || own === undefined) return;
    const isScanned = members.present <= smallNetworkMax || id === own.id;
    for (const other of isScanned ? members.records() : [own]) {
      if (other.address !== address || other.id === id || !members.isPresent(other.id)) continue;
      this.#addClaim(now, other);
      this.#addClaim(now, record);
    }
    const claim = this.#contests.get(address)?.claims.get(id);
    if (claim === undefined || !isSignDue(now, claim)) return;
    addSign(now, claim);
    // A member that keeps refuting accusations may be alive only for a moment, so don't wait for the next inspection.
    this.#inspectContest(now, address, this.#contests.get(address)!);
  }

  /** A seed has seen these live peers at this peer's address. Members among them are left to their signs of life. */
  onSeedReport(now: number, address: Address, rivals: readonly PeerId[]): void {
    const strangers = rivals.filter((id) => this.#sources.members.get(id) === undefined);
    if (now - this.#strangersReportedAt < reportGapMs || strangers.every((id) => this.#strangers.has(id))) return;
    this.#strangersReportedAt = now;
    for (const id of strangers) lruSet(this.#strangers, id, true, strangersMax);
    const ids = [this.#ownId, ...strangers].sort();
    const message = describeDuplicates(address, ids, "they can't find each other", this.#ownId);
    this.#report({ type: "duplicate-address", address, ids, message });
  }

  /** Collects signs of life, and reports the members that have shown enough. Call it whenever the peer wakes. */
  inspect(now: number): void {
    if (this.#contests.size === 0 || now - this.#inspectedAt < inspectIntervalMs) return;
    this.#inspectedAt = now;
    for (const [address, contest] of this.#contests) this.#inspectContest(now, address, contest);
    if (now - this.#renewedAt >= renewalGapMs) this.#showLife(now);
  }

  /**
   * Two members with one address can't dial each other, so gossip must carry their signs of life. A peer sends none for
   * its predecessor at that address: a rival must be younger, or have shown life after its first record.
   */
  #showLife(now: number): void {
    const { members, testedAt, renewOwnRecord } = this.#sources;
    const own = members.get(this.#ownId)!;
    const rivals = [...(this.#contests.get(own.address)?.claims ?? [])].filter(([id, { epoch, signs, renewals }]) => {
      const isLikely = id !== own.id && members.isPresent(id) && (epoch > own.epoch || signs.length > 1);
      const isBehindNat = isUndialable(own) && isUndialable(members.get(id));
      return isLikely && !isBehindNat && now >= testedAt(id) && renewals < renewalsMax;
    });
    if (rivals.length === 0) return;
    for (const [, claim] of rivals) claim.renewals++;
    this.#renewedAt = now;
    renewOwnRecord(now);
  }

  #addClaim(now: number, { id, address, epoch }: PeerRecord): void {
    if (!this.#contests.has(address)) this.#contests.set(address, { claims: new Map(), reportedAt: longAgo });
    const { claims } = this.#contests.get(address)!;
    if (claims.get(id)?.epoch !== epoch)
      claims.set(id, { epoch, since: now, signs: [], listedAt: now, isReported: false, renewals: 0 });
  }

  #inspectContest(now: number, address: Address, contest: Contest): void {
    const { members, wasHeardSince, testedAt } = this.#sources;
    const living: [PeerRecord, Claim][] = [];
    for (const [id, claim] of contest.claims) {
      const record = members.get(id);
      if (members.isPresent(id)) claim.listedAt = now;
      const isCurrent = record?.address === address && record.epoch === claim.epoch && !record.hasLeft;
      if (!isCurrent || now - claim.listedAt > deadKeptMs) {
        contest.claims.delete(id);
        continue;
      }
      if (isSignDue(now, claim) && (id === this.#ownId || wasHeardSince(id, signDueAt(claim)))) addSign(now, claim);
      if (claim.signs.length === signsNeeded && members.statusOf(id) === "alive" && now >= testedAt(id))
        living.push([record, claim]);
    }
    if (contest.claims.size < 2) this.#contests.delete(address);
    const latest = living.reduce((at, [, { since }]) => Math.max(at, since), longAgo);
    const proven = living.filter(([, { signs }]) => signs[0]! >= latest);
    // Peers behind different NATs may have the same private address. They are reached through relays, and never there.
    if (proven.length < 2 || proven.every(([record]) => isUndialable(record))) return;
    if (now - contest.reportedAt < reportGapMs || proven.every(([, { isReported }]) => isReported)) return;
    contest.reportedAt = now;
    for (const [, claim] of proven) claim.isReported = true;
    const ids = proven.map(([{ id }]) => id).sort();
    const message = describeDuplicates(
      address,
      ids,
      "dials reach the wrong one, and they may be suspected",
      this.#ownId,
    );
    this.#report({ type: "duplicate-address", address, ids, message });
  }
}

/** The warning about peers with one address. `effect` says what follows from that. */
export function describeDuplicates(address: Address, ids: readonly PeerId[], effect: string, ownId?: PeerId): string {
  const names = ids.slice(0, namedMax).map((id) => (id === ownId ? `${id} (this peer)` : id));
  const last = ids.length > namedMax ? `${ids.length - namedMax} more` : names.pop();
  return (
    `the live peers ${names.join(", ")} and ${last} advertise the same address ${address}, so ${effect}. ` +
    "Give each its own address with advertise or HEARSAY_ADVERTISE: in a container, the host's IP and the published port"
  );
}

function signDueAt({ signs, since }: Claim): number {
  return signs.length === 0 ? since : signs.at(-1)! + signGapMs;
}

function isSignDue(now: number, claim: Claim): boolean {
  return now >= signDueAt(claim);
}

function addSign(now: number, { signs }: Claim): void {
  if (signs.push(now) > signsNeeded) signs.shift();
}
