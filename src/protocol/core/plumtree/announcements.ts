/**
 * Announcements are Plumtree's lazy push: they tell neighbors which messages this peer has.
 *
 * They are batched per neighbor, leaving out whatever that neighbor has announced itself. An `ihave` also implies that
 * its sender has nothing more, so the receiver replies at once with any older announcements that it still holds.
 */

import type { BroadcastConfig } from "../config.ts";
import { bySlot, type Neighbor, type PeerId } from "../model/identity.ts";
import type { Announcement } from "../model/message.ts";
import { longAgo, never, type Timer, type TimerHandler } from "../timing/timers.ts";
import type { Timing } from "../timing/timing.ts";

/** The longest wait of an announcement while no message is missing. */
export const slowIntervalMs = 8_000;
/** The longest wait of an announcement right after a message was missing here, or a neighbor was lost. */
const fastIntervalMs = 250;
/** How long announcements stay frequent after a missing message or a lost neighbor. */
const fastModeMs = 10_000;
/**
 * A tree can come apart while nothing is published, and only a missing message shows that. Occasional publishers depend
 * on trees, so in a large network a message that follows a pause of this length is announced as in fast mode.
 */
const quietMs = 2_000;
/** The minimum delay before announcements are sent because their count has reached the batch size. */
const pauseMs = 100;
/** During a backlog, neighbors delay their requests anyway, so announcements are delayed too, up to this long. */
const backlogMaxMs = 2_000;
/** Limit for the pending entries of all neighbors. The oldest are dropped, and left to anti-entropy. */
export const announcementsMax = 1_024;

type Entry = { -readonly [Name in keyof Announcement]: Announcement[Name] };

/** Consecutive messages of one epoch, announced together. */
interface Run extends Entry {
  /** The neighbors that do not know of this run yet, ordered by slot. */
  recipients: readonly Neighbor[];
  /** When its first message arrived. */
  readonly since: number;
}

/** The most entries in one `ihave`. The oldest are left out. */
export const entriesMax = 1_024;
/** How many recent runs a new message may extend. This many publishers can interleave without creating new runs. */
const lookBack = 8;
/** Limit for the comparisons spent on removing entries that a neighbor already has. Beyond it, sending is cheaper. */
const removalStepsMax = 16_384;

/** The announcements for one neighbor. */
interface Waiting {
  readonly neighbor: Neighbor;
  /** An upper bound for the number of pending messages. */
  count: number;
  /** When the oldest pending announcement was queued. */
  since: number;
  /** When the newest announcement was queued. */
  addedAt: number;
  flushAt: number;
  /** True until the first announcement to this neighbor. */
  isNew: boolean;
}

/**
 * Batches the pending announcements, and decides when each neighbor gets them.
 *
 * It is normally in *slow* mode, with rare and large frames, because announcements are useless while nothing is lost. A
 * missing message or a lost neighbor switches it to *fast* mode for a while. The queue is bounded in both.
 *
 * Specification: docs/internals/protocol/broadcast.md#broadcast-trees
 */
export class Announcements {
  readonly #timing: Timing;
  readonly #timer: Timer;
  readonly #batchCount: number;
  readonly #isLarge: () => boolean;
  readonly #waiting: Waiting[] = [];
  #runs: Run[] = [];
  #fastUntil = Number.NEGATIVE_INFINITY;

  /**
   * @param jitter - 0 to 1, different for each peer, so that neighbors do not announce at the same time
   * @param isLarge - see `Members.isLarge`
   * @param send - sends the announcements that are {@link due}
   */
  constructor(config: BroadcastConfig, jitter: number, timing: Timing, isLarge: () => boolean, send: TimerHandler) {
    this.#isLarge = isLarge;
    this.#timing = timing;
    this.#timer = timing.timers.add("send-announcements", send);
    this.#batchCount = Math.max(1, Math.round(config.ihaveBatchCount * (0.75 + jitter / 2)));
  }

  /** Adds a batch to the announcements for some neighbors, which must be ordered by slot. */
  add(
    now: number,
    neighbors: readonly Neighbor[],
    { origin, epoch, seq, count }: Omit<Announcement, "tree">,
    tree: PeerId,
  ): void {
    if (neighbors.length === 0) return;
    // The first message of an epoch continues no run.
    const run = seq === 1 ? undefined : this.#runBefore(neighbors, { origin, epoch, seq, tree });
    if (run !== undefined) run.count += count;
    else {
      if (this.#runs.length >= announcementsMax) this.#runs.splice(0, announcementsMax / 4);
      this.#runs.push({ origin, epoch, seq, count, tree, recipients: neighbors, since: now });
    }
    for (const neighbor of neighbors) {
      const waiting = this.#waitingOf(neighbor);
      const isFast = now < this.#fastUntil || waiting.isNew;
      const before = waiting.count;
      waiting.count += count;
      if (before === 0) {
        waiting.since = now;
        this.#flushBy(waiting, now + (isFast ? this.#fastIntervalMs(now) : slowIntervalMs));
      }
      if (now - waiting.addedAt >= quietMs && this.#isLarge()) this.#flushBy(waiting, now + this.#fastIntervalMs(now));
      waiting.addedAt = now;
      if (before < this.#batchCount && waiting.count >= this.#batchCount) {
        this.#flushBy(waiting, Math.max(now, waiting.since + pauseMs));
      }
    }
  }

  /** Finds a recent run that this message extends. Numbers are compared before ID strings, because that is faster. */
  #runBefore(
    neighbors: readonly Neighbor[],
    { origin, epoch, seq, tree }: Omit<Announcement, "count">,
  ): Run | undefined {
    const runs = this.#runs;
    for (let i = runs.length - 1, end = Math.max(0, runs.length - lookBack); i >= end; i--) {
      const run = runs[i]!;
      if (run.seq + run.count !== seq) continue;
      if (run.epoch !== epoch || run.origin !== origin || run.tree !== tree) continue;
      if (run.recipients.length === neighbors.length && run.recipients.every((one, k) => one === neighbors[k]))
        return run;
    }
    return undefined;
  }

  #flushBy(waiting: Waiting, wantedAt: number): void {
    const at = Math.max(wantedAt, waiting.since + Math.min(backlogMaxMs, this.#timing.delays.backlogMs));
    if (at >= waiting.flushAt) return;
    waiting.flushAt = at;
    this.#timer.setBy(this.#timing.load.coalesce(at));
  }

  /**
   * Switches to fast mode because a message was missing or a neighbor was lost. Pending announcements are sent sooner
   * too.
   */
  speedUp(now: number): void {
    this.#fastUntil = now + fastModeMs;
    for (const waiting of this.#waiting) if (waiting.count > 0) this.#flushBy(waiting, now + this.#fastIntervalMs(now));
  }

  /** The interval in fast mode. It starts at a few round trips, and grows to avoid one socket write per message. */
  #fastIntervalMs(now: number): number {
    const sinceMs = now < this.#fastUntil ? now - (this.#fastUntil - fastModeMs) : 0;
    return Math.max(this.#timing.delays.gossipMs(fastIntervalMs), Math.floor(sinceMs / 4));
  }

  /** The neighbors that must get their announcements now. The caller must {@link take} these. */
  due(now: number): Neighbor[] {
    let next = never;
    for (const { flushAt } of this.#waiting) if (flushAt > now && flushAt < next) next = flushAt;
    this.#timer.set(this.#timing.load.coalesce(next));
    return this.#waiting.filter(({ flushAt }) => flushAt <= now).map(({ neighbor }) => neighbor);
  }

  /** Removes the announcements for a neighbor. @returns the newest of them, at most {@link entriesMax} */
  take(neighbor: Neighbor): Announcement[] {
    const entries: Entry[] = [];
    for (const run of this.#runs) {
      if (!run.recipients.includes(neighbor)) continue;
      append(entries, run);
      run.recipients = without(run.recipients, neighbor);
    }
    this.#runs = this.#runs.filter(({ recipients }) => recipients.length > 0);
    const waiting = this.#waitingOf(neighbor);
    waiting.isNew = false;
    waiting.count = 0;
    waiting.flushAt = never;
    return entries.slice(-entriesMax);
  }

  /**
   * Cancels our announcements of messages that the neighbor has just announced itself. It presumably lacks the others,
   * so they are announced at once if any of them arrived here by `settledBefore`.
   */
  onIHave(now: number, neighbor: Neighbor, entries: readonly Announcement[], settledBefore: number): void {
    const waiting = this.#waitingOf(neighbor);
    if (waiting.count === 0) return;
    if (entries.length * this.#runs.length <= removalStepsMax) {
      const origins = this.#runs.map(({ origin }) => origin);
      for (const entry of entries) this.#removeKnown(neighbor, entry, origins);
    }
    let count = 0;
    let oldest = now;
    for (const run of this.#runs) {
      if (!run.recipients.includes(neighbor)) continue;
      count += run.count;
      if (run.since < oldest) oldest = run.since;
    }
    waiting.count = count;
    waiting.since = now;
    if (count > 0 && oldest <= settledBefore) this.#flushBy(waiting, now);
    else if (now >= this.#fastUntil) {
      waiting.flushAt = count === 0 ? never : now + slowIntervalMs;
    }
  }

  /** The link to a new neighbor may be the only one between two parts of the network: announce soon. */
  neighborUp(neighbor: Neighbor): void {
    this.#waiting.push({ neighbor, count: 0, since: 0, addedAt: longAgo, flushAt: never, isNew: true });
    this.#waiting.sort(bySlot);
  }

  neighborDown(neighbor: Neighbor): void {
    this.take(neighbor);
    this.#waiting.splice(this.#waiting.indexOf(this.#waitingOf(neighbor)), 1);
  }

  #waitingOf(neighbor: Neighbor): Waiting {
    return this.#waiting.find((waiting) => waiting.neighbor === neighbor)!;
  }

  /**
   * Removes an entry from the neighbor's pending announcements.
   *
   * @param origins - the origin of each run, updated as runs split. Before JIT warm-up, `indexOf` beats a loop
   */
  #removeKnown(neighbor: Neighbor, { origin, epoch, seq, count, tree }: Announcement, origins: PeerId[]): void {
    const end = seq + count;
    for (
      let i = origins.indexOf(origin);
      i >= 0 && origins.length < announcementsMax;
      i = origins.indexOf(origin, i + 1)
    ) {
      const run = this.#runs[i]!;
      if (run.epoch !== epoch || run.tree !== tree || !run.recipients.includes(neighbor)) continue;
      const runEnd = run.seq + run.count;
      if (end <= run.seq || seq >= runEnd) continue;
      const at = i;
      // The messages before and after the removed ones must still be announced.
      if (run.seq < seq) this.#runs.splice(i++, 0, { ...run, count: seq - run.seq });
      if (end < runEnd) this.#runs.splice(i + 1, 0, { ...run, seq: end, count: runEnd - end });
      while (origins.length < this.#runs.length) origins.splice(at, 0, origin);
      run.seq = Math.max(run.seq, seq);
      run.count = Math.min(runEnd, end) - run.seq;
      run.recipients = without(run.recipients, neighbor);
    }
  }
}

function without(neighbors: readonly Neighbor[], neighbor: Neighbor): Neighbor[] {
  return neighbors.filter((other) => other !== neighbor);
}

/** Adds a run to the entries. Runs that were split for another neighbor become one entry again. */
function append(entries: Entry[], { origin, epoch, seq, count, tree }: Run): void {
  const last = entries.at(-1);
  const goesOn = last !== undefined && last.origin === origin && last.seq + last.count === seq && last.tree === tree;
  if (goesOn && last.epoch === epoch) last.count += count;
  else entries.push({ origin, epoch, seq, count, tree });
}
