/**
 * Fetches batches that neighbors have announced or listed in an inventory. Most of them are already on their way, so
 * this peer waits first, and then asks one neighbor at a time.
 */

import { holesOf, includes, intersect, noRanges, rangesMax, subtract, union } from "../collections/ranges.ts";
import { transferPauseMs } from "../links/connection.ts";
import type { Batch, EpochId, MessageId } from "../model/batch.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import { epochKey, type Ranges } from "../model/message.ts";
import type { Timer } from "../timing/timers.ts";
import type { Timing } from "../timing/timing.ts";
import type { History } from "./history.ts";

/**
 * How long to wait for an announced batch before requesting it. The wait is shorter if neighbors are near. If batches
 * have been late, it grows to 1.5 times the longest recent delay.
 */
const waitMs = 300;
/** Upper limit for {@link waitMs} when batches come late. */
const waitMaxMs = 2_000;
/**
 * If a neighbor sends nothing for this long after a request, the next neighbor is asked. The timeout grows to 1.5 times
 * the longest recent delay.
 */
const retryMs = 400;
/** Upper limit for {@link retryMs} when batches come late. */
const retryMaxMs = 5_000;
/** While data keeps arriving from a neighbor, its request timeout is extended up to this factor. */
const extensionsMax = 10;
/**
 * A request moves to another neighbor once that one has sent this many bytes of later batches. This is only an eighth
 * of the default reorder buffer, which must also hold what is still in flight from that neighbor.
 */
const aheadMaxBytes = 2_097_152;
/** The reorder buffer also limits the number of messages, so each message counts as at least this size. */
const messageMinBytes = 1_024;
/** A neighbor is faster than another if it has lately sent this many times as much, and at least `fasterMinBytes`. */
const fasterFactor = 4;
const fasterMinBytes = 1_048_576;
/**
 * The shortest interval between two cancellations to one neighbor. Duplicates that were already in flight should not
 * each trigger another cancellation.
 */
const cancelIntervalMs = 50;
/** Limit for remembered ranges. Anti-entropy rediscovers whatever is left out. */
const rangesHeldMax = 100_000;

/** Stands for "no tree". A batch without a tree is announced to all neighbors, and sent to those that request it. */
export const noTree = "f".repeat(32) as PeerId;

/** Batches of one publisher process that a neighbor has and this peer lacks. */
interface Source {
  readonly neighbor: Neighbor;
  seqs: Ranges;
  /** The tree that should have delivered these batches. */
  readonly tree: PeerId;
  readonly knownSince: number;
  /** Whether a tree may still deliver these batches, so that their request waits for the backlog of the trees. */
  readonly awaitsTree: boolean;
  /** When to send the request or, once it is sent, when it times out. */
  dueAt: number;
  askedAt: number | undefined;
  /**
   * Whether the neighbor has skipped these batches. It does so if its uplink is full and another peer can supply them.
   */
  isSkipped?: boolean;
  /** Whether a drain or a full reorder buffer needs these batches, so that their request does not wait for the tree. */
  isUrgent?: boolean;
  /** How much of the epoch's later batches other neighbors have sent since the request. */
  aheadBytes?: number;
}

interface Missing extends EpochId {
  sources: Source[];
  /** When to look at the sources again. */
  dueAt: number;
  /** The neighbor to ask first, because it has proved much faster than the one that was asked before. */
  preferred?: Neighbor;
}

/** The requests to one neighbor. */
interface Asked {
  /** The number of requests to this neighbor that are still incomplete. */
  open: number;
  /** When the neighbor last sent a requested batch. */
  sentAt: number;
  /** The recent bytes of requested batches from this neighbor, as of `sentAt`: see {@link recentBytesOf}. */
  recentBytes: number;
  /** Whether another neighbor has proved much faster. A slow neighbor is asked last, until it overtakes another. */
  isSlow: boolean;
  /**
   * The earliest time at which a duplicate from this neighbor is answered with a cancellation. Undefined until a
   * request to it is withdrawn.
   */
  cancelAt?: number;
  /** When the neighbor last sent a batch other than the missing ones that it had offered. */
  otherAt?: number | undefined;
}

/** What was known of a batch before it arrived. */
export interface Expected extends Pick<Source, "tree" | "knownSince"> {
  /** The neighbors that have the batch. */
  readonly holders: readonly Neighbor[];
  /** Whether the batch was requested from a neighbor. */
  readonly isAsked: boolean;
}

/** A request to send to a neighbor. */
export type Request = EpochId & Pick<Source, "neighbor" | "seqs" | "tree" | "knownSince">;

/**
 * Whether direct fan-out will probably still deliver this message. Without `knownSince`, the time at which it was found
 * to be missing, only a link that has lately delivered a batch counts.
 */
export type IsComing = (id: MessageId, knownSince?: number) => boolean;

/**
 * Tracks which neighbors can supply missing batches, and decides when to request them.
 *
 * A source is *waiting*, then *asked*, and is removed when its batches have arrived, its request times out, or its
 * neighbor is lost. A sequence number is requested from only one neighbor at a time.
 *
 * A neighbor on a slow link keeps sending, so its requests do not time out. The requested messages would arrive late,
 * while later messages from other neighbors overflow the reorder buffer. So a source goes back to waiting when another
 * neighbor has *overtaken* it, that is, has delivered data much faster. Slowness alone is not enough: if this peer's
 * own link is the slow one, asking again would only add duplicates.
 *
 * Neighbors of similar speed keep their requests. If they serve different parts of a backlog that exceeds the reorder
 * buffer, that buffer can still overflow.
 *
 * Specification: docs/internals/protocol/anti-entropy.md#message-repair
 */
export class RepairFetcher {
  readonly #history: History;
  readonly #timing: Timing;
  readonly #timer: Timer;
  readonly #missing = new Map<string, Missing>();
  readonly #asked = new Map<Neighbor, Asked>();
  readonly #isComing: IsComing;
  readonly #downloadedAt: (id: PeerId) => number;
  readonly #isInTransfer: (id: MessageId) => boolean;
  #rangesHeld = 0;
  /** The longest recent delay of a batch after its announcement or request. */
  #latenessMs = 0;
  #isHurried = false;

  /**
   * @param downloadedAt - when bulk data last arrived from a peer
   * @param isInTransfer - whether a message may be queued on a slow link from its publisher. It is then not given up, but
   *   still requested, because a neighbor may be faster
   */
  constructor(
    history: History,
    timing: Timing,
    isComing: IsComing = () => false,
    downloadedAt: (id: PeerId) => number = () => Number.NEGATIVE_INFINITY,
    isInTransfer: (id: MessageId) => boolean = () => false,
  ) {
    this.#isInTransfer = isInTransfer;
    this.#isComing = isComing;
    this.#downloadedAt = downloadedAt;
    this.#history = history;
    this.#timing = timing;
    this.#timer = timing.timers.get("fetch-missing");
  }

  /** Number of epochs with missing batches. */
  get size(): number {
    return this.#missing.size;
  }

  get waitMs(): number {
    const usualMs = Math.max(this.#timing.delays.gossipMs(waitMs), Math.ceil(1.5 * this.#latenessMs));
    return Math.max(this.backlogMs, Math.min(usualMs, waitMaxMs));
  }

  /**
   * How long a batch may still be queued on its tree. Requesting it sooner is useless, as the repair would queue too.
   */
  get backlogMs(): number {
    return this.#isHurried ? 0 : this.#timing.delays.backlogMs;
  }

  /** Numbers of an epoch that neighbors have offered, or that its publisher is sending. Some may have arrived since. */
  known(origin: PeerId, epoch: number): Ranges {
    const sources = this.#missing.get(epochKey({ origin, epoch }))?.sources ?? [];
    const next = { origin, epoch, seq: this.#history.frontier(origin, epoch) + 1 };
    const coming = this.#isComing(next) || this.#isInTransfer(next) ? [next.seq, 2 ** 52] : noRanges;
    return sources.reduce<Ranges>((all, { seqs }) => union(all, seqs), coming);
  }

  /**
   * When bulk data last arrived from the publisher of an epoch, or from a neighbor that offers missing batches of it.
   */
  progressAt(id: EpochId): number {
    const holders = new Set(this.#missing.get(epochKey(id))?.sources.map(({ neighbor }) => neighbor.contact.id));
    return Math.max(...[id.origin, ...holders].map(this.#downloadedAt));
  }

  /**
   * Whether a batch that is no longer on offer may still arrive: from the backlog of a tree, or as bulk data from a
   * neighbor that was asked.
   */
  mayBeInTransit(now: number): boolean {
    if (this.backlogMs > 0) return true;
    return [...this.#asked.keys()].some(({ contact }) => now < this.#downloadedAt(contact.id) + transferPauseMs);
  }

  /**
   * Records that a neighbor can supply these sequence numbers, all of which are missing here.
   *
   * @param tree - the tree that should deliver them; {@link noTree} for none
   * @param forMs - how long to wait before asking for them; 0 if no tree will deliver them
   */
  add(now: number, neighbor: Neighbor, { origin, epoch }: EpochId, seqs: Ranges, tree: PeerId, forMs: number): void {
    const key = epochKey({ origin, epoch });
    // A long wait is rechecked in steps, because the backlog may drain early.
    const dueAt = now + Math.min(forMs, waitMaxMs);
    const missing = this.#missing.get(key) ?? { origin, epoch, sources: [], dueAt };
    const news = missing.sources.reduce(
      (left, one) => (one.neighbor === neighbor ? subtract(left, one.seqs) : left),
      seqs,
    );
    if (news.length === 0 || this.#rangesHeld >= rangesHeldMax) return;
    this.#missing.set(key, missing);
    missing.sources.push({
      neighbor,
      seqs: news,
      tree,
      knownSince: now,
      awaitsTree: forMs > 0,
      dueAt,
      askedAt: undefined,
    });
    missing.dueAt = Math.min(missing.dueAt, dueAt);
    this.#rangesHeld += news.length / 2;
    this.#timer.setBy(forMs === 0 ? dueAt : this.#timing.load.coalesce(dueAt));
  }

  /**
   * Records a new batch from a neighbor.
   *
   * @returns the neighbors that had offered the batch and its tree, or undefined if it was not offered
   */
  arrived(now: number, from: Neighbor, batch: Batch): Expected | undefined {
    if (this.#missing.size === 0) return undefined;
    const { origin, epoch, seq } = batch;
    const missing = this.#missing.get(epochKey({ origin, epoch }));
    const sources = missing?.sources.filter(({ seqs }) => includes(seqs, seq)) ?? [];
    const asked = this.#asked.get(from);
    if (asked !== undefined && !sources.some(({ neighbor }) => neighbor === from)) asked.otherAt = now;
    if (missing === undefined || sources.length === 0) return undefined;
    const { tree, knownSince } = sources.find((source) => source.tree !== noTree) ?? sources[0]!;
    const isAsked = sources.some(({ askedAt }) => askedAt !== undefined);
    const askedAt = sources.find(({ neighbor }) => neighbor === from)?.askedAt;
    if (asked !== undefined && askedAt !== undefined) {
      asked.recentBytes = recentBytesOf(now, asked) + weightOf(batch);
      asked.sentAt = now;
    }
    if (askedAt !== undefined || tree !== noTree) {
      this.#latenessMs = Math.max(now - (askedAt ?? knownSince), this.#latenessMs * (63 / 64));
    }
    this.#dropCompleted(missing);
    if (askedAt !== undefined) {
      this.#noteSkipped(missing, from, seq, askedAt);
      this.#noteAhead(now, missing, from, batch);
    }
    return { tree, knownSince, holders: sources.map(({ neighbor }) => neighbor), isAsked };
  }

  /**
   * Repairs are sent in ascending order, so lower numbers from the same or an earlier request must have been skipped.
   */
  #noteSkipped({ origin, epoch, sources }: Missing, from: Neighbor, seq: number, askedAt: number): void {
    const seen = this.#history.seen(origin, epoch);
    for (const source of sources) {
      if (source.neighbor !== from || source.askedAt === undefined || source.askedAt > askedAt) continue;
      source.isSkipped ||= subtract(source.seqs, seen)[0]! < seq;
    }
  }

  /**
   * A requested batch must wait in the reorder buffer while earlier batches are still expected from another neighbor.
   * Before that buffer fills, the request for the earlier batches moves to this batch's sender, if it is much faster. A
   * neighbor sends the lowest numbers first, so the fast sender then stops running ahead.
   */
  #noteAhead(now: number, missing: Missing, from: Neighbor, batch: Batch): void {
    const seen = this.#history.seen(missing.origin, missing.epoch);
    for (const source of missing.sources) {
      if (source.neighbor === from || source.askedAt === undefined) continue;
      const lacking = subtract(source.seqs, seen);
      if (lacking[0]! > batch.seq) continue;
      source.aheadBytes = (source.aheadBytes ?? 0) + weightOf(batch);
      if (source.aheadBytes < aheadMaxBytes || !this.#isFaster(now, from, source.neighbor)) continue;
      if (holdersOf(missing, lacking).includes(from)) this.#move(now, missing, source, from);
    }
  }

  /**
   * Moves requests to a neighbor that has proved much faster, if it offers their batches. A request moves only after
   * its usual timeout, unless the neighbor that it was sent to is known to be slow.
   */
  #moveToFaster(now: number, missing: Missing): void {
    for (const source of missing.sources) {
      if (source.askedAt === undefined) continue;
      const asked = this.#asked.get(source.neighbor)!;
      if (source.dueAt > now && !asked.isSlow) continue;
      const lacking = subtract(source.seqs, this.#history.seen(missing.origin, missing.epoch));
      const faster = holdersOf(missing, lacking).find((neighbor) => this.#isFaster(now, neighbor, source.neighbor));
      if (faster === undefined) continue;
      asked.isSlow = true;
      this.#move(now, missing, source, faster);
    }
  }

  #isFaster(now: number, neighbor: Neighbor, other: Neighbor): boolean {
    const otherBytes = recentBytesOf(now, this.#asked.get(other));
    return recentBytesOf(now, this.#asked.get(neighbor)) >= Math.max(fasterMinBytes, fasterFactor * otherBytes);
  }

  /** Withdraws a request, so that `to` is asked. The source stays, because `to` may offer only a part of its batches. */
  #move(now: number, missing: Missing, source: Source, to: Neighbor): void {
    const asked = this.#asked.get(source.neighbor)!;
    asked.open--;
    asked.cancelAt ??= now;
    this.#asked.get(to)!.isSlow = false;
    source.askedAt = undefined;
    source.isSkipped = false;
    source.aheadBytes = 0;
    missing.preferred = to;
    this.#askNow(now, missing);
  }

  /**
   * A neighbor has sent a duplicate. A neighbor is not told when a request is withdrawn, so it would send all the
   * remaining batches too.
   *
   * @returns whether to send it an inventory, which cancels the request for all that has arrived
   */
  takeCancellation(now: number, from: Neighbor): boolean {
    const asked = this.#asked.get(from);
    if (asked?.cancelAt === undefined || now < asked.cancelAt) return false;
    asked.cancelAt = now + cancelIntervalMs;
    return true;
  }

  /** This peer will leave, so it no longer waits for slow trees. */
  hurry(now: number): void {
    this.#isHurried = true;
    for (const missing of this.#missing.values()) this.#askNow(now, missing);
  }

  /**
   * Requests an epoch's offered batches now. @returns a function that tells whether all have arrived or been given up
   */
  expedite(now: number, id: EpochId): () => boolean {
    const missing = this.#missing.get(epochKey(id));
    if (missing === undefined) return () => true;
    for (const source of missing.sources) source.isUrgent = true;
    this.#askNow(now, missing);
    const offered = missing.sources.reduce<Ranges>((all, { seqs }) => union(all, seqs), noRanges);
    return () => {
      const lacking = subtract(offered, this.#history.seen(id.origin, id.epoch));
      return missing.sources.every(({ seqs }) => intersect(seqs, lacking).length === 0);
    };
  }

  /**
   * Requests the offered batches that later ones wait for. Under overload, a request waits up to 20 s for the tree, and
   * a fast publisher fills the reorder buffer much sooner.
   */
  requestHoles(now: number, { origin, epoch }: EpochId): void {
    const missing = this.#missing.get(epochKey({ origin, epoch }));
    if (missing === undefined) return;
    const holes = holesOf(this.#history.seen(origin, epoch));
    for (const source of missing.sources) {
      const isWaiting = source.askedAt === undefined && source.awaitsTree && !source.isUrgent;
      if (!isWaiting || intersect(source.seqs, holes).length === 0) continue;
      source.isUrgent = true;
      source.dueAt = missing.dueAt = now;
      this.#timer.setBy(now);
    }
  }

  /** Handles the loss of a neighbor. The batches that it still owed are requested from other neighbors at once. */
  neighborDown(now: number, neighbor: Neighbor): void {
    for (const missing of this.#missing.values()) this.#lose(now, missing, (source) => source.neighbor === neighbor);
    this.#asked.delete(neighbor);
  }

  /**
   * Drops the sources that the neighbor no longer retains, so that others are asked immediately.
   *
   * Neighbors that retain only messages that have already arrived would each be asked in turn, and time out. So a
   * waiting source stays only if it retains a missing message. That rule does not apply to a source that was already
   * asked, because an inventory overtakes queued repairs, or to any source while the trees have a backlog.
   */
  onInventory(now: number, neighbor: Neighbor, { origin, epoch }: EpochId, kept: Ranges): void {
    const missing = this.#missing.get(epochKey({ origin, epoch }));
    if (missing === undefined) return;
    const lacking = subtract(kept, this.#history.seen(origin, epoch));
    const isEmpty = ({ seqs, askedAt }: Source): boolean =>
      intersect(seqs, askedAt === undefined && this.backlogMs === 0 ? lacking : kept).length === 0;
    this.#lose(now, missing, (source) => source.neighbor === neighbor && isEmpty(source));
  }

  /** Removes the matching sources. If one had a request in flight, the remaining sources are asked at once. */
  #lose(now: number, missing: Missing, isLost: (source: Source) => boolean): void {
    const wasAsked = missing.sources.some((source) => source.askedAt !== undefined && isLost(source));
    this.#keep(missing, (source) => !isLost(source));
    if (wasAsked) this.#askNow(now, missing);
  }

  #askNow(now: number, missing: Missing): void {
    for (const source of missing.sources) if (source.askedAt === undefined) source.dueAt = now;
    missing.dueAt = now;
    this.#timer.setBy(now);
  }

  takeDue(now: number): Request[] {
    const requests: Request[] = [];
    let next = Number.POSITIVE_INFINITY;
    for (const missing of this.#missing.values()) {
      if (missing.dueAt <= now) this.#requestDue(now, missing, requests);
      next = Math.min(next, missing.dueAt);
    }
    this.#timer.set(this.#timing.load.coalesce(next));
    return requests;
  }

  /** Drops timed-out requests and creates those that are due. */
  #requestDue(now: number, missing: Missing, requests: Request[]): void {
    const { origin, epoch } = missing;
    const answerMs = Math.min(
      Math.max(this.#timing.load.scale(retryMs), Math.ceil(1.5 * this.#latenessMs)),
      retryMaxMs,
    );
    this.#dropCompleted(missing);
    this.#moveToFaster(now, missing);
    this.#keep(missing, (source) => {
      if (source.askedAt === undefined || source.dueAt > now) return true;
      if (source.isSkipped) return false;
      const { neighbor, askedAt } = source;
      const { sentAt, otherAt = askedAt } = this.#asked.get(neighbor)!;
      const answerDueAt = Math.max(askedAt, sentAt) + answerMs;
      // Incoming bytes extend the timeout, because they may be part of a large repair. But a neighbor sends repairs
      // before new batches, so if new batches keep arriving from it, no repair is on its way.
      const bytesDueAt = otherAt > answerDueAt ? 0 : this.#downloadedAt(neighbor.contact.id) + transferPauseMs;
      source.dueAt = Math.min(Math.max(answerDueAt, bytesDueAt), askedAt + extensionsMax * answerMs);
      return source.dueAt > now;
    });
    let open = this.#history.seen(origin, epoch);
    let openUntil = now + answerMs;
    for (const { askedAt, seqs, dueAt } of missing.sources) {
      if (askedAt === undefined) continue;
      open = union(open, seqs);
      openUntil = Math.min(openUntil, dueAt);
    }
    // The tree's backlog may have grown since the announcement, so extend the wait for batches not yet requested.
    const { backlogMs } = this;
    for (const source of missing.sources) {
      const mayWait = source.askedAt === undefined && source.awaitsTree && !source.isUrgent;
      const waitsUntil = Math.min(source.knownSince + backlogMs, now + waitMaxMs);
      if (mayWait) source.dueAt = Math.max(source.dueAt, waitsUntil);
    }
    const due = missing.sources.filter(({ askedAt, dueAt }) => askedAt === undefined && dueAt <= now);
    const rankOf = ({ neighbor }: Source): number => this.#rankOf(neighbor, missing);
    for (const source of due.sort((a, b) => rankOf(a) - rankOf(b))) {
      const { neighbor, tree, knownSince } = source;
      const seqs = subtract(source.seqs, open).slice(0, 2 * rangesMax);
      source.dueAt = openUntil;
      if (seqs.length === 0) continue;
      if (tree === noTree && this.#leavesToPublisher(now, source, { origin, epoch, seq: seqs[0]! })) continue;
      // Keep the numbers left out of this request as a separate source, so that this neighbor can supply them later.
      const rest = subtract(source.seqs, seqs);
      if (rest.length > 0) missing.sources.push({ ...source, seqs: rest });
      this.#rangesHeld += (seqs.length + rest.length - source.seqs.length) / 2;
      source.seqs = seqs;
      source.askedAt = now;
      source.dueAt = now + answerMs;
      const asked = this.#asked.get(neighbor) ?? { open: 0, sentAt: now, recentBytes: 0, isSlow: false };
      this.#asked.set(neighbor, { ...asked, open: asked.open + 1, otherAt: undefined });
      // An urgent request has not waited for the tree, so it does not show that the tree is broken.
      requests.push({ neighbor, origin, epoch, seqs, tree: source.isUrgent ? noTree : tree, knownSince });
      open = union(open, seqs);
    }
    missing.dueAt = missing.sources.reduce((first, { dueAt }) => Math.min(first, dueAt), Number.POSITIVE_INFINITY);
  }

  /**
   * Whether to wait for the publisher's own copy of an offered message. A link that has been quiet gets {@link waitMs}
   * for it, also under overload: packet loss looks like overload, and TCP may then hold that copy back for seconds.
   */
  #leavesToPublisher(now: number, source: Source, id: MessageId): boolean {
    const quietLinkUntil = this.#timing.load.after(source.knownSince, waitMs);
    if (now >= quietLinkUntil) return this.#isComing(id);
    if (!this.#isComing(id, source.knownSince)) return false;
    source.dueAt = Math.min(source.dueAt, quietLinkUntil);
    return true;
  }

  /** The neighbor with the lowest rank is asked first. Usually that is the one with the fewest requests in flight. */
  #rankOf(neighbor: Neighbor, { preferred }: Missing): number {
    const { open = 0, isSlow = false } = this.#asked.get(neighbor) ?? {};
    if (isSlow) return Number.MAX_SAFE_INTEGER;
    return neighbor === preferred ? -1 : open;
  }

  /** Forgets sources whose batches have all been seen. */
  #dropCompleted(missing: Missing): void {
    const seen = this.#history.seen(missing.origin, missing.epoch);
    this.#keep(missing, ({ seqs }) => subtract(seqs, seen).length > 0);
  }

  #keep(missing: Missing, isKept: (source: Source) => boolean): void {
    missing.sources = missing.sources.filter((source) => {
      if (isKept(source)) return true;
      this.#rangesHeld -= source.seqs.length / 2;
      if (source.askedAt !== undefined) this.#asked.get(source.neighbor)!.open--;
      return false;
    });
    if (missing.sources.length === 0) this.#missing.delete(epochKey(missing));
  }
}

function weightOf({ payloadBytes, count }: Batch): number {
  return Math.max(payloadBytes, count * messageMinBytes);
}

/** The bytes that a neighbor has sent on request, decaying over the longest timeout of a request. */
function recentBytesOf(now: number, asked: Asked | undefined): number {
  return asked === undefined ? 0 : asked.recentBytes * Math.exp((asked.sentAt - now) / retryMaxMs);
}

/** The neighbors that offer some of these numbers, and have not been asked for them. */
function holdersOf({ sources }: Missing, seqs: Ranges): Neighbor[] {
  const offers = sources.filter((source) => source.askedAt === undefined && intersect(source.seqs, seqs).length > 0);
  return offers.map(({ neighbor }) => neighbor);
}
