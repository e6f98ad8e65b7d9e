/**
 * The messages that a peer remembers: the numbers of all that it has seen, and the latest messages whole, for neighbors
 * that lack them.
 *
 * Messages are numbered for each life of their origin: one run of its process. So a few numbers say what was seen, and
 * can be remembered for long. Whole messages are limited in number, size and age. Age counts from when a message
 * entered the network. So a late repair is kept no longer than elsewhere, and does not travel in circles. All peers
 * drop messages at multiples of the same interval, so their sums stay equal.
 *
 * Messages that will never arrive are given up, and count as seen. {@link Gaps} reports them, unless nobody wants them.
 */

import { type Batch, lastOfBatch, type MessageId } from "../batch.js";
import type { HistoryConfig, HistoryLimits } from "../config.js";
import type { PeerId } from "../identity.js";
import { epochKey, type Ranges } from "../message.js";
import { holesOf, lastOf, SequenceRanges } from "../ranges.js";
import { hashOf, type Version, Versions } from "../sync/versions.js";
import { Timers } from "../timers.js";

/** A kept batch, and how it arrived. */
export interface Retained {
  readonly batch: Batch;
  /** Hops from its origin to this peer. */
  readonly round: number;
  /** The slot of the neighbor that sent it; -1 for this peer's own batches. */
  readonly from: number;
  /** When it entered the network, as far as this peer knows, in milliseconds since 1970. */
  readonly arrivedAt: number;
}

/** Messages that will never arrive: numbers `first` to `last` of one life. */
export interface Gap {
  readonly origin: PeerId;
  readonly epoch: number;
  readonly first: number;
  readonly last: number;
  readonly count: number;
}

/** What is remembered of one life of an origin: one run of its process. */
export interface LifeView {
  readonly origin: PeerId;
  readonly epoch: number;
  /** When its last message arrived. */
  readonly heardAt: number;
  /** Since when it has had holes, if it has any. */
  readonly holedAt: number;
  /** Numbers that were seen or given up. The bounds change: copy them to keep them. */
  readonly seen: SequenceRanges;
  /** Numbers of the messages that are kept whole. */
  readonly kept: SequenceRanges;
}

class Life implements LifeView {
  readonly origin: PeerId;
  readonly epoch: number;
  readonly seen = new SequenceRanges();
  readonly kept = new SequenceRanges();
  /** The kept batches, ordered by number. */
  readonly batches: Kept[] = [];
  /** Number of messages in `batches`. */
  count = 0;
  heardAt = 0;
  holedAt = 0;
  /** This life's part in the version of its origin. Undefined while none of its messages is kept. */
  version: Version | undefined = undefined;

  constructor(origin: PeerId, epoch: number) {
    this.origin = origin;
    this.epoch = epoch;
  }
}

interface Kept extends Retained {
  readonly life: Life;
}

/** A hole counts after this time, because messages can overtake each other. */
export const holeLookMs = 1_000;
/** Limit for the lives of one origin. All of them must fit into one message. */
const livesMax = 250;
/** Limit for the average number of lives per origin. Only attackers reach it. */
const meanLivesMax = 8;
/** Limit for lives of which only the last number is remembered. */
const endedMax = 20_000;
/** All ranges of kept numbers in one life must fit into one message. The lowest range is dropped first. */
const keptRangesMax = 250;
/** Steps of the retention time. They begin at the same moments everywhere, so all peers drop messages together. */
const ageSteps = 128;

/** Memory that a kept batch takes beside its payloads. */
const overheadBytes = 100;

/** The messages that one peer has seen. */
export class History {
  readonly #config: HistoryConfig & HistoryLimits;
  /** The lives of each origin, oldest first. The origin that was silent for longest comes first. */
  readonly #origins = new Map<PeerId, Life[]>();
  #latestOrigin: PeerId | undefined;
  /** Origins that are classic texts. Their epoch is 0. */
  readonly #texts = new Set<PeerId>();
  /** Lives of restarted origins without kept messages: the last number of each. All numbers up to it count as seen. */
  readonly #ended = new Map<string, number>();
  readonly #versions = new Versions();
  /** Lives that have changed since their versions were computed. */
  readonly #changed = new Set<Life>();
  readonly #timers: Timers;
  /** All kept batches, in order of arrival. */
  readonly #kept = new Set<Kept>();
  /** An iterator at the oldest kept batch. A new one would have to pass all entries that were deleted recently. */
  #oldest = this.#kept.values();
  readonly #stepMs: number;
  readonly #holed = new Set<Life>();
  #recent: Life | undefined;
  #lives = 0;
  #size = 0;
  #bytes = 0;
  readonly #lost: (now: number, gap: Gap) => void;
  readonly #gaps: Gap[] = [];

  /**
   * @param timers - `retention` is set to the next {@link wake}, and `gaps` to when holes need attention
   * @param lost - called with each hole of a life that had to be forgotten
   */
  constructor(
    config: HistoryConfig & Partial<HistoryLimits>,
    timers = new Timers(),
    lost: (now: number, gap: Gap) => void = () => {},
  ) {
    this.#timers = timers;
    this.#lost = lost;
    this.#config = { holesMax: 250, originsMax: 20_000, ...config };
    this.#stepMs = Math.max(1, Math.ceil(config.retainedMaxAgeMs / ageSteps));
  }

  /** Number of messages that are kept whole. */
  get size(): number {
    return this.#size;
  }

  /** Size of the kept messages: their payloads, and 100 bytes per batch. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Lives with holes: missing numbers below seen ones. */
  get holed(): Iterable<LifeView> {
    return this.#holed;
  }

  /** Whether a message was seen or given up. */
  has(id: MessageId): boolean {
    const life = this.#find(id.origin, id.epoch);
    return life === undefined ? id.seq <= this.#endOf(id.origin, id.epoch) : life.seen.has(id.seq);
  }

  /** The batch that begins with this message, if it is kept. */
  get({ origin, epoch, seq }: MessageId): Retained | undefined {
    const kept = this.next(origin, epoch, seq);
    return kept?.batch.seq === seq ? kept : undefined;
  }

  /** The first kept batch of a life that begins with this number or a higher one. */
  next(origin: PeerId, epoch: number, seq: number): Retained | undefined {
    const life = this.#find(origin, epoch);
    return life?.batches[placeOf(life.batches, seq)];
  }

  /** The slot of the neighbor that sent the batch; -1 for own batches, and for those that are not kept. */
  from(id: MessageId): number {
    return this.get(id)?.from ?? -1;
  }

  life(origin: PeerId, epoch: number): LifeView | undefined {
    return this.#find(origin, epoch);
  }

  *allLives(): Iterable<LifeView> {
    for (const lives of this.#origins.values()) yield* lives;
  }

  livesOf(origin: PeerId): readonly LifeView[] {
    return this.#origins.get(origin) ?? [];
  }

  /** The numbers of a life that were seen or given up. A copy. */
  seen(origin: PeerId, epoch: number): Ranges {
    const life = this.#find(origin, epoch);
    if (life !== undefined) return life.seen.bounds.slice();
    const end = this.#endOf(origin, epoch);
    return end > 0 ? [1, end] : [];
  }

  /** The numbers of a life that are kept whole. A copy. */
  kept(origin: PeerId, epoch: number): Ranges {
    return this.#find(origin, epoch)?.kept.bounds.slice() ?? [];
  }

  /** The last number before the first hole of a life; 0 for an unknown life. */
  frontier(origin: PeerId, epoch: number): number {
    return this.#find(origin, epoch)?.seen.frontier ?? this.#endOf(origin, epoch);
  }

  /**
   * Adds a batch.
   *
   * @param round - hops from its origin to this peer
   * @param from - the slot of the neighbor that sent it; -1 for own batches
   * @param ageMs - how long ago it entered the network
   * @returns whether the batch is new. A new batch beyond the retention time is not kept
   */
  add(now: number, batch: Batch, round: number, from: number, ageMs = 0): boolean {
    const { origin, epoch, seq } = batch;
    let life = this.#find(origin, epoch);
    if (life === undefined) {
      if (seq <= this.#endOf(origin, epoch)) return false;
      life = this.#begin(origin, epoch);
    }
    const isNext = seq === life.seen.last + 1;
    if (!life.seen.add(seq, lastOfBatch(batch))) return false;
    life.heardAt = now;
    if (this.#latestOrigin !== origin) {
      const lives = this.#origins.get(origin)!;
      this.#origins.delete(origin);
      this.#origins.set(origin, lives);
      this.#latestOrigin = origin;
    }
    if (!isNext) this.#noteHoles(now, life);
    this.#changed.add(life);
    this.#keep(now, { life, batch, round, from, arrivedAt: now - ageMs });
    this.#tellLost(now);
    return true;
  }

  /** Gives up numbers of a life: they count as seen. Emits nothing. The cost depends on the number of ranges only. */
  skip(now: number, origin: PeerId, epoch: number, bounds: Ranges): void {
    if (bounds.length === 0) return;
    const known = this.#find(origin, epoch);
    if (known === undefined && lastOf(bounds) <= this.#endOf(origin, epoch)) return;
    const life = known ?? this.#begin(origin, epoch);
    life.seen.addAll(bounds);
    this.#changed.add(life);
    this.#noteHoles(now, life);
    this.#tellLost(now);
  }

  /** Whether the lowest hole of a life must be given up to make room for newer ones. */
  hasTooManyHoles({ seen }: LifeView): boolean {
    return seen.size - (seen.first === 1 ? 1 : 0) > this.#config.holesMax;
  }

  /** Drops messages that are too old. */
  wake(now: number): void {
    let next = Number.POSITIVE_INFINITY;
    for (const kept of this.#kept) {
      const dueAt = this.#dueAt(kept.arrivedAt);
      if (dueAt <= now) this.#drop(kept);
      else if (dueAt < next) next = dueAt;
    }
    this.#timers.set("retention", next);
  }

  /** The kept batches, in order of arrival. They stay readable for the caller. */
  retained(): Batch[] {
    for (const { batch } of this.#kept) batch.hold?.();
    return [...this.#kept].map(({ batch }) => batch);
  }

  /** Versions for comparisons. The version of an origin covers what was seen of its lives that have kept messages. */
  get versions(): Versions {
    for (const life of this.#changed) {
      if (life.version !== undefined) this.#versions.remove(life.origin, life.version);
      life.version = life.count === 0 ? undefined : hashOf(life.origin, life.epoch, life.seen.bounds);
      if (life.version !== undefined) this.#versions.add(life.origin, life.version);
    }
    this.#changed.clear();
    return this.#versions;
  }

  #find(origin: PeerId, epoch: number): Life | undefined {
    const recent = this.#recent;
    if (recent !== undefined && recent.epoch === epoch && recent.origin === origin) return recent;
    const life = this.#origins.get(origin)?.find((one) => one.epoch === epoch);
    if (life !== undefined) this.#recent = life;
    return life;
  }

  /** The last number of a life of which only that is remembered; otherwise 0. */
  #endOf(origin: PeerId, epoch: number): number {
    return this.#ended.size === 0 ? 0 : (this.#ended.get(epochKey({ origin, epoch })) ?? 0);
  }

  #begin(origin: PeerId, epoch: number): Life {
    const { originsMax } = this.#config;
    if (this.#lives >= meanLivesMax * originsMax) this.#forgetOrigin();
    if (!this.#origins.has(origin) && this.#origins.size >= originsMax) this.#forgetOrigin();
    const life = new Life(origin, epoch);
    this.#lives++;
    const end = this.#endOf(origin, epoch);
    if (end > 0) {
      this.#ended.delete(epochKey({ origin, epoch }));
      life.seen.addAll([1, end]);
    }
    if (epoch === 0) this.#texts.add(origin);
    const lives = this.#origins.get(origin) ?? [];
    this.#limitLives(lives);
    lives.push(life);
    this.#origins.set(origin, lives);
    return life;
  }

  /**
   * Makes room when an origin begins another life. Epochs don't decide which life goes, because clocks can be set back.
   * If that life sends messages again, it continues at its last number.
   */
  #limitLives(lives: Life[]): void {
    for (const life of [...lives]) if (life.count === 0 && life.seen.isWhole) this.#end(lives, life);
    if (lives.length < livesMax) return;
    this.#end(
      lives,
      lives.reduce((quietest, life) => (life.heardAt < quietest.heardAt ? life : quietest)),
    );
  }

  /** Forgets all of a life but its last number. */
  #end(lives: Life[], life: Life): void {
    lives.splice(lives.indexOf(life), 1);
    this.#letGo(life);
    if (this.#ended.size >= endedMax) this.#ended.delete(this.#ended.keys().next().value!);
    this.#ended.set(epochKey(life), life.seen.last);
  }

  /** Forgets the origin that was silent for longest. Classic texts go first: anybody can make thousands of them. */
  #forgetOrigin(): void {
    const [text] = this.#texts;
    const [oldest] = this.#origins.keys();
    const id = text ?? oldest!;
    for (const life of this.#origins.get(id)!) this.#letGo(life);
    this.#origins.delete(id);
    this.#texts.delete(id);
    if (this.#latestOrigin === id) this.#latestOrigin = undefined;
  }

  /** When to drop a batch that entered the network at this time. */
  #dueAt(arrivedAt: number): number {
    return (Math.floor(arrivedAt / this.#stepMs) + ageSteps + 1) * this.#stepMs;
  }

  #letGo(life: Life): void {
    this.#lives--;
    for (const kept of [...life.batches]) this.#drop(kept);
    const holes = holesOf(life.seen.bounds);
    const { origin, epoch } = life;
    for (let i = 0; i < holes.length; i += 2) this.#gaps.push(gapOf(origin, epoch, holes[i]!, holes[i + 1]!));
    this.#holed.delete(life);
    if (this.#recent === life) this.#recent = undefined;
  }

  /** Called after all other changes, because the callback may publish. */
  #tellLost(now: number): void {
    if (this.#gaps.length > 0) for (const gap of this.#gaps.splice(0)) this.#lost(now, gap);
  }

  #noteHoles(now: number, life: Life): void {
    if (life.seen.isWhole) {
      this.#holed.delete(life);
      return;
    }
    if (!this.#holed.has(life)) life.holedAt = now;
    this.#holed.add(life);
    this.#timers.setBy("gaps", this.hasTooManyHoles(life) ? now : now + holeLookMs);
  }

  #keep(now: number, kept: Kept): void {
    const { life, batch, arrivedAt } = kept;
    if (this.#dueAt(arrivedAt) <= now) return;
    const { batches } = life;
    batches.splice(placeOf(batches, batch.seq), 0, kept);
    life.kept.add(batch.seq, lastOfBatch(batch));
    life.count += batch.count;
    this.#size += batch.count;
    this.#bytes += batch.payloadBytes + overheadBytes;
    this.#kept.add(kept);
    this.#timers.setBy("retention", this.#dueAt(arrivedAt));
    const { retainedMax, retainedMaxBytes, retainedPerOriginMax } = this.#config;
    // One batch is always kept, even if it is too large.
    while (life.count > retainedPerOriginMax && batches.length > 1) this.#drop(batches[0]!);
    if (life.kept.size > keptRangesMax) {
      const last = life.kept.bounds[1]!;
      while (batches[0]!.batch.seq <= last) this.#drop(batches[0]!);
    }
    while ((this.#size > retainedMax || this.#bytes > retainedMaxBytes) && this.#size > batch.count) {
      let oldest = this.#oldest.next();
      if (oldest.done) {
        this.#oldest = this.#kept.values();
        oldest = this.#oldest.next();
      }
      this.#drop(oldest.value!);
    }
  }

  #drop(kept: Kept): void {
    const { life, batch } = kept;
    const { batches } = life;
    if (batches[0] === kept) batches.shift();
    else batches.splice(placeOf(batches, batch.seq), 1);
    life.kept.remove(batch.seq, lastOfBatch(batch));
    life.count -= batch.count;
    this.#size -= batch.count;
    this.#bytes -= batch.payloadBytes + overheadBytes;
    this.#kept.delete(kept);
    batch.release?.();
    if (life.count === 0) this.#changed.add(life);
  }
}

/** The gap for these numbers. */
export function gapOf(origin: PeerId, epoch: number, first: number, last: number): Gap {
  return { origin, epoch, first, last, count: last - first + 1 };
}

/** The index of the first batch that begins with this number or a higher one. Mostly that is the end. */
function placeOf(batches: readonly Kept[], seq: number): number {
  let low = 0;
  let high = batches.length;
  if (high === 0 || batches[high - 1]!.batch.seq < seq) return high;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (batches[middle]!.batch.seq < seq) low = middle + 1;
    else high = middle;
  }
  return low;
}
