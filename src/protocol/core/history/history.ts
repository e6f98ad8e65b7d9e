/**
 * A peer remembers the sequence numbers of all messages that it has seen, and retains the latest batches for repairs.
 *
 * Messages are numbered per epoch (one run of the publisher's process), so a few ranges describe what was seen.
 * Retention is limited by count, size and age. Age counts from when a message entered the network, so a late repair
 * expires with the other copies and cannot circulate forever. All peers expire messages at the same moments, so their
 * digests agree.
 */

import { type Digest, DigestIndex, hashOf } from "../anti-entropy/digest-index.ts";
import { partitionPoint } from "../collections/binary-search.ts";
import { lruSet } from "../collections/lru.ts";
import { holesOf, intersect, lastOf, rangesMax, SequenceRanges, union } from "../collections/ranges.ts";
import type { HistoryConfig, HistoryLimits } from "../config.ts";
import { type Batch, lastOfBatch, type MessageId } from "../model/batch.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import { epochKey, type Ranges } from "../model/message.ts";
import type { Gap } from "../peer-events.ts";
import { type Timer, Timers } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";
import { EvictionBuffer, evictionGraceMs } from "./eviction-buffer.ts";
import { EvictionCursor } from "./eviction-cursor.ts";
import { TopicIndex } from "./topic-index.ts";

/**
 * Where a batch came from:
 * - a number: the neighbor with this slot
 * - `self`: this process has published it
 * - `origin`: its publisher has sent it by direct fan-out, so its signature has not been verified
 */
export type BatchSource = number | "self" | "origin";

/** A retained batch, and how it arrived. */
export interface Retained {
  readonly batch: Batch;
  /** Hops from its origin to this peer. */
  readonly round: number;
  readonly from: BatchSource;
  /** When the batch entered the network, as far as this peer knows, in milliseconds since 1970. */
  readonly arrivedAt: number;
}

/** The read-only view of an epoch that other components get. */
export type EpochView = Readonly<Pick<EpochLog, "origin" | "epoch" | "heardAt" | "holedAt" | "seen" | "kept">>;

/** What is remembered of one epoch of an origin: one run of its process. */
class EpochLog {
  readonly origin: PeerId;
  readonly epoch: number;
  /** The sequence numbers received or declared lost. `bounds` is mutated in place, so copy it before storing it. */
  readonly seen = new SequenceRanges();
  /** The sequence numbers of the retained messages. */
  readonly kept = new SequenceRanges();
  /** The retained batches, ordered by sequence number. */
  readonly batches: Kept[] = [];
  /** Number of messages in `batches`. */
  count = 0;
  /** The epoch's last batch, if it was exempted from eviction: see `History.#spare`. */
  spared: Kept | undefined = undefined;
  /** This process's batches that have left `batches` before their first ack, by sequence number: see `History.#drop`. */
  unacked: { readonly seqs: SequenceRanges; readonly batches: Map<number, Kept> } | undefined = undefined;
  /** When the epoch's last message arrived. */
  heardAt = 0;
  /** Since when the epoch has had holes, if it has any. */
  holedAt = 0;
  /** When a neighbor last got an announcement in place of a batch. */
  announcedAt = Number.NEGATIVE_INFINITY;
  /** This epoch's contribution to its origin's digest. Undefined while none of its messages is retained. */
  version: Digest | undefined = undefined;

  constructor(origin: PeerId, epoch: number) {
    this.origin = origin;
    this.epoch = epoch;
  }
}

interface Kept extends Retained {
  readonly log: EpochLog;
  /** The batch's position in the order of arrival. */
  readonly number: number;
}

/** Called for each batch that leaves the history. `isLast`: no later batch of its epoch is retained. */
export type Dropped = (now: number, retained: Retained, isLast: boolean) => void;

/** A hole is investigated only after this time, because messages can arrive out of order. */
export const holeCheckMs = 1_000;
/** Limit for the epochs of one origin, because its inventory must fit into one frame. */
const epochsMax = 250;
/** Limit for the average number of epochs per origin. Only attackers reach it. */
const meanEpochsMax = 8;
/** Limit for epochs of which only the last number is remembered. */
const endedMax = 20_000;
/** Limit for an epoch's ranges of retained messages, which must fit into one frame. The lowest is dropped first. */
const keptRangesMax = 250;
/** Expiry is rounded to this many clock-aligned steps per retention period, so all peers drop a message together. */
const ageSteps = 128;

/** The memory of a retained batch in addition to its payloads. */
const overheadBytes = 100;

/**
 * Deduplicates and retains batches.
 *
 * A message is either unseen, retained, or only marked as seen. The last state follows when the message expires, is
 * evicted, or is declared lost by `Gaps`.
 *
 * Invariants:
 * - Every retained number is also seen.
 * - When an epoch is forgotten, its holes are reported as lost.
 *
 * Specification: docs/internals/protocol/anti-entropy.md#retention
 */
export class History {
  /** The number of retained messages, and their payload bytes plus an overhead per batch. */
  readonly size: number = 0;
  readonly bytes: number = 0;
  readonly #writable: Writable<History> = this;
  readonly #holed = new Set<EpochView>();
  /** The epochs with holes: missing numbers below a seen one. */
  readonly holed: ReadonlySet<EpochView> = this.#holed;
  readonly #config: HistoryConfig & HistoryLimits;
  /** The epochs of each origin, oldest first. The origin that was silent for longest comes first. */
  readonly #origins = new Map<PeerId, EpochLog[]>();
  #latestOrigin: PeerId | undefined;
  /** The synthetic origins of classic messages, one per message. Their epoch is 0. */
  readonly #classicOrigins = new Set<PeerId>();
  /** The last number of each epoch that `#limitEpochs` has removed. All numbers up to it count as seen. */
  readonly #ended = new Map<string, number>();
  readonly #versions = new DigestIndex();
  /** Epochs whose digests must be recomputed. */
  readonly #changed = new Set<EpochLog>();
  readonly #expiryTimer: Timer;
  readonly #holeTimer: Timer;
  /** All retained batches, in order of arrival. */
  readonly #kept = new Set<Kept>();
  readonly #oldest = new EvictionCursor(this.#kept);
  readonly #stepMs: number;
  #recent: EpochLog | undefined;
  #epochCount = 0;
  /** The parts of `size` and `bytes` used by batches that are exempt from eviction: see `#spare`. */
  #sparedSize = 0;
  #sparedBytes = 0;
  readonly #lost: (now: number, gap: Gap) => void;
  readonly #gaps: Gap[] = [];
  readonly #dropped: Dropped;
  readonly #awaitsAck: (batch: Batch) => boolean;
  readonly #evicted: EvictionBuffer<Retained>;
  /** Built when a subscriber first requests a replay, which many processes never do. */
  #byTopic: TopicIndex<Kept> | undefined;
  #added = 0;

  /**
   * @param timers - `give-up-holes` is set to when holes need attention
   * @param lost - called with each hole of an epoch that had to be forgotten
   * @param awaitsAck - whether this process's publisher holds a batch for its first ack. If so, it must call
   * {@link settled} before it releases the batch
   */
  constructor(
    config: HistoryConfig & Partial<HistoryLimits>,
    timers = new Timers(),
    lost: (now: number, gap: Gap) => void = () => {},
    dropped: Dropped = () => {},
    awaitsAck: (batch: Batch) => boolean = () => false,
  ) {
    this.#dropped = dropped;
    this.#awaitsAck = awaitsAck;
    this.#evicted = new EvictionBuffer(config.retainedMaxBytes / 2);
    this.#expiryTimer = timers.add("expire-history", (now) => this.wake(now));
    this.#holeTimer = timers.get("give-up-holes");
    this.#lost = lost;
    this.#config = { holesMax: 250, originsMax: 20_000, ...config };
    this.#stepMs = Math.max(1, Math.ceil(config.retainedMaxAgeMs / ageSteps));
  }

  /** Whether a message was seen or given up. */
  has(id: MessageId): boolean {
    const log = this.#find(id.origin, id.epoch);
    return log === undefined ? id.seq <= this.#endOf(id.origin, id.epoch) : log.seen.has(id.seq);
  }

  /** The batch that begins with this message, if it is retained. */
  get({ origin, epoch, seq }: MessageId): Retained | undefined {
    const kept = this.next(origin, epoch, seq);
    return kept?.batch.seq === seq ? kept : undefined;
  }

  /** The first batch that starts at or after this number, including evicted ones that are still on offer. */
  next(origin: PeerId, epoch: number, seq: number): Retained | undefined {
    const log = this.#find(origin, epoch);
    if (log === undefined) return undefined;
    const kept = log.batches[placeOf(log.batches, seq)];
    const first = earlierOf(kept, this.#evicted.next(log, seq));
    const { unacked } = log;
    if (unacked === undefined || seq > unacked.seqs.last) return first;
    return earlierOf(first, unacked.batches.get(intersect(unacked.seqs.bounds, [seq, unacked.seqs.last])[0]!));
  }

  /**
   * The sequence numbers that a neighbor can fetch: the retained ones, those in the {@link EvictionBuffer}, and this
   * process's own that await their first ack.
   */
  offered(origin: PeerId, epoch: number, neighbor: Pick<Neighbor, "since" | "epoch">): Ranges {
    // Evicted batches are offered only to neighbors that were running at the time. A burst can force a reconnect, so
    // use the start of the process (`epoch`) rather than of the link, unless the neighbor's clock is ahead.
    const startedAt = Math.min(neighbor.since, neighbor.epoch);
    const log = this.#find(origin, epoch);
    if (log === undefined) return [];
    const seqs = union(log.kept.bounds, this.#evicted.seqs(log, startedAt));
    return (log.unacked === undefined ? seqs : union(seqs, log.unacked.seqs.bounds)).slice(-2 * rangesMax);
  }

  /**
   * The publisher no longer waits for the first ack of this batch.
   *
   * @param isGossiped - whether it was sent only to neighbors. They announce it a moment later, and until then the other
   * peers would take it for lost, so a batch that has left the history moves to the eviction buffer
   */
  settled(now: number, batch: Batch, isGossiped: boolean): void {
    const log = this.#find(batch.origin, batch.epoch);
    const kept = log?.unacked?.batches.get(batch.seq);
    if (log?.unacked === undefined || kept === undefined) return;
    log.unacked.seqs.remove(batch.seq, lastOfBatch(batch));
    log.unacked.batches.delete(batch.seq);
    if (log.unacked.batches.size === 0) log.unacked = undefined;
    if (isGossiped || wasJustAnnounced(now, kept)) this.#buffer(now, kept);
    this.#dropped(now, kept, log.kept.last < batch.seq);
  }

  /** Records that this batch was announced to a neighbor instead of sent, so the neighbor may request it soon. */
  announced(now: number, { origin, epoch }: MessageId): void {
    const log = this.#find(origin, epoch);
    if (log !== undefined) log.announcedAt = now;
  }

  epoch(origin: PeerId, epoch: number): EpochView | undefined {
    return this.#find(origin, epoch);
  }

  *allEpochs(): Iterable<EpochView> {
    for (const logs of this.#origins.values()) yield* logs;
  }

  epochsOf(origin: PeerId): readonly EpochView[] {
    return this.#origins.get(origin) ?? [];
  }

  /** A copy of an epoch's sequence numbers that were seen or given up. */
  seen(origin: PeerId, epoch: number): Ranges {
    const log = this.#find(origin, epoch);
    if (log !== undefined) return log.seen.bounds.slice();
    const end = this.#endOf(origin, epoch);
    return end > 0 ? [1, end] : [];
  }

  /** The last number before the first hole of an epoch; 0 for an unknown epoch. */
  frontier(origin: PeerId, epoch: number): number {
    return this.#find(origin, epoch)?.seen.frontier ?? this.#endOf(origin, epoch);
  }

  /**
   * Adds a batch.
   *
   * @param round - hops from its origin to this peer
   * @param ageMs - how long ago it entered the network
   * @returns whether the batch is new. A new batch beyond the retention time is not retained
   */
  add(now: number, batch: Batch, round: number, from: BatchSource, ageMs = 0): boolean {
    const { origin, epoch, seq } = batch;
    let log = this.#find(origin, epoch);
    if (log === undefined) {
      if (seq <= this.#endOf(origin, epoch)) return false;
      log = this.#begin(now, origin, epoch);
    }
    const isNext = seq === log.seen.last + 1;
    if (!log.seen.add(seq, lastOfBatch(batch))) return false;
    log.heardAt = now;
    if (this.#latestOrigin !== origin) {
      const logs = this.#origins.get(origin)!;
      this.#origins.delete(origin);
      this.#origins.set(origin, logs);
      this.#latestOrigin = origin;
    }
    if (!isNext) this.#noteHoles(now, log);
    this.#changed.add(log);
    this.#keep(now, { log, batch, round, from, arrivedAt: now - ageMs, number: this.#added++ });
    this.#reportLost(now);
    return true;
  }

  /** Marks missing sequence numbers as seen, without a `gap` event. The cost depends only on the number of ranges. */
  skip(now: number, origin: PeerId, epoch: number, bounds: Ranges): void {
    if (bounds.length === 0) return;
    const known = this.#find(origin, epoch);
    if (known === undefined && lastOf(bounds) <= this.#endOf(origin, epoch)) return;
    const log = known ?? this.#begin(now, origin, epoch);
    log.seen.addAll(bounds);
    this.#changed.add(log);
    this.#noteHoles(now, log);
    this.#reportLost(now);
  }

  /** Drops a batch that must not be passed on. */
  discard(now: number, retained: Retained): void {
    if (this.#kept.has(retained as Kept)) this.#drop(now, retained as Kept);
  }

  /** Whether an epoch exceeds the limit for holes, so that its lowest hole must be given up. */
  hasTooManyHoles({ seen }: EpochView): boolean {
    return seen.size - (seen.first === 1 ? 1 : 0) > this.#config.holesMax;
  }

  /** Drops messages that are too old. */
  wake(now: number): void {
    this.#evicted.expire(now);
    let next = this.#evicted.dueAt;
    for (const kept of this.#kept) {
      const dueAt = this.#dueAt(kept.arrivedAt);
      if (dueAt <= now) this.#drop(now, kept);
      else if (dueAt < next) next = dueAt;
    }
    this.#expiryTimer.set(next);
  }

  /**
   * The retained batches in order of arrival. Their reference counts are raised, so the caller may keep them.
   *
   * @param topic - selects only the batches with this topic, or with a prefix such as `config/*`. Default: all batches
   */
  retained(topic?: string): Batch[] {
    const found = topic === undefined ? [...this.#kept] : this.#ofTopic(topic);
    for (const { batch } of found) batch.hold?.();
    return found.map(({ batch }) => batch);
  }

  /** The digests for anti-entropy. An origin's digest covers the seen numbers of its epochs with retained messages. */
  get versions(): DigestIndex {
    for (const log of this.#changed) {
      if (log.version !== undefined) this.#versions.tally(log.origin, log.version, -1);
      log.version = log.count === 0 ? undefined : hashOf(log.origin, log.epoch, log.seen.bounds);
      if (log.version !== undefined) this.#versions.tally(log.origin, log.version, 1);
    }
    this.#changed.clear();
    return this.#versions;
  }

  #ofTopic(topic: string): Kept[] {
    if (this.#byTopic === undefined) {
      this.#byTopic = new TopicIndex();
      for (const kept of this.#kept) this.#byTopic.add(kept.batch.topics, kept);
    }
    return this.#byTopic.find(topic).sort((a, b) => a.number - b.number);
  }

  #find(origin: PeerId, epoch: number): EpochLog | undefined {
    const recent = this.#recent;
    if (recent !== undefined && recent.epoch === epoch && recent.origin === origin) return recent;
    const log = this.#origins.get(origin)?.find((one) => one.epoch === epoch);
    if (log !== undefined) this.#recent = log;
    return log;
  }

  /** The last number of an epoch in `#ended`; 0 for all other epochs. */
  #endOf(origin: PeerId, epoch: number): number {
    return this.#ended.size === 0 ? 0 : (this.#ended.get(epochKey({ origin, epoch })) ?? 0);
  }

  #begin(now: number, origin: PeerId, epoch: number): EpochLog {
    const { originsMax } = this.#config;
    if (this.#epochCount >= meanEpochsMax * originsMax) this.#forgetOrigin(now);
    if (!this.#origins.has(origin) && this.#origins.size >= originsMax) this.#forgetOrigin(now);
    const log = new EpochLog(origin, epoch);
    this.#epochCount++;
    const end = this.#endOf(origin, epoch);
    if (end > 0) {
      this.#ended.delete(epochKey({ origin, epoch }));
      log.seen.addAll([1, end]);
    }
    if (epoch === 0) this.#classicOrigins.add(origin);
    const logs = this.#origins.get(origin) ?? [];
    this.#limitEpochs(now, logs);
    logs.push(log);
    this.#origins.set(origin, logs);
    return log;
  }

  /**
   * Enforces the limit for epochs when an origin begins another one. Epochs without retained messages or holes are
   * always removed. If too many remain, the one that has been silent for longest is removed rather than the lowest,
   * because clocks can be set back. If a removed epoch gets more messages, it resumes from its last sequence number.
   */
  #limitEpochs(now: number, logs: EpochLog[]): void {
    for (const log of [...logs]) if (log.count === 0 && log.seen.isWhole) this.#end(now, logs, log);
    if (logs.length < epochsMax) return;
    const quietest = logs.reduce((one, log) => (log.heardAt < one.heardAt ? log : one));
    this.#end(now, logs, quietest);
  }

  /** Forgets everything about an epoch except its last sequence number. */
  #end(now: number, logs: EpochLog[], log: EpochLog): void {
    logs.splice(logs.indexOf(log), 1);
    this.#forgetEpoch(now, log);
    lruSet(this.#ended, epochKey(log), log.seen.last, endedMax);
  }

  /**
   * Forgets the least recently heard origin. Classic messages go first, because anyone can create thousands of them.
   */
  #forgetOrigin(now: number): void {
    const [text] = this.#classicOrigins;
    const [oldest] = this.#origins.keys();
    const id = text ?? oldest!;
    for (const log of this.#origins.get(id)!) this.#forgetEpoch(now, log);
    this.#origins.delete(id);
    this.#classicOrigins.delete(id);
    if (this.#latestOrigin === id) this.#latestOrigin = undefined;
  }

  /** When to drop a batch that entered the network at this time. */
  #dueAt(arrivedAt: number): number {
    return (Math.floor(arrivedAt / this.#stepMs) + ageSteps + 1) * this.#stepMs;
  }

  #forgetEpoch(now: number, log: EpochLog): void {
    this.#epochCount--;
    for (const kept of [...log.batches]) this.#drop(now, kept);
    const holes = holesOf(log.seen.bounds);
    const { origin, epoch } = log;
    for (let i = 0; i < holes.length; i += 2) this.#gaps.push(gapOf(origin, epoch, holes[i]!, holes[i + 1]!));
    this.#holed.delete(log);
    // Classic neighbors never ask for digests, so the epoch cannot wait in `#changed` until they are read.
    this.#changed.delete(log);
    if (log.version !== undefined) this.#versions.tally(origin, log.version, -1);
    if (this.#recent === log) this.#recent = undefined;
  }

  /** Reports the holes of forgotten epochs. Call this last, because the callback reads the history. */
  #reportLost(now: number): void {
    if (this.#gaps.length > 0) for (const gap of this.#gaps.splice(0)) this.#lost(now, gap);
  }

  #noteHoles(now: number, log: EpochLog): void {
    if (log.seen.isWhole) {
      this.#holed.delete(log);
      return;
    }
    if (!this.#holed.has(log)) log.holedAt = now;
    this.#holed.add(log);
    this.#holeTimer.setBy(this.hasTooManyHoles(log) ? now : now + holeCheckMs);
  }

  #keep(now: number, kept: Kept): void {
    const { log, batch, arrivedAt } = kept;
    const dueAt = this.#dueAt(arrivedAt);
    if (dueAt <= now) {
      this.#dropped(now, kept, log.kept.last < batch.seq);
      return;
    }
    const { batches, spared } = log;
    if (spared !== undefined && spared.batch.seq < batch.seq) this.#drop(now, spared);
    if (log.kept.last < batch.seq) batches.push(kept);
    else batches.splice(placeOf(batches, batch.seq), 0, kept);
    log.kept.add(batch.seq, lastOfBatch(batch));
    log.count += batch.count;
    this.#writable.size += batch.count;
    this.#writable.bytes += batch.payloadBytes + overheadBytes;
    this.#kept.add(kept);
    this.#byTopic?.add(batch.topics, kept);
    this.#expiryTimer.setBy(dueAt);
    const { retainedPerOriginMax } = this.#config;
    // One batch is always kept, even if it is too large.
    while (log.count > retainedPerOriginMax && batches.length > 1) this.#evict(now, batches[0]!);
    if (log.kept.size > keptRangesMax) {
      const last = log.kept.bounds[1]!;
      while (batches[0]!.batch.seq <= last) this.#drop(now, batches[0]!);
    }
    while (this.#isOverfull(batch)) {
      const oldest = this.#oldest.next();
      if (oldest !== kept && !this.#spare(oldest)) this.#evict(now, oldest);
    }
  }

  /** Whether older batches must be evicted for the newest one. */
  #isOverfull(newest: Batch): boolean {
    const { retainedMax, retainedMaxBytes } = this.#config;
    if (this.size - this.#sparedSize > Math.max(retainedMax, newest.count)) return true;
    return this.bytes > retainedMaxBytes && this.size > newest.count;
  }

  /**
   * Exempts an epoch's last batch from eviction. Without it, a neighbor that missed the end of the epoch would see no
   * hole, and report no gap. Exempt batches ignore the count limit, but may use only half of `retainedMaxBytes`.
   *
   * @returns whether the batch stays
   */
  #spare(kept: Kept): boolean {
    const { log, batch } = kept;
    if (log.spared !== undefined || log.batches.at(-1) !== kept || this.#classicOrigins.has(log.origin)) return false;
    const bytes = this.#sparedBytes + batch.payloadBytes + overheadBytes;
    if (2 * bytes > this.#config.retainedMaxBytes) return false;
    this.#sparedSize += batch.count;
    this.#sparedBytes = bytes;
    log.spared = kept;
    return true;
  }

  /**
   * Evicts a batch. A recently announced one moves to the eviction buffer, because a neighbor may still request it.
   *
   * When a peer freezes, the others announce batches only for the moment in which they disagree on whether it is
   * present. The frozen peer also needs the later batches when it resumes, so one announcement counts for all batches
   * of the epoch.
   */
  #evict(now: number, kept: Kept): void {
    if (wasJustAnnounced(now, kept) && !this.#isUnacked(kept)) this.#buffer(now, kept);
    this.#drop(now, kept);
  }

  #buffer(now: number, kept: Kept): void {
    this.#evicted.add(now, kept.log, kept);
    this.#expiryTimer.setBy(this.#evicted.dueAt);
  }

  #isUnacked({ from, batch }: Kept): boolean {
    return from === "self" && this.#awaitsAck(batch);
  }

  /**
   * Ends the retention of a batch. On a slow uplink, that can happen to this process's own batch before any other peer
   * has it. If an inventory or a watermark then showed it as gone, all peers would give it up, and discard the copy that
   * is still on its way. So it stays on offer until its first ack, and counts as dropped only then. That costs no memory,
   * because the send window holds it anyway.
   */
  #drop(now: number, kept: Kept): void {
    const { log, batch } = kept;
    const { batches } = log;
    if (batches[0] === kept) batches.shift();
    else batches.splice(placeOf(batches, batch.seq), 1);
    log.kept.remove(batch.seq, lastOfBatch(batch));
    log.count -= batch.count;
    this.#writable.size -= batch.count;
    this.#writable.bytes -= batch.payloadBytes + overheadBytes;
    this.#kept.delete(kept);
    this.#oldest.onDeleted();
    this.#byTopic?.remove(batch.topics, kept);
    if (log.spared === kept) {
      log.spared = undefined;
      this.#sparedSize -= batch.count;
      this.#sparedBytes -= batch.payloadBytes + overheadBytes;
    }
    if (this.#isUnacked(kept)) {
      log.unacked ??= { seqs: new SequenceRanges(), batches: new Map() };
      log.unacked.seqs.add(batch.seq, lastOfBatch(batch));
      log.unacked.batches.set(batch.seq, kept);
    } else this.#dropped(now, kept, log.kept.last < batch.seq);
    batch.release?.();
    if (log.count === 0) this.#changed.add(log);
  }
}

/** Describes the loss of all messages from `first` to `last`, inclusive. */
export function gapOf(origin: PeerId, epoch: number, first: number, last: number): Gap {
  return { origin, epoch, first, last, count: last - first + 1 };
}

function wasJustAnnounced(now: number, { log, arrivedAt }: Kept): boolean {
  return now - Math.min(arrivedAt, log.announcedAt) < evictionGraceMs;
}

function earlierOf(one: Retained | undefined, other: Retained | undefined): Retained | undefined {
  return other === undefined || (one !== undefined && one.batch.seq < other.batch.seq) ? one : other;
}

/** The index of the first batch that starts at or after `seq`. The common case, past the end, is checked first. */
function placeOf(batches: readonly Kept[], seq: number): number {
  const { length } = batches;
  if (length === 0 || batches[length - 1]!.batch.seq < seq) return length;
  return partitionPoint(length, (index) => batches[index]!.batch.seq < seq);
}
