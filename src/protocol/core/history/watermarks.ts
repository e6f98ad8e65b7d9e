/**
 * If a publisher's last messages expire while this peer is disconnected, no later message reveals the loss.
 *
 * Watermarks reveal it. An epoch's watermark is the highest sequence number that some peer has dropped from its
 * history. Watermarks are gossiped and never expire, so they outlive the publisher and its receivers. A new neighbor
 * gets only the latest 1,024, but a peer that missed an older one has missed these too, and so still reports a gap.
 *
 * Watermarks are unsigned and could be forged, so they only cause `gap` events, and never mark messages as seen.
 */

import { lastOf } from "../collections/ranges.ts";
import type { ComponentContext } from "../component.ts";
import type { PeerConfig } from "../config.ts";
import { lastOfBatch } from "../model/batch.ts";
import type { Neighbor } from "../model/identity.ts";
import { epochKey, listMax, type Watermark, type WatermarkList } from "../model/message.ts";
import type { PeerSelf } from "../peer-events.ts";
import type { Timer } from "../timing/timers.ts";
import { Absence } from "./absence.ts";
import type { HistorySources } from "./gaps.ts";
import type { Retained } from "./history.ts";

/**
 * Limit for stored watermarks. It far exceeds what a new neighbor is sent, so an evicted one is not relearned as new.
 */
const marksMax = 20_000;
/** The interval for sending changed watermarks and checking for missing messages. */
const checkMs = 500;
/**
 * Neighbors have this many checks' time to offer missing messages. The time is counted in checks, so that a pause of
 * this process does not use it up.
 */
const checksMin = 4;

/** Requests a probe of the neighbor, to confirm that it is still reachable: see {@link Absence.unwitnessed}. */
export type WatermarksEvent = { readonly type: "unconfirmed"; readonly neighbor: Neighbor };

interface Mark extends Omit<Watermark, "ageMs" | "last"> {
  last: number;
  /** When the message `last` entered the network, by this peer's clock. */
  at: number;
}

/**
 * Stores and gossips watermarks, and reports the losses that they reveal.
 *
 * A watermark only rises. If it is above everything seen here, neighbors are asked for the messages before a gap is
 * reported.
 *
 * Specification: docs/internals/protocol/anti-entropy.md#watermarks
 */
export class Watermarks {
  readonly absence: Absence;
  readonly #ownKey: string;
  readonly #config: PeerConfig;
  readonly #sources: HistorySources;
  readonly #io: ComponentContext<WatermarksEvent>;
  readonly #timer: Timer;
  /** All known watermarks, from least to most recently changed. */
  readonly #marks = new Map<string, Mark>();
  #newest: Mark | undefined;
  /** The keys still to be sent, for each neighbor that supports watermarks. */
  readonly #unsent = new Map<Neighbor, Set<string>>();
  /** The watermarks above everything seen here, and how many times each was checked. */
  readonly #missing = new Map<string, number>();
  #startedAt = 0;
  /** How far back our watermarks reach: the earliest start of this process or any whose watermarks it has received. */
  #knownSince = 0;

  constructor(self: PeerSelf, config: PeerConfig, sources: HistorySources, io: ComponentContext<WatermarksEvent>) {
    this.#ownKey = epochKey({ origin: self.contact.id, epoch: self.epoch });
    this.#config = config;
    this.#sources = sources;
    this.#io = io;
    this.absence = new Absence(config.links);
    this.#timer = io.timers.add("look-at-watermarks", (now) => this.timeout(now));
  }

  start(now: number): void {
    this.#startedAt = this.#knownSince = now;
  }

  neighborUp(now: number, neighbor: Neighbor): void {
    this.absence.neighborUp(neighbor);
    this.#unsent.set(neighbor, new Set());
    this.#send(now, neighbor, [...this.#marks.keys()].slice(-listMax));
  }

  /** Handles the loss of a neighbor. `isSilent` is true if it was dropped because it did not answer. */
  neighborDown(now: number, neighbor: Neighbor, isSilent: boolean): void {
    this.absence.neighborDown(now, neighbor, isSilent);
    this.#unsent.delete(neighbor);
  }

  /** A neighbor has answered the probe that was sent at `askedAt`. */
  confirmed(now: number, neighbor: Neighbor, askedAt: number): void {
    const lost = this.absence.confirmed(neighbor, askedAt);
    if (lost !== undefined) this.#learn(now, { ...lost, last: 0 });
    this.#probeUnwitnessed(now);
  }

  /**
   * The history has dropped a batch. With `isLast`, no later batch remains that would reveal the hole to other peers.
   */
  dropped(now: number, { batch, arrivedAt }: Retained, isLast: boolean): void {
    const { origin, epoch } = batch;
    // Skip classic messages: each has its own origin, and anyone can create thousands.
    if (epoch === 0) return;
    const last = lastOfBatch(batch);
    const newest = this.#newest;
    // Fast path: a full history evicts a batch for each new one, usually raising the same watermark again.
    if (!isLast && newest?.origin === origin && newest.epoch === epoch && newest.last > 0 && newest.last < last) {
      newest.last = last;
      newest.at = arrivedAt;
      return;
    }
    const mark = { origin, epoch, last, at: arrivedAt };
    const key = keyOf(mark);
    if (this.#raise(key, mark) && isLast) this.#spread(now, key);
  }

  receive(now: number, neighbor: Neighbor, list: WatermarkList): void {
    this.absence.onWatermarks(neighbor, list, this.#knownSince);
    this.#probeUnwitnessed(now);
    this.#knownSince = Math.min(this.#knownSince, now - list.knownForMs);
    for (const { origin, epoch, last, ageMs } of list.marks) {
      const mark = { origin, epoch, last, at: now - ageMs };
      const key = keyOf(mark);
      this.#learn(now, mark);
      if (this.#marks.get(key)?.last === last) this.#unsent.get(neighbor)?.delete(key);
    }
  }

  /**
   * The highest known sequence number of each epoch, for a `goodbye` frame. As for a new neighbor, the list is limited
   * to the most recent epochs.
   */
  lastKnown(now: number): Watermark[] {
    const { history } = this.#sources;
    const marks = new Map(this.#marks);
    for (const { origin, epoch, seen, heardAt } of history.allEpochs()) {
      const mark = { origin, epoch, last: seen.last, at: heardAt };
      if (epoch !== 0 && mark.last > (marks.get(keyOf(mark))?.last ?? 0)) marks.set(keyOf(mark), mark);
    }
    const latest = [...marks.values()].sort((one, other) => one.at - other.at).slice(-listMax);
    return latest.map((mark) => watermarkOf(now, mark));
  }

  /**
   * Whether these watermarks reveal a message or a loss that this peer doesn't know of, although it was running at the
   * time.
   */
  revealsMissed(now: number, marks: readonly Watermark[]): boolean {
    return marks.some((mark) => {
      const seen = this.#sources.history.seen(mark.origin, mark.epoch);
      const isKnown = mark.last > 0 && lastOf(seen) >= mark.last;
      if (isKnown || epochKey(mark) === this.#ownKey || (this.#marks.get(keyOf(mark))?.last ?? -1) >= mark.last)
        return false;
      return now - mark.ageMs >= this.#startedAt || (mark.last > 0 && seen.length > 0);
    });
  }

  timeout(now: number): void {
    for (const [neighbor, unsent] of this.#unsent) {
      const keys = [...unsent];
      unsent.clear();
      for (let i = 0; i < keys.length; i += listMax) this.#send(now, neighbor, keys.slice(i, i + listMax));
    }
    const { history, fetch, gaps } = this.#sources;
    const checksMax = this.#config.reconcile.holeAfterMs / checkMs;
    const unasked: Mark[] = [];
    for (const [key, checks] of this.#missing) {
      const mark = this.#marks.get(key)!;
      const { origin, epoch, last } = mark;
      // Check only above the highest number seen. `Gaps` already detects the missing messages below it.
      const first = lastOf(history.seen(origin, epoch)) + 1;
      const isInTime = checks < checksMax || gaps.isProgressing(now, mark, checks * checkMs);
      const mayCome = checks < checksMin || (isInTime && lastOf(fetch.known(origin, epoch)) >= first);
      if (first <= last && mayCome) {
        if (checks === 0) unasked.push(mark);
        this.#missing.set(key, checks + 1);
        this.#timer.setBy(now + checkMs);
        continue;
      }
      this.#missing.delete(key);
      if (first <= last) gaps.report(now, mark, [first, last]);
    }
    gaps.askAbout(unasked);
  }

  #probeUnwitnessed(now: number): void {
    for (const neighbor of this.absence.unwitnessed()) this.#io.emit(now, { type: "unconfirmed", neighbor });
  }

  #learn(now: number, mark: Mark): void {
    const { history, gaps } = this.#sources;
    const { origin, epoch, last, at } = mark;
    const key = keyOf(mark);
    // Ignore a watermark for a message that we still retain. We will create our own when we drop that message.
    const isKept = history.epoch(origin, epoch)?.kept.has(last);
    if (isKept || epochKey(mark) === this.#ownKey || !this.#raise(key, mark)) return;
    this.#spread(now, key);
    const hasEarlier = (history.seen(origin, epoch)[0] ?? Number.POSITIVE_INFINITY) <= last;
    if (last === 0) {
      if (at >= this.#startedAt) gaps.reportUncounted(now, mark);
    } else if (at >= this.#startedAt || hasEarlier) this.#missing.set(key, this.#missing.get(key) ?? 0);
    else if (this.#config.reconcile.history === "none" || now - at >= this.#config.history.retainedMaxAgeMs) {
      gaps.suppress(mark, [1, last]);
    }
  }

  /** Stores a watermark if it is higher than the known one. @returns whether it is */
  #raise(key: string, mark: Mark): boolean {
    if (mark.last <= (this.#marks.get(key)?.last ?? -1)) return false;
    this.#marks.delete(key);
    this.#marks.set(key, mark);
    this.#newest = mark;
    if (this.#marks.size <= marksMax) return true;
    // Evict in bulk, because each new Map iterator must first skip all recently deleted entries.
    for (const oldest of [...this.#marks.keys()].slice(0, listMax)) {
      for (const keys of [this.#marks, this.#missing, ...this.#unsent.values()]) keys.delete(oldest);
    }
    return true;
  }

  #spread(now: number, key: string): void {
    for (const unsent of this.#unsent.values()) unsent.add(key);
    this.#timer.setBy(now + checkMs);
  }

  #send(now: number, { link }: Neighbor, keys: readonly string[]): void {
    const marks = keys.map((key) => watermarkOf(now, this.#marks.get(key)!));
    const knownForMs = Math.max(0, now - this.#knownSince);
    this.#io.send(link, { type: "watermarks", knownForMs, isCaughtUp: this.#sources.isCaughtUp(), marks });
  }
}

function watermarkOf(now: number, { origin, epoch, last, at }: Mark): Watermark {
  return { origin, epoch, last, ageMs: Math.max(0, now - at) };
}

/** `last: 0` means that an unknown number of messages was lost. It has its own key, apart from the normal watermark. */
function keyOf(mark: Omit<Mark, "at">): string {
  return mark.last === 0 ? `${epochKey(mark)}?` : epochKey(mark);
}
