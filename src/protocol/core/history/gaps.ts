/**
 * Decides that a message will never arrive, so that the messages after it can be delivered.
 *
 * Only holes are skipped: missing sequence numbers below one that has arrived. So a false claim of a billion more
 * messages cannot make this peer skip them. When a hole is a second old, all neighbors are asked what they have.
 * - **Gone**: all have answered, one has seen the message, and none keeps it. The message is given up at once,
 *   unless its publisher is still sending it.
 * - **Lost**: nothing has moved for `holeAfterMs` (30 s). That time begins anew whenever a part of the hole arrives, or
 *   bulk data from a peer that should have it.
 * - **Overflow**: an epoch has too many holes, or too many messages wait (see `sequencer.ts`). The lowest hole is given
 *   up at once. If the history must forget an epoch, all its holes are given up.
 *
 * Missing numbers above the highest one received are reported, but never skipped: see {@link Gaps.report}.
 *
 * A lying neighbor can make a message count as gone although distant peers still have it.
 */

import { holesOf, intersect, lastOf, noRanges, subtract, union } from "../collections/ranges.ts";
import type { ComponentContext } from "../component.ts";
import type { PeerConfig } from "../config.ts";
import type { EpochId, MessageId } from "../model/batch.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import { type EpochInventory, epochKey, listMax, type Ranges } from "../model/message.ts";
import type { Gap } from "../peer-events.ts";
import type { Timer } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";
import { type EpochView, gapOf, type History, holeCheckMs } from "./history.ts";
import type { RepairFetcher } from "./repair-fetcher.ts";

/** Events about messages that will never arrive. */
export type GapsEvent =
  /** Messages were declared lost. */
  | { readonly type: "gap"; readonly gap: Gap }
  /**
   * Missing messages were skipped, with or without a `gap` event, so later ones can be delivered. If `frontier` is set,
   * delivery must stop there, because the `gap` events for later missing ranges have to come first.
   */
  | { readonly type: "skipped"; readonly origin: PeerId; readonly epoch: number; readonly frontier?: number };

/** The components that inventories, watermarks and catch-up all use. */
export interface HistorySources {
  readonly history: History;
  readonly fetch: RepairFetcher;
  readonly gaps: Gaps;
  /** Whether this peer has finished catching up after its join. */
  isCaughtUp(): boolean;
}

/** Whether the process of an epoch is alive or suspect. */
export type IsRunning = (epoch: EpochId) => boolean;

interface Hole {
  /** When `holes` was recorded. */
  since: number;
  holes: Ranges;
  /** When the neighbors were last asked about these holes. They are asked again once their answers are outdated. */
  askedAt: number;
  /** Neighbors that have answered. */
  readonly replied: Set<Neighbor>;
  /** Sequence numbers that a neighbor has seen but no longer retains. */
  gone: Ranges;
  /** Sequence numbers that were still on offer when the last neighbor answered. */
  offered: Ranges;
}

/** Answers of neighbors are valid for at most this long. */
const replyValidMs = 5_000;
/** Limit for the epochs whose reported losses are remembered. Beyond it, a loss may be reported twice. */
const settledMax = 20_000;

/**
 * Gives up holes by the rules above, and emits `gap` events.
 *
 * A missing number is *open*, *settled* (reported or suppressed, but still delivered if it arrives), or *given up*
 * (counted as seen). A `gap` event precedes the `skipped` event that releases the messages behind it.
 *
 * Specification: docs/internals/protocol/anti-entropy.md#message-repair
 */
export class Gaps {
  /** True while a peer with `history: "none"` has yet to learn which messages predate its join. */
  readonly isSkippingBacklog: boolean;
  readonly #writable: Writable<Gaps> = this;
  readonly #config: PeerConfig;
  readonly #history: History;
  readonly #fetch: RepairFetcher;
  readonly #isRunning: IsRunning;
  readonly #io: ComponentContext<GapsEvent>;
  readonly #timer: Timer;
  readonly #holes = new Map<EpochView, Hole>();
  /** By epoch: sequence numbers that are still delivered if they arrive, but need no further `gap` event. */
  readonly #settled = new Map<string, Ranges>();

  constructor(
    config: PeerConfig,
    history: History,
    fetch: RepairFetcher,
    isRunning: IsRunning,
    io: ComponentContext<GapsEvent>,
  ) {
    this.#config = config;
    this.#history = history;
    this.#fetch = fetch;
    this.#isRunning = isRunning;
    this.#io = io;
    this.isSkippingBacklog = config.reconcile.history === "none";
    this.#timer = io.timers.add("give-up-holes", (now) => this.timeout(now));
  }

  /** Asks neighbors about missing messages, and declares the overdue ones lost. */
  timeout(now: number): void {
    for (const log of this.#holes.keys()) {
      if (log.seen.isWhole || this.#history.epoch(log.origin, log.epoch) !== log) this.#holes.delete(log);
    }
    const toAsk = new Map<Neighbor, Set<PeerId>>(this.#io.neighbors.map((neighbor) => [neighbor, new Set()]));
    for (const log of [...this.#history.holed]) {
      while (this.#history.hasTooManyHoles(log)) this.giveUp(now, log, log.seen.lowestHole!);
      for (const neighbor of this.#checkHoles(now, log)) toAsk.get(neighbor)!.add(log.origin);
      this.#timer.setBy(now + this.#io.load.scale(holeCheckMs));
    }
    for (const [neighbor, ids] of toAsk) this.ask(neighbor, [...ids]);
  }

  /** Asks all neighbors what they have of these epochs. What they offer is fetched. */
  askAbout(epochs: readonly EpochId[]): void {
    const ids = [...new Set(epochs.map(({ origin }) => origin))];
    for (const neighbor of this.#io.neighbors) this.ask(neighbor, ids);
  }

  /** Asks a neighbor what it has of these origins. */
  ask({ link }: Neighbor, ids: readonly PeerId[]): void {
    for (let i = 0; i < ids.length; i += listMax) {
      this.#io.send(link, { type: "ask", set: "messages", ids: ids.slice(i, i + listMax) });
    }
  }

  /** The sequence numbers of an epoch that may still arrive. */
  expected(id: EpochId): Ranges {
    const offered = this.#fetch.known(id.origin, id.epoch);
    // A live publisher may still deliver messages that are missing below the highest one received. Don't expect any
    // above it unless a neighbor offers them: if they expired, the wait for them would never end.
    return this.#isRunning(id) ? union(offered, holesOf(this.#history.seen(id.origin, id.epoch))) : offered;
  }

  /** Whether missing messages may be queued behind data that is still arriving. False after the retention time. */
  isProgressing(now: number, id: EpochId, waitedMs: number): boolean {
    const { reconcile, history } = this.#config;
    return (
      waitedMs < history.retainedMaxAgeMs &&
      now < this.#io.load.after(this.#fetch.progressAt(id), reconcile.holeAfterMs)
    );
  }

  /** The numbers of an epoch whose loss was already reported or suppressed. */
  settled(epoch: EpochId): Ranges {
    return this.#settled.get(epochKey(epoch)) ?? noRanges;
  }

  /** Reports a loss known only from neighbors' claims. The messages are still delivered if they arrive after all. */
  report(now: number, epoch: EpochId, seqs: Ranges): void {
    this.#emitUnsettled(now, epoch, seqs);
    this.suppress(epoch, seqs);
  }

  /** Reports that an epoch may have had an unknown number of further messages. */
  reportUncounted(now: number, { origin, epoch }: EpochId): void {
    const last = lastOf(this.#history.seen(origin, epoch));
    this.#io.emit(now, { type: "gap", gap: gapOf(origin, epoch, last + 1, last) });
  }

  /** Suppresses future `gap` events for these sequence numbers. */
  suppress(epoch: EpochId, seqs: Ranges): void {
    this.#settled.set(epochKey(epoch), union(this.settled(epoch), seqs));
    if (this.#settled.size > settledMax) this.#settled.delete(this.#settled.keys().next().value!);
  }

  /**
   * A message has arrived. If it was reported lost, its number and all later ones are open again. Otherwise real losses
   * would go unreported.
   */
  arrived(id: MessageId): void {
    if (this.#settled.size === 0) return;
    const settled = this.settled(id);
    if (id.seq <= lastOf(settled)) this.#settled.set(epochKey(id), subtract(settled, [id.seq, lastOf(settled)]));
  }

  #emitUnsettled(now: number, { origin, epoch }: EpochId, seqs: Ranges): void {
    const lost = subtract(seqs, this.settled({ origin, epoch }));
    for (let i = 0; i < lost.length; i += 2) {
      this.#io.emit(now, { type: "gap", gap: gapOf(origin, epoch, lost[i]!, lost[i + 1]!) });
    }
  }

  /**
   * Handles a neighbor's inventory of one origin. `epochs` is complete, because an origin is never split across frames.
   */
  onInventory(now: number, neighbor: Neighbor, origin: PeerId, epochs: readonly EpochInventory[]): void {
    if (this.#holes.size === 0) return;
    for (const log of this.#history.epochsOf(origin)) {
      const hole = this.#holes.get(log);
      if (hole === undefined) continue;
      hole.replied.add(neighbor);
      const { seen, kept } = epochs.find(({ epoch }) => epoch === log.epoch) ?? { seen: noRanges, kept: noRanges };
      hole.gone = union(hole.gone, subtract(seen, kept));
      if (!this.#io.neighbors.every((one) => hole.replied.has(one))) continue;
      const gone = intersect(union(hole.gone, this.settled(log)), holesOf(log.seen.bounds));
      hole.offered = this.#fetch.known(log.origin, log.epoch);
      this.giveUp(now, log, subtract(gone, hole.offered));
    }
  }

  /** The messages from before the join are now known. A peer that wants no replay skips them without `gap` events. */
  onBacklogKnown(now: number): void {
    if (!this.isSkippingBacklog) return;
    this.#writable.isSkippingBacklog = false;
    for (const log of [...this.#history.holed]) this.skipBacklog(now, log, holesOf(log.seen.bounds));
  }

  /** Skips these numbers silently, except those after a message that has already arrived, which are merely late. */
  skipBacklog(now: number, { origin, epoch }: EpochId, seqs: Ranges): void {
    const first = this.#history.epoch(origin, epoch)?.kept.bounds[0];
    this.#history.skip(
      now,
      origin,
      epoch,
      first === undefined ? seqs : subtract(seqs, [first, Number.MAX_SAFE_INTEGER]),
    );
    this.#io.emit(now, { type: "skipped", origin, epoch });
  }

  /** Declares overdue messages lost. @returns the neighbors that have yet to send their inventory */
  #checkHoles(now: number, log: EpochView): readonly Neighbor[] {
    const { holeAfterMs } = this.#config.reconcile;
    // Under overload, batches on different paths overtake each other by seconds.
    if (now < log.holedAt + Math.max(this.#io.load.scale(holeCheckMs), this.#fetch.backlogMs)) return [];
    const holes = holesOf(log.seen.bounds);
    const hole = this.#holes.get(log) ?? {
      since: now,
      holes,
      askedAt: now,
      replied: new Set<Neighbor>(),
      gone: noRanges,
      offered: noRanges,
    };
    this.#holes.set(log, hole);
    const lasting = intersect(hole.holes, holes);
    if (subtract(hole.holes, lasting).length > 0) {
      hole.since = now;
      hole.holes = lasting.length > 0 ? lasting : holes;
    } else if (now >= this.#io.load.after(hole.since, holeAfterMs)) {
      const fetchable = this.isProgressing(now, log, now - hole.since) ? this.expected(log) : noRanges;
      this.giveUp(now, log, subtract(lasting, fetchable));
      hole.holes = intersect(lasting, fetchable);
      if (hole.holes.length === 0) {
        hole.since = now;
        hole.holes = holesOf(log.seen.bounds);
      }
    }
    if (this.#isOutdated(now, log, hole)) {
      hole.askedAt = now;
      hole.replied.clear();
      hole.gone = noRanges;
      hole.offered = noRanges;
    }
    return this.#io.neighbors.filter((neighbor) => !hole.replied.has(neighbor));
  }

  /**
   * Whether the neighbors must be asked for their inventories again. A neighbor that evicts a message after offering it
   * ignores the request for it, which holds up all later messages. A failed request does not prove a loss, though, so
   * it only invalidates the neighbors' answers. That is postponed while a batch may be in transit, because new
   * answers would overtake that batch.
   */
  #isOutdated(now: number, { origin, epoch, seen }: EpochView, { askedAt, offered }: Hole): boolean {
    if (now >= askedAt + replyValidMs) return true;
    const lapsed = subtract(intersect(offered, holesOf(seen.bounds)), this.#fetch.known(origin, epoch));
    return lapsed.length > 0 && !this.#fetch.mayBeInTransit(now);
  }

  /** Stops waiting for these sequence numbers, so that later messages can be delivered, and reports the loss. */
  giveUp(now: number, { origin, epoch }: EpochId, holes: Ranges): void {
    for (let i = 0; i < holes.length; i += 2) {
      const first = holes[i]!;
      const last = holes[i + 1]!;
      // If a lower hole is filled later, this range becomes a gap between delivered messages and needs a `gap` event
      // after all. So do not skip it silently until the lower holes are resolved.
      const isLowest = first <= this.#history.frontier(origin, epoch) + 1;
      if (!isLowest && intersect([first, last], this.settled({ origin, epoch })).length > 0) continue;
      this.#history.skip(now, origin, epoch, [first, last]);
      this.emitSkipped(now, gapOf(origin, epoch, first, last));
    }
  }

  /** Emits `gap` and `skipped` for messages that were declared lost. */
  emitSkipped(now: number, gap: Gap): void {
    const { origin, epoch, first, last } = gap;
    if (!this.isSkippingBacklog || first !== 1) this.#emitUnsettled(now, gap, [first, last]);
    this.#io.emit(now, { type: "skipped", origin, epoch, frontier: this.#history.frontier(origin, epoch) });
  }
}
