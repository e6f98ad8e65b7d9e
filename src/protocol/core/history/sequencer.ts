/**
 * A message can be delivered once the history has no hole below it. Until then it waits here, even if it is evicted.
 *
 * In a burst, the reorder limit can be exceeded before a single repair arrives. The limit protects memory, so a hole is
 * given up only for waiting messages that the history has evicted, and a recent hole gets a higher limit. The messages
 * behind it are then released in slices that fit into the subscribers' buffers.
 */

import type { HistoryConfig } from "../config.ts";
import { type Batch, type EpochId, lastOfBatch } from "../model/batch.ts";
import type { PeerId } from "../model/identity.ts";
import { epochKey, type Ranges } from "../model/message.ts";
import type { Timer, Timers } from "../timing/timers.ts";
import { evictionGraceMs } from "./eviction-buffer.ts";
import type { EpochView, History, Retained } from "./history.ts";

/** Callbacks of a {@link Sequencer}. */
export interface SequencerOwner {
  /** Delivers the next batch in order. */
  ordered(batch: Batch, arrivedAt: number): void;
  /** The reorder buffer is full. The owner must declare this hole lost, and then call {@link Sequencer.skipped}. */
  giveUp(now: number, publisher: EpochId, hole: Ranges): void;
  /** So many messages wait for the holes of this epoch that their repair is urgent. */
  requestHoles?(now: number, publisher: EpochId): void;
}

interface Held extends Pick<Retained, "batch" | "arrivedAt"> {
  /** Whether only the sequencer still has the batch. */
  isEvicted?: boolean;
}

/** The message count and the memory size of some waiting batches. */
class Usage {
  count = 0;
  bytes = 0;

  /** Counts a batch that enters (1) or leaves (−1). */
  add({ count, payloadBytes }: Batch, sign: 1 | -1): void {
    this.count += sign * count;
    this.bytes += sign * (payloadBytes + overheadBytes);
  }
}

/** The limits count either all waiting batches, or those that the history has evicted. */
type Usages = Readonly<Record<"all" | "evicted", Usage>>;

interface Waiting extends EpochId, Usages {
  readonly held: Map<number, Held>;
  lowest: number;
  /** When the wait began, or a missing message last arrived. */
  progressAt: number;
}

/** The memory of a waiting batch in addition to its payloads. */
const overheadBytes = 100;

/**
 * The reorder buffer: releases the batches of each epoch once, in sequence order.
 *
 * When it is full, it gives up the lowest hole of the epoch that takes the most space. It never drops a waiting batch.
 *
 * Specification: docs/internals/protocol/anti-entropy.md#message-repair
 */
export class Sequencer {
  readonly #total: Usages = { all: new Usage(), evicted: new Usage() };
  readonly #config: HistoryConfig;
  readonly #history: History;
  readonly #owner: SequencerOwner;
  /** The epochs with buffered batches, longest waiting first. */
  readonly #waiting = new Map<string, Waiting>();
  /** The `arrivedAt` of the last batch that each epoch has released. */
  readonly #lastTimes = new WeakMap<EpochView, number>();
  readonly #timer: Timer | undefined;
  /** When the last batch arrived, or the last slice began. */
  #now = 0;
  /** The fraction of the current slice that has been released. A full slice is as large as the reorder limits. */
  #sliceShare = 0;
  /** Whether a hole is being given up to free capacity. If so, the limits are checked again afterward. */
  #isEnforcingLimits = false;

  /**
   * @param timers - used to deliver a backlog in slices. Without them, it is delivered all at once, and a full reorder
   * buffer skips missing messages at once, also if the history retains the waiting ones
   */
  constructor(config: HistoryConfig, history: History, owner: SequencerOwner, timers?: Timers) {
    this.#timer = timers?.add("release-slice", (now) => this.timeout(now));
    this.#config = config;
    this.#history = history;
    this.#owner = owner;
  }

  /** The number of buffered messages. */
  get size(): number {
    return this.#total.all.count;
  }

  /** Delivers or buffers a batch that was just added to the history. `arrivedAt`: when it entered the network. */
  arrived(now: number, batch: Batch, arrivedAt = now): void {
    const { origin, epoch, seq } = batch;
    const waiting = this.size === 0 ? undefined : this.#waiting.get(epochKey({ origin, epoch }));
    const frontier = this.#history.frontier(origin, epoch);
    this.#now = now;
    if (waiting !== undefined && seq <= frontier) waiting.progressAt = now;
    if (seq > frontier) this.#hold(now, waiting, { batch, arrivedAt });
    else if (waiting !== undefined && waiting.lowest < seq) this.#put(waiting, { batch, arrivedAt });
    else {
      this.#deliver(batch, arrivedAt);
      if (waiting !== undefined) this.#release(waiting, frontier);
    }
  }

  /** The history has dropped a batch. If it waits here, it now counts toward the reorder limits. */
  evicted(batch: Batch): void {
    const waiting = this.size === 0 ? undefined : this.#waiting.get(epochKey(batch));
    const held = waiting?.held.get(batch.seq);
    if (held === undefined || held.isEvicted) return;
    held.isEvicted = true;
    this.#account(waiting!, "evicted", batch, 1);
  }

  /**
   * Corrects the estimated time at which an unreleased batch entered the network. Each estimate is late by the batch's
   * transit time, so a batch can seem older than its predecessor. A new listener skips every batch that seems to
   * predate it, and would then get a sequence with a hole. So the times within an epoch are never allowed to decrease.
   */
  timeOf({ origin, epoch }: Batch, arrivedAt: number): number {
    const log = this.#history.epoch(origin, epoch);
    return Math.max(arrivedAt, (log && this.#lastTimes.get(log)) ?? arrivedAt);
  }

  /** Missing messages were declared lost. Delivers the batches that waited behind them, up to `frontier`. */
  skipped(origin: PeerId, epoch: number, frontier = this.#history.frontier(origin, epoch)): void {
    const waiting = this.size === 0 ? undefined : this.#waiting.get(epochKey({ origin, epoch }));
    if (waiting === undefined) return;
    // If the history has forgotten this epoch, nothing else will arrive. All waiting messages are released.
    const isForgotten = this.#history.epoch(origin, epoch) === undefined;
    this.#release(waiting, isForgotten ? Number.POSITIVE_INFINITY : frontier);
    if (this.#isEnforcingLimits) this.#enforceLimits(this.#now);
  }

  /** Whether the batch was released or given up. */
  hasReleased(batch: Batch): boolean {
    return lastOfBatch(batch) <= this.#history.frontier(batch.origin, batch.epoch) && !this.holdsUpTo(batch, batch.seq);
  }

  /** The number up to which all messages of an epoch were released or given up. */
  releasedUpTo(id: EpochId): number {
    const lowest = this.#waiting.get(epochKey(id))?.lowest ?? Number.POSITIVE_INFINITY;
    return Math.min(this.#history.frontier(id.origin, id.epoch), lowest - 1);
  }

  /** Whether a message with this number or a lower one still waits. */
  holdsUpTo(epoch: EpochId, seq: number): boolean {
    return this.size > 0 && (this.#waiting.get(epochKey(epoch))?.lowest ?? Number.POSITIVE_INFINITY) <= seq;
  }

  /** Releases the next slice. */
  timeout(now: number): void {
    this.#now = now;
    this.#sliceShare = 0;
    for (const { origin, epoch } of [...this.#waiting.values()]) this.skipped(origin, epoch);
  }

  #deliver(batch: Batch, arrivedAt: number): void {
    const log = this.#history.epoch(batch.origin, batch.epoch);
    const time = this.timeOf(batch, arrivedAt);
    if (log !== undefined) this.#lastTimes.set(log, time);
    this.#owner.ordered(batch, time);
  }

  #hold(now: number, known: Waiting | undefined, held: Held): void {
    const { origin, epoch } = held.batch;
    const waiting = known ?? {
      origin,
      epoch,
      held: new Map(),
      all: new Usage(),
      evicted: new Usage(),
      lowest: Number.POSITIVE_INFINITY,
      progressAt: now,
    };
    if (known === undefined) this.#waiting.set(epochKey(waiting), waiting);
    this.#put(waiting, held);
    this.#enforceLimits(now);
  }

  /**
   * If too many messages wait, gives up the lowest hole of the epoch that takes the most space. A quiet publisher may
   * have waited longer, but losing its messages would free almost nothing.
   */
  #enforceLimits(now: number): void {
    this.#isEnforcingLimits = false;
    // If a slice is about to be released, that will free capacity.
    if (this.#timer?.isOn) return;
    const urgent = this.#largestOverLimit("all");
    if (urgent === undefined) return;
    this.#owner.requestHoles?.(now, urgent);
    const largest = this.#timer === undefined ? urgent : this.#largestOverLimit("evicted");
    if (largest === undefined) return;
    const { count, bytes } = this.#total.evicted;
    const isYoung = this.#timer !== undefined && now - largest.progressAt < evictionGraceMs;
    if (isYoung && bytes + count <= 2 * this.#config.reorderMaxBytes) return;
    const hole = this.#history.epoch(largest.origin, largest.epoch)?.seen.lowestHole;
    if (hole === undefined) return;
    this.#isEnforcingLimits = true;
    this.#owner.giveUp(now, largest, hole);
  }

  /** The epoch that uses most of an exceeded limit; in a tie, the one that has waited longest. Undefined within limits. */
  #largestOverLimit(kind: keyof Usages): Waiting | undefined {
    const { reorderMax, reorderMaxBytes } = this.#config;
    const { count, bytes } = this.#total[kind];
    if (count <= reorderMax && bytes <= reorderMaxBytes) return undefined;
    const measure = bytes > reorderMaxBytes ? "bytes" : "count";
    let [largest] = this.#waiting.values();
    for (const one of this.#waiting.values()) if (one[kind][measure] > largest![kind][measure]) largest = one;
    return largest;
  }

  #account(waiting: Waiting, kind: keyof Usages, batch: Batch, sign: 1 | -1): void {
    waiting[kind].add(batch, sign);
    this.#total[kind].add(batch, sign);
  }

  #put(waiting: Waiting, held: Held): void {
    const { batch } = held;
    batch.hold?.();
    waiting.held.set(batch.seq, held);
    waiting.lowest = Math.min(waiting.lowest, batch.seq);
    this.#account(waiting, "all", batch, 1);
    // A full history may have dropped the batch as it arrived.
    if (this.#history.epoch(batch.origin, batch.epoch)?.kept.has(batch.seq) !== true) this.evicted(batch);
  }

  /**
   * Counts a batch toward the current slice.
   *
   * @returns false if the slice is full. The next slice is released after subscribers have had a chance to run
   */
  #admitToSlice({ count, payloadBytes }: Batch): boolean {
    if (this.#timer !== undefined && this.#sliceShare >= 1) {
      this.#timer.setBy(this.#now + 1);
      return false;
    }
    const { reorderMax, reorderMaxBytes } = this.#config;
    this.#sliceShare += Math.max(count / reorderMax, (payloadBytes + overheadBytes) / reorderMaxBytes);
    return true;
  }

  #release(waiting: Waiting, frontier: number): void {
    if (waiting.lowest > frontier) return;
    const { held } = waiting;
    const seqs = [...held.keys()].sort((a, b) => a - b);
    const due = seqs.filter((seq) => seq <= frontier && this.#admitToSlice(held.get(seq)!.batch));
    waiting.lowest = seqs[due.length] ?? Number.POSITIVE_INFINITY;
    if (due.length === seqs.length) this.#waiting.delete(epochKey(waiting));
    for (const seq of due) {
      const { batch, arrivedAt, isEvicted } = held.get(seq)!;
      held.delete(seq);
      this.#account(waiting, "all", batch, -1);
      if (isEvicted) this.#account(waiting, "evicted", batch, -1);
      this.#deliver(batch, arrivedAt);
      batch.release?.();
    }
  }
}

/**
 * Sorts the batches of each epoch by number. Each epoch keeps the positions that its batches had in the list.
 *
 * @param arrived - batches in order of arrival. A late repair comes after batches with higher numbers
 */
export function inReleaseOrder(arrived: readonly Batch[]): Batch[] {
  const byEpoch = new Map<string, Batch[]>();
  for (const batch of arrived) {
    const key = epochKey(batch);
    byEpoch.getOrInsertComputed(key, () => []).push(batch);
  }
  for (const batches of byEpoch.values()) batches.sort((a, b) => b.seq - a.seq);
  return arrived.map((batch) => byEpoch.get(epochKey(batch))!.pop()!);
}
