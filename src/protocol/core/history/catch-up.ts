/**
 * A joining peer fetches all messages that the network retained when it joined.
 *
 * A neighbor that has caught up sends its inventory. This peer has caught up once each listed message was released to
 * subscribers, has expired, or was reported as a gap.
 */

import { checkMs, InitialSync, type Progress, type SyncRules, searchMaxMs } from "../anti-entropy/initial-sync.ts";
import { lastOf, subtract } from "../collections/ranges.ts";
import type { ComponentContext } from "../component.ts";
import type { ReconcileConfig } from "../config.ts";
import type { EpochId, MessageId } from "../model/batch.ts";
import type { Neighbor } from "../model/identity.ts";
import { type CatchingUp, type EpochInventory, epochKey, type InventoryList, type Ranges } from "../model/message.ts";
import type { PeerEventOf } from "../peer-events.ts";
import type { HistorySources } from "./gaps.ts";
import type { Inventory } from "./inventory.ts";
import type { Sequencer } from "./sequencer.ts";

/** The search for a peer with history is limited to eight hops, which span a network of 10,000 peers. */
const rules: SyncRules = { timer: "check-catch-up", distanceMin: 0, distanceMax: 8, searchMinMs: 0, searchMaxMs };
/** Without progress, neighbors are asked again after this time. A multiple of `checkMs`. */
const askMs = 1_000;
/** Limit for the number of targets. No history holds more epochs. */
const targetsMax = 160_000;

/** This peer has caught up. Emitted once. */
export type CatchUpEvent = PeerEventOf<"caught-up">;

/** What catch-up needs from the other components. */
interface CatchUpSources extends HistorySources {
  readonly inventory: Inventory;
  readonly sequencer: Sequencer;
  /** Whether a seed or a dial may still bring another neighbor. */
  isSearching(): boolean;
  /** Calls back once publishers have delivered the batches that they were buffering for this peer. */
  collectHeld(now: number, end: (now: number) => void): void;
}

/** The messages of one epoch to wait for: all up to `last`. */
export interface CatchUpTarget extends EpochId {
  readonly last: number;
}

/**
 * The initial sync of the history. It collects targets from inventories, waits for them, and is then done for good.
 *
 * The first complete inventory fixes the targets, so ongoing publishing cannot prolong the wait.
 *
 * Specification: docs/internals/protocol/anti-entropy.md#catching-up
 */
export class CatchUp extends InitialSync {
  readonly #config: ReconcileConfig;
  readonly #sources: CatchUpSources;
  readonly #io: ComponentContext<CatchUpEvent>;
  readonly #targets = new Map<string, CatchUpTarget>();
  readonly #listed = new WeakSet<Neighbor>();
  /**
   * The time since an awaited message arrived. It is counted in checks, so that a pause of this process does not count.
   */
  #stalledMs = 0;

  constructor(config: ReconcileConfig, sources: CatchUpSources, io: ComponentContext<CatchUpEvent>) {
    super(rules, io.timers, sources.isSearching);
    this.#config = config;
    this.#sources = sources;
    this.#io = io;
  }

  /** Ends catch-up because no peer is left. The outage may be brief, so keep waiting if messages are still expected. */
  override alone(now: number): void {
    if (this.isDone || [...this.#targets.values()].some((target) => this.#sources.gaps.expected(target).length > 0))
      return;
    this.#reportMissing(now);
    super.alone(now);
  }

  /** A neighbor has not caught up yet. */
  receive(now: number, neighbor: Neighbor, { distance }: CatchingUp): void {
    if (this.isDone) this.#list(now, neighbor);
    else this.heard(now, neighbor, distance);
  }

  /** Adds targets from a neighbor's inventory. */
  onInventory(now: number, { isAll, epochs }: InventoryList): void {
    if (this.isDone || this.isVouchedFor) return;
    for (const item of epochs) if (this.addMissing(this.#targets, item)) this.#stalledMs = 0;
    this.isVouchedFor = isAll;
    this.decide(now);
  }

  /** Adds a target for what a neighbor retains, unless it is already reached or known. @returns whether it was added */
  addMissing(missing: Map<string, CatchUpTarget>, { origin, epoch, kept }: EpochInventory): boolean {
    const target = { origin, epoch, last: lastOf(kept) };
    const key = epochKey(target);
    const isHigher = target.last > (missing.get(key)?.last ?? 0);
    if (!isHigher || missing.size >= targetsMax || this.isReached(target)) return false;
    missing.set(key, target);
    return true;
  }

  /** Resets the stall timeout if the batch was awaited. Other traffic must not prolong the wait for a lost message. */
  arrived(id: MessageId): void {
    if (id.seq <= (this.#targets.get(epochKey(id))?.last ?? 0)) this.#stalledMs = 0;
  }

  protected override check(now: number): void {
    const { gaps } = this.#sources;
    for (const [key, target] of this.#targets) if (this.isReached(target)) this.#targets.delete(key);
    this.#stalledMs += checkMs;
    if (this.#stalledMs % askMs === 0) {
      const targets = [...this.#targets.values()];
      const mayCome = (one: CatchUpTarget): boolean =>
        gaps.expected(one).length > 0 && gaps.isProgressing(now, one, this.#stalledMs);
      if (this.#stalledMs >= this.#config.holeAfterMs && !targets.some(mayCome)) this.#reportMissing(now);
      else gaps.askAbout(targets);
    }
    super.check(now);
  }

  /** Requests a neighbor's inventory. */
  protected sendStatus({ link }: Neighbor): void {
    this.#io.send(link, { type: "catching-up", distance: this.distance });
  }

  protected advance(next: number): Progress {
    const isWaiting = this.#targets.size > 0;
    return { distance: this.isVouchedFor ? 0 : isWaiting ? this.distance : next, isWaiting };
  }

  protected ended(now: number): void {
    this.#targets.clear();
    this.#sources.gaps.onBacklogKnown(now);
    for (const [neighbor, { distance }] of this.sources) if (distance !== undefined) this.#list(now, neighbor);
    this.#io.emit(now, { type: "caught-up" });
  }

  /** Sends a joining neighbor the complete inventory, once. */
  #list(now: number, neighbor: Neighbor): void {
    if (this.#listed.has(neighbor)) return;
    this.#listed.add(neighbor);
    this.#sources.collectHeld(now, (then) => this.#sources.inventory.sendItems(then, neighbor, [], true, true));
  }

  #missingOf(target: CatchUpTarget): Ranges {
    const { history, gaps } = this.#sources;
    return subtract(subtract([1, target.last], history.seen(target.origin, target.epoch)), gaps.settled(target));
  }

  /** Whether each of these messages was released to subscribers, has expired, or was reported as a gap. */
  isReached(target: CatchUpTarget): boolean {
    return this.#missingOf(target).length === 0 && !this.#sources.sequencer.holdsUpTo(target, target.last);
  }

  #reportMissing(now: number): void {
    for (const target of this.#targets.values()) this.#sources.gaps.report(now, target, this.#missingOf(target));
  }
}
