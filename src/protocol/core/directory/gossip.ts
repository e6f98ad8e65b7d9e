/**
 * Gossips member list changes in `news` frames. Each peer forwards what is new to it on all its links, so changes
 * spread quickly even where broadcast trees are broken. Changes in quick succession are batched. Anti-entropy repairs
 * what is lost.
 */

import type { ComponentContext } from "../component.ts";
import { isSurplus, saysGone } from "../failure/accuser-quorum.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import { type Ended, listMax, type News } from "../model/message.ts";
import { type Accusation, isNewer, type PeerRecord, proofBytes, recordBytes } from "../model/record.ts";
import { Throttle } from "../timing/rate-limits.ts";
import type { Timer } from "../timing/timers.ts";
import type { DirectoryTable } from "./table.ts";

/** Why a record is gossiped, which sets its priority. A refutation must beat a deadline, while a join can wait. */
export type RecordKind = "join" | "change" | "refutation";

interface Rumor<Item> {
  readonly item: Item;
  to: readonly Neighbor[];
}

/** Size limit for a message of news. The wire allows 65,536 bytes. */
const messageMaxBytes = 32_768;
/** The batching delay scales with the number of peers, and equals `newsHoldMs` at this many. */
const holdPeers = 32;
/** Caps the batching delay: a refutation must cross the network within its grace period, even if each hop delays it. */
const holdFactorMax = 4;
/**
 * How many flushes may skip the batching delay after an idle period. A single event needs several flushes: a death
 * takes two accusations, and a join takes a record and the new peer's topics.
 */
const burst = 3;
/**
 * The burst for refutations and for reports that a process is gone. It is larger, because a rollout uses up the
 * ordinary burst.
 */
const urgentBurst = 2 * burst;
const accusationBytes = 44 + proofBytes;

/**
 * Batches and sends member list changes, and the entries that anti-entropy asks for. At most one record per peer, and
 * one accusation per accuser and subject, waits for the next flush.
 *
 * Specification: docs/internals/protocol/directory.md, "Records".
 */
export class DirectoryGossip {
  readonly #holdMs: number;
  readonly #table: DirectoryTable;
  readonly #io: ComponentContext<never>;
  readonly #timer: Timer;
  readonly #topicsTimer: Timer;
  readonly #records = new Map<string, Rumor<PeerRecord>>();
  readonly #accusations = new Map<string, Rumor<Accusation>>();
  readonly #throttle = new Throttle(urgentBurst);

  /** @param holdMs - the shortest time between two sends. News is collected meanwhile */
  constructor(holdMs: number, table: DirectoryTable, io: ComponentContext<never>) {
    this.#holdMs = holdMs;
    this.#table = table;
    this.#io = io;
    this.#timer = io.timers.add("send-news", (now) => this.flush(now));
    this.#topicsTimer = io.timers.get("send-topics");
  }

  /**
   * The batching delay while changes keep coming. Every peer forwards every change, so a large network would send far
   * more frames. The delay therefore grows with the number of peers, and with local load.
   */
  get holdMs(): number {
    const size = this.#table.present / holdPeers;
    const calmMs = this.#holdMs * Math.min(holdFactorMax, size);
    return this.#io.load.batchingMs(calmMs, this.#holdMs * holdFactorMax * Math.min(2, size));
  }

  /** Passes a record on to all neighbors but `from`. It replaces an older record of the same peer that still waits. */
  spreadRecord(now: number, record: PeerRecord, from?: Neighbor, kind: RecordKind = "change"): void {
    const at = this.#throttle.nextAt(now, kind === "refutation" ? urgentBurst : burst);
    const to = this.#io.neighbors.filter((neighbor) => neighbor !== from);
    this.#spread(kind === "join" ? this.#io.load.coalesce(at) : at, this.#records, record.id, record, to);
  }

  /** A neighbor has sent a record that was already known, so the record need not be forwarded to that neighbor. */
  onDuplicate(neighbor: Neighbor, record: PeerRecord): void {
    const rumor = this.#records.get(record.id);
    if (rumor !== undefined && !isNewer(rumor.item, record)) rumor.to = rumor.to.filter((other) => other !== neighbor);
  }

  /**
   * Passes an accusation on to all neighbors but `from`. `all` are the known accusations of its subject.
   *
   * If the accuser is listed as dead, only the accused gets it, because any other neighbor would discard it. When a
   * partition ends, that applies to all accusations from the other side.
   */
  spreadAccusation(now: number, accusation: Accusation, from?: Neighbor, all: readonly Accusation[] = []): void {
    // A killed process has many accusers. Flooding each accusation would delay the two that suffice for a verdict.
    const at = isSurplus(accusation, all)
      ? now + this.holdMs
      : this.#throttle.nextAt(now, saysGone(accusation) ? urgentBurst : burst);
    const isValid = this.#table.isPresent(accusation.accuser);
    const to = this.#io.neighbors.filter((one) => one !== from && (isValid || one.contact.id === accusation.subject));
    this.#spread(at, this.#accusations, keyOf(accusation), accusation, to);
  }

  /** A neighbor has sent an accusation, so the same one need not be forwarded to that neighbor. */
  onAccusationFrom(neighbor: Neighbor, accusation: Accusation): void {
    const rumor = this.#accusations.get(keyOf(accusation));
    if (rumor?.item.incarnation !== accusation.incarnation || rumor.item.evidence !== accusation.evidence) return;
    rumor.to = rumor.to.filter((other) => other !== neighbor);
  }

  flush(now: number): void {
    this.#timer.clear();
    if (this.#records.size + this.#accusations.size === 0) return;
    this.#throttle.passed(now, this.holdMs);
    // Flush waiting topic pages now too, so that they share the socket writes.
    if (this.#topicsTimer.isOn) this.#topicsTimer.setBy(now);
    const records = [...this.#records.values()];
    const accusations = [...this.#accusations.values()].filter(({ item }) => !this.#isRefuted(item));
    this.#records.clear();
    this.#accusations.clear();
    for (const neighbor of this.#io.neighbors) {
      const all = newsOf(itemsFor(neighbor, records), [], itemsFor(neighbor, accusations));
      for (const news of all) this.#io.send(neighbor.link, news);
    }
  }

  /** Sends what is known of these peers, except expired tombstones. @returns an upper bound for the bytes sent */
  sendEntries(now: number, neighbor: Neighbor, ids: Iterable<PeerId>): number {
    const records: PeerRecord[] = [];
    const ended: Ended[] = [];
    const accusations: Accusation[] = [];
    for (const id of ids) {
      const record = this.#table.get(id);
      if (record === undefined || !this.#table.isReplicated(id)) continue;
      const agoMs = this.#table.endedAgo(now, id);
      if (agoMs === undefined) records.push(record);
      else ended.push({ record, agoMs });
      accusations.push(...this.#table.accusationsOf(id));
    }
    const all = newsOf(records, ended, accusations);
    for (const news of all) this.#io.send(neighbor.link, news);
    return all.length * messageMaxBytes;
  }

  /** Whether the accused has renewed its record since. Its new record is on the way, and voids the accusation. */
  #isRefuted({ subject, incarnation }: Accusation): boolean {
    return this.#table.get(subject)?.incarnation !== incarnation;
  }

  #spread<Item>(at: number, rumors: Map<string, Rumor<Item>>, key: string, item: Item, to: readonly Neighbor[]): void {
    if (to.length === 0) return;
    rumors.set(key, { item, to });
    this.#timer.setBy(at);
  }
}

function keyOf({ subject, accuser }: Accusation): string {
  return `${subject}${accuser}`;
}

function itemsFor<Item>(neighbor: Neighbor, rumors: readonly Rumor<Item>[]): Item[] {
  return rumors.filter(({ to }) => to.includes(neighbor)).map(({ item }) => item);
}

/** Packs entries into few messages. Accusations travel with the record that they are about, or after all records. */
function newsOf(records: readonly PeerRecord[], ended: readonly Ended[], accusations: readonly Accusation[]): News[] {
  const bySubject = new Map<PeerId, Accusation[]>();
  for (const accusation of accusations) {
    bySubject.getOrInsertComputed(accusation.subject, () => []).push(accusation);
  }
  const all: News[] = [];
  let part = { records: [] as PeerRecord[], ended: [] as Ended[], accusations: [] as Accusation[] };
  let bytes = 0;
  const send = () => {
    if (bytes > 0) all.push({ type: "news", ...part });
    part = { records: [], ended: [], accusations: [] };
    bytes = 0;
  };
  const put = (subject: PeerId, record?: PeerRecord, agoMs?: number) => {
    const its = bySubject.get(subject) ?? [];
    bySubject.delete(subject);
    const itsBytes = its.length * accusationBytes + (record === undefined ? 0 : recordBytes(record));
    const count = part.records.length + part.ended.length + part.accusations.length;
    if (bytes + itsBytes > messageMaxBytes || count >= listMax) send();
    if (agoMs !== undefined) part.ended.push({ record: record!, agoMs });
    else if (record !== undefined) part.records.push(record);
    part.accusations.push(...its);
    bytes += itsBytes;
  };
  for (const record of records) put(record.id, record);
  for (const { record, agoMs } of ended) put(record.id, record, agoMs);
  for (const subject of bySubject.keys()) put(subject);
  send();
  return all;
}
