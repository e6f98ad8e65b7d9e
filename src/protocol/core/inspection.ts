/**
 * Views into a running peer, for dashboards and tests: its trees, and the messages that it remembers. They only read,
 * and cost nothing unless they are used.
 */

import { countOf } from "./collections/ranges.ts";
import type { PeerConfig } from "./config.ts";
import { youngMs } from "./directory/bootstrap.ts";
import type { LinkId } from "./effects.ts";
import type { EpochView } from "./history/history.ts";
import type { MessageId } from "./model/batch.ts";
import type { Contact, PeerId } from "./model/identity.ts";
import type { Entry } from "./model/message.ts";
import type { Accusation } from "./model/record.ts";
import { hasDataDir, maxPauseMsOf } from "./model/reserved-tags.ts";
import { isInUse, type Tree } from "./plumtree/trees.ts";
import { longAgo } from "./timing/timers.ts";
import type { Components } from "./wiring/components.ts";

/** A peer's place in one broadcast tree. A snapshot. */
export interface TreeState {
  /** The peer at the root of the tree. */
  readonly root: PeerId;
  /** Whether a message came on the tree, or was published on it here, in the last minute. */
  readonly isInUse: boolean;
  /** The latency from the root in milliseconds, based on measured round trips. Undefined if unknown. */
  readonly distance: number | undefined;
  /** The next neighbor on the way to the root. Undefined at the root itself, and if unknown. */
  readonly parent: Contact | undefined;
  /** Neighbors that are sent the messages of this tree. */
  readonly eager: readonly Contact[];
  /** Neighbors that get only announcements of this tree's messages. */
  readonly lazy: readonly Contact[];
  /** When a message last came or was published here, in milliseconds since 1970. Undefined if never. */
  readonly activeAt: number | undefined;
}

/** A snapshot of what the history holds for one publisher process. */
export interface EpochState {
  readonly origin: PeerId;
  /** When that process started, in milliseconds since 1970. */
  readonly epoch: number;
  /** All numbers from 1 to this one were seen or given up. */
  readonly contiguous: number;
  /** The highest number that was seen. */
  readonly last: number;
  /** Count of the numbers below the highest that were not seen. */
  readonly missing: number;
  /** Number of messages that are retained. */
  readonly kept: number;
  /** When the last message came, in milliseconds since 1970. */
  readonly heardAt: number;
}

/** The views of one peer; see `PeerCore.inspection`. */
export class Inspection {
  readonly #components: Components;

  constructor(components: Components) {
    this.#components = components;
  }

  /** Whether this peer has ever known another member, or a seed has confirmed that it is the first one. */
  get hasFoundNetwork(): boolean {
    return this.#components.joinStatus.hasFoundNetwork;
  }

  /** Whether this peer has just started, and has heard of a peer that its member list lacks. */
  mayMissMembers(now: number): boolean {
    const { hasFullDirectory, joinStatus, overlay, directory } = this.#components;
    if (!hasFullDirectory || now >= joinStatus.startedAt + youngMs) return false;
    return overlay.passive.some(({ id }) => directory.table.get(id) === undefined);
  }

  /** Whether the member list has a peer with a data directory, even one that has ended. */
  get listsDataDirectory(): boolean {
    return Iterator.from(this.#components.directory.table.records()).some(hasDataDir);
  }

  get config(): PeerConfig {
    return this.#components.config;
  }

  links(): { readonly contact: Contact; readonly link: LinkId }[] {
    return this.#components.overlay.neighbors.map(({ contact, link }) => ({
      contact,
      link: this.#components.links.connectionOf(link)!,
    }));
  }

  /**
   * Whether this peer publishes by direct fan-out to all peers that it knows. Even then, it uses a broadcast tree for
   * very large batches and when its uplink is saturated.
   */
  get sendsStraight(): boolean {
    const { fanout, isDirectoryKnown, timing } = this.#components;
    const { routes } = fanout;
    return routes.isSmall && isDirectoryKnown && !routes.isTreeOnly(timing.clock.now) && !routes.needsTree;
  }

  trees(now: number): TreeState[] {
    return Array.from(this.#components.plumtree.trees.all(), (tree) => treeState(now, tree));
  }

  inventory(): EpochState[] {
    return [...this.#components.history.allEpochs()].map(epochState);
  }

  /** Number of messages that are retained, and their size in bytes. */
  get kept(): { readonly messages: number; readonly bytes: number } {
    const { size, bytes } = this.#components.history;
    return { messages: size, bytes };
  }

  /** All entries of the shared maps, in no order. Deleted keys are included. */
  entries(): Iterable<Entry> {
    return this.#components.maps.all();
  }

  get entriesHeld(): number {
    return this.#components.maps.size;
  }

  /** Number of timeouts that the API has set. An idle peer has none. */
  get alarms(): number {
    return this.#components.alarms.size;
  }

  /** Number of sessions that still send, dial or wait for an acknowledgement. An idle peer has none. */
  get activeSessions(): number {
    const sessions = [...this.#components.sessions.table.all];
    return sessions.filter((one) => one.hasReliableWork || one.isDialing || one.broadcastOut.queue.size > 0).length;
  }

  /** The pause that this peer has declared, within which no other peer takes it for dead. */
  get maxPauseMs(): number {
    return maxPauseMsOf(this.#components.directory.own);
  }

  /** How long this process has stalled after the time `since`, up to its declared pause. */
  pausedMs(since: number): number {
    return Math.min(this.maxPauseMs, this.#components.timing.load.stalledMs(since));
  }

  /** Whether this process was stopped for about `forMs` or longer at a stretch, after the time `since`. */
  wasFrozen(since: number, forMs: number): boolean {
    return this.#components.timing.load.longestStallMs(since) >= forMs;
  }

  /** See `Topics.tasksOf`. */
  tasksOf(id: PeerId): string[] {
    return this.#components.topics.tasksOf(id);
  }

  accusationsOf(id: PeerId): readonly Accusation[] {
    return this.#components.directory.table.accusationsOf(id);
  }

  /**
   * The peer that sent a batch to this one. Undefined if the batch is our own, classic, or not retained.
   * Call it when the batch arrives, because another neighbor may take the sender's slot later.
   */
  bringer(id: MessageId): Contact | undefined {
    const slot = this.#components.history.get(id)?.from;
    if (slot === "origin") return this.#components.directory.table.get(id.origin);
    return this.#components.overlay.neighbors.find((neighbor) => neighbor.slot === slot)?.contact;
  }
}

function treeState(now: number, tree: Readonly<Tree>): TreeState {
  const activeAt = Math.max(tree.activeAt, tree.publishedAt);
  return {
    root: tree.id,
    isInUse: isInUse(now, tree),
    distance: tree.distance === Number.POSITIVE_INFINITY ? undefined : tree.distance,
    parent: tree.parent?.contact,
    eager: tree.edges.filter(({ isEager }) => isEager).map(({ neighbor }) => neighbor.contact),
    lazy: tree.edges.filter(({ isEager }) => !isEager).map(({ neighbor }) => neighbor.contact),
    activeAt: activeAt === longAgo ? undefined : activeAt,
  };
}

function epochState({ origin, epoch, heardAt, seen, kept }: EpochView): EpochState {
  const { last, frontier } = seen;
  const missing = last - countOf(seen.bounds);
  return { origin, epoch, contiguous: frontier, last, missing, kept: countOf(kept.bounds), heardAt };
}
