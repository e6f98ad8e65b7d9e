/**
 * Detects partitions that outlast their cause.
 *
 * Two sides may have no link between them although all peers have neighbors. There are two cases:
 * - Both sides still list each other. Their member lists stay equal while nothing changes, so the peer with the lowest
 *   id renews its record every ten seconds (the *pulse*). The sweep of health checks compares digests with random
 *   peers. Several differences in a row, with no recent local change, show that the pulse does not reach everyone.
 * - Each side declared the other dead long ago. A seed then names peers that the member list lacks (*strangers*).
 *
 * One link heals the partition, so this peer then dials a peer on the other side.
 */

import type { ComponentContext } from "../component.ts";
import type { Contact, PeerId } from "../model/identity.ts";
import type { IdleDetector } from "../timing/idle-detector.ts";
import type { Timer } from "../timing/timers.ts";
import type { DirectoryTable } from "./table.ts";

/** A peer belongs to another part of the network. This peer must link to it. */
export type PartitionEvent = { readonly type: "partition-found"; readonly contact: Contact };

/** How often the peer with the lowest id renews its record to expose partitions. Four times as long while idle. */
const pulseMs = 10_000;
/** Digest mismatches are ignored for this long after a change, because gossip about it may still be in flight. */
const freshMs = 3_000;
/** This many digest mismatches in a row, with random peers, indicate a partition. */
const differencesNeeded = 3;
/** Time for gossip about a new peer to arrive. If only a seed knows the peer after that, a partition is assumed. */
const newMs = 5_000;
/** A single link heals a partition, so peers spread their dials over this time, and the later ones can be skipped. */
const spreadMs = 10_000;
/** How many peers, on average, dial a peer that a seed lists but the member list lacks. */
const callersWanted = 3;
const strangersMax = 64;

/**
 * Counts digest mismatches, queues strangers, and emits `partition-found` for a peer to link to.
 *
 * Specification: docs/internals/protocol/membership.md, "Partition healing".
 */
export class Partitions {
  readonly #ownId: PeerId;
  readonly #table: DirectoryTable;
  readonly #idleDetector: IdleDetector;
  readonly #io: ComponentContext<PartitionEvent>;
  readonly #pulseTimer: Timer;
  readonly #strangerTimer: Timer;
  readonly #strangers = new Map<PeerId, Contact>();
  #differences = 0;

  constructor(ownId: PeerId, table: DirectoryTable, idleDetector: IdleDetector, io: ComponentContext<PartitionEvent>) {
    this.#ownId = ownId;
    this.#table = table;
    this.#idleDetector = idleDetector;
    this.#io = io;
    this.#pulseTimer = io.timers.get("send-pulse");
    this.#strangerTimer = io.timers.add("call-stranger", (now) => this.dialStranger(now));
  }

  start(now: number): void {
    this.#pulseTimer.set(now + pulseMs);
  }

  /** Whether this peer must renew its record. */
  isPulseDue(now: number): boolean {
    this.#pulseTimer.set(now + pulseMs * this.#idleDetector.factor(now));
    return this.hasLowestId;
  }

  /** Whether this peer has the lowest id of all present peers. The scan usually ends after a few entries. */
  get hasLowestId(): boolean {
    for (const { id } of this.#table.records()) if (id < this.#ownId && this.#table.isPresent(id)) return false;
    return true;
  }

  /**
   * Handles the member list digest of a random peer. `isSame` means that this peer or one of its neighbors has the same
   * digest, so no partition separates them. The neighbors' digests count too, because a peer that was declared dead has
   * a different digest from all other peers until it is readmitted.
   */
  onDigestCompared(now: number, contact: Contact, isSame: boolean): void {
    if (isSame) this.#differences = 0;
    else if (now - this.#table.changedAt >= freshMs && ++this.#differences >= differencesNeeded) {
      this.#differences = 0;
      this.#io.emit(now, { type: "partition-found", contact });
    }
  }

  /** Whether a partition is likely: the last digest differed, and no recent change explains that. */
  get isLikely(): boolean {
    return this.#differences > 0;
  }

  /**
   * Handles the peers that a seed has listed. A peer that the member list lacks may be across a partition. All peers
   * would then dial it, so a hash of both ids selects only a few to do that.
   */
  onSeedContacts(now: number, contacts: readonly Contact[]): void {
    for (const contact of contacts) {
      if (this.#table.isPresent(contact.id) || this.#strangers.size >= strangersMax) continue;
      if (drawOf(this.#ownId, contact.id) * this.#table.present >= callersWanted) continue;
      this.#strangers.set(contact.id, contact);
      if (!this.#strangerTimer.isOn) this.#setTimer(now);
    }
  }

  /** Asks for a link to the next peer that a seed has listed and the member list still lacks. */
  dialStranger(now: number): void {
    for (const [id, contact] of this.#strangers) {
      this.#strangers.delete(id);
      if (this.#table.isPresent(id)) continue;
      if (this.#strangers.size > 0) this.#setTimer(now);
      this.#io.emit(now, { type: "partition-found", contact });
      return;
    }
  }

  #setTimer(now: number): void {
    this.#strangerTimer.set(now + newMs + this.#io.random.below(spreadMs));
  }
}

/** A number from 0 to 1 that depends only on the two ids. */
function drawOf(one: PeerId, other: PeerId): number {
  let hash = 0;
  for (let i = 0; i < 32; i += 8) {
    hash = Math.imul(hash ^ Number.parseInt(one.slice(i, i + 8), 16), 0x9e37_79b1);
    hash = Math.imul((hash ^ (hash >>> 15)) + Number.parseInt(other.slice(i, i + 8), 16), 0x85eb_ca77);
    hash ^= hash >>> 13;
  }
  return (hash >>> 0) / 0x1_0000_0000;
}
