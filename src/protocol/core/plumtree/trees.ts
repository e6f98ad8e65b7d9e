/**
 * The trees on which messages travel. A neighbor on a tree gets whole messages, the others get announcements.
 *
 * One tree for all senders would be a detour for most of them, and a tree for each sender would cost all peers memory.
 * So a peer publishes on the tree of the nearest root, and grows its own only if all roots are far away. A root sends
 * beacons with the distance 0. A peer that hears of a shorter path to the root makes that neighbor its parent, and
 * tells the others at once. Distances are milliseconds, so the shortest path is mostly heard of first.
 * If a parent is lost or its path gets longer, the best neighbor that is no farther from the root replaces it: such a
 * neighbor cannot be below this peer in the tree. Changes under a tenth are ignored, so updates soon end.
 *
 * When many neighbors change at once, stale distances can form a loop. If it cuts peers off the tree, announcements
 * restore delivery when the first message goes missing. The loop itself can last until neighbors change again, and
 * costs two extra copies of each message.
 */

import type { ComponentContext } from "../component.ts";
import { bySlot, type Neighbor, type PeerId } from "../model/identity.ts";
import type { Beacon } from "../model/message.ts";
import { TokenBucket } from "../timing/rate-limits.ts";
import type { Timer } from "../timing/timers.ts";
import { longAgo } from "../timing/timers.ts";

/** A peer starts its own tree if all roots are farther away than this many times its average link latency. */
const borrowLinksMax = 3;
/** Replaces {@link borrowLinksMax} for a peer that published at least `busyShare` of the recent messages. */
const borrowLinksBusyMax = 1;
const busyShare = 0.2;
/**
 * Rate limit for publishing on a distant root's tree. A peer that exceeds it builds its own tree, which costs every
 * peer about six frames of beacons and grafts, as much as six batches.
 */
const detoursBurst = 6;
const detoursPerSecond = 0.2;
/** A peer waits one to two times this long before building its own tree, in case another root appears nearby. */
const growDelayMs = 1_000;
/** The delay before a network's first tree is started. During a mass start, a peer with a lower ID may still appear. */
const plantDelayMs = 250;
/** A new tree counts as ready for publishing only after this time, when its beacons have reached all peers. */
const warmUpMs = 2_000;
/** Two paths to a root count as equally long if they differ by less than this share. */
const differenceShare = 0.1;
/** Other peers stop publishing on a tree whose root has been silent for this long, because its shape is stale. */
const lifeMs = 1_800_000;
/**
 * Limit for known trees. The least recently used is evicted, and rebuilt when a message arrives on it. At three
 * quarters of the limit, peers stop building trees, because a longer route is cheaper than an evicted tree.
 */
export const treesMax = 1_024;
/** How long messages may still be in flight after a graft or prune. */
const settlingMs = 1_000;
/** A tree is broken if messages have been missing on it for this long, although others arrive. */
const missingLongMs = 1_000;
/** After this time, a missed message no longer counts toward {@link missingLongMs}, and the next miss restarts it. */
const missingForgottenMs = 10_000;

/** The link to one neighbor, as a part of one tree. Times are `longAgo` until the event has happened. */
export interface Edge {
  readonly neighbor: Neighbor;
  /** Whether the neighbor gets whole messages. Otherwise it gets announcements. */
  isEager: boolean;
  /** Whether this peer is the neighbor's parent: the neighbor has asked for the messages of this tree. */
  isChild: boolean;
  /** The last distance from the root that the neighbor reported; Infinity if unknown. */
  distance: number;
  /** When this peer last asked the neighbor for whole messages (a graft). */
  graftedAt: number;
  /** When this peer last asked the neighbor for announcements only (a prune). */
  prunedAt: number;
}

/** One tree, as one peer sees it. Times are `longAgo` until the event has happened. */
export interface Tree {
  /** The root. */
  readonly id: PeerId;
  /** When the root's process started; 0 if unknown. After a restart the tree grows anew. */
  epoch: number;
  /** One for each neighbor, ordered by slot. */
  readonly edges: Edge[];
  /** Milliseconds from the root, at least one for each hop; Infinity if unknown. */
  distance: number;
  /** The next neighbor on the path to the root; undefined for the root itself, or if unknown. */
  parent: Neighbor | undefined;
  /** When messages may first be published on this tree. */
  readyAt: number;
  /** When a message last arrived on this tree. */
  activeAt: number;
  /** When this peer last published on this tree. */
  publishedAt: number;
  /** When messages began to be missing, although others arrived. */
  missedAt: number;
  /** When the last message of the root itself arrived. */
  heardAt: number;
  /** A logical timestamp of the last use, for LRU eviction. */
  usedAt: number;
}

/**
 * Maintains the eager and lazy links, the parent and the distance for every known tree.
 *
 * A link becomes eager through a graft or a new batch, and lazy through a prune. After a parent change, the former
 * parent keeps sending until the new one has had time to start.
 *
 * Invariants:
 * - Each tree has exactly one edge per neighbor, ordered by slot.
 * - A duplicate never prunes the link to a parent or child.
 *
 * Specification: docs/internals/protocol/broadcast.md#roots-and-parents
 */
export class Trees {
  readonly #self: PeerId;
  readonly #io: ComponentContext<never>;
  readonly #growTimer: Timer;
  readonly #pruneTimer: Timer;
  readonly #trees = new Map<PeerId, Tree>();
  /** Former parents, which are pruned only once the new parent must have started sending. */
  #formerParents: { readonly tree: Tree; readonly edge: Edge; readonly at: number }[] = [];
  readonly #detours = new TokenBucket(detoursPerSecond, detoursBurst);
  /** While the network's first tree is scheduled: tests whether this peer should still become its root. */
  #isStillChosen: (() => boolean) | undefined;
  #uses = 0;
  /** The share of this peer's own messages among the latest 64 or so: 0 to 1. */
  #share = 0;
  #epoch = 0;

  constructor(self: PeerId, io: ComponentContext<never>) {
    this.#self = self;
    this.#io = io;
    this.#growTimer = io.timers.add("grow-tree", (now) => this.grow(now));
    this.#pruneTimer = io.timers.add("prune-former-parents", (now) => this.pruneFormerParents(now));
  }

  /** All known trees, in no particular order. */
  all(): Iterable<Readonly<Tree>> {
    return this.#trees.values();
  }

  /** The tree on which a message arrived. The first message on an unknown tree goes to all neighbors. */
  use(now: number, id: PeerId): Tree {
    const tree = this.#trees.get(id) ?? this.#add(id, 0, true, now);
    tree.usedAt = ++this.#uses;
    return tree;
  }

  /**
   * Chooses the tree on which this peer publishes a message.
   *
   * @param epoch - when this process started
   * @param mayGrow - whether using a distant root counts toward building this peer's own tree
   */
  choose(now: number, epoch: number, mayGrow = true): Tree {
    this.#epoch = epoch;
    this.#share += (1 - this.#share) / 64;
    let tree = this.#trees.get(this.#self);
    if (tree === undefined || tree.readyAt > now) {
      // Even a tree that is not ready is better than a new one, because only the peers that do not know it yet will
      // flood the batch.
      tree = this.#nearest(now, true) ?? tree ?? this.#nearest(now, false) ?? this.#root(now, true, now);
      const isGrowing = this.#growTimer.isOn;
      // Only a peer that keeps publishing on a distant tree exhausts this rate limit.
      const isWorthIt = mayGrow && tree.distance > this.#borrowMsMax && !this.#detours.take(now, 1);
      // A busy peer starts no tree, because every peer would have to process its beacons.
      if (!isGrowing && (tree.id === this.#self || isWorthIt) && this.#io.admission.permits("optional")) {
        this.#growTimer.set(now + growDelayMs + this.#io.random.below(growDelayMs));
      }
    }
    tree.usedAt = ++this.#uses;
    tree.publishedAt = now;
    return tree;
  }

  /** Sends the beacons that build this peer's own tree. No new tree is created if another root has appeared nearby. */
  grow(now: number): void {
    const isChosen = this.#isStillChosen;
    this.#isStillChosen = undefined;
    if (isChosen !== undefined && (this.#trees.size > 0 || !isChosen())) return;
    let own = this.#trees.get(this.#self);
    if (own === undefined) {
      const nearest = this.#nearest(now, false);
      const isCrowded = this.#trees.size >= 0.75 * treesMax;
      if (isCrowded || (nearest !== undefined && nearest.distance <= this.#borrowMsMax)) return;
      own = this.#root(now, false, now + warmUpMs);
    }
    this.#broadcastBeacons([own]);
  }

  /**
   * Schedules the network's first tree, so that the first batch need not be flooded. `isChosen` is checked again then.
   */
  plant(now: number, epoch: number, isChosen: () => boolean): void {
    if (this.#trees.size > 0 || this.#growTimer.isOn || !isChosen()) return;
    this.#epoch = epoch;
    this.#isStillChosen = isChosen;
    this.#growTimer.set(now + plantDelayMs);
  }

  /** Records another peer's message, which lowers this peer's share of the recent traffic. */
  othersPublished(): void {
    this.#share -= this.#share / 64;
  }

  /** A new message arrived from a neighbor. So the neighbor belongs to the tree, unless it was pruned a moment ago. */
  onGossip(now: number, tree: Tree, neighbor: Neighbor): void {
    tree.activeAt = now;
    const edge = edgeTo(tree, neighbor);
    if (!this.#isPruned(now, edge)) edge.isEager = true;
  }

  /** Handles a message published by the root. Its first copy took the fastest path, so the sender can be our parent. */
  onGossipFromRoot(now: number, tree: Tree, neighbor: Neighbor, epoch: number): void {
    tree.heardAt = now;
    tree.epoch = Math.max(tree.epoch, epoch);
    if (tree.parent === undefined) this.graft(now, tree, neighbor);
  }

  /**
   * A duplicate shows that the tree has a redundant link. Always pruning the later copy's link could split the tree,
   * because two peers might cut different links of one loop. So links to a parent or child, which rarely form a loop,
   * are kept.
   *
   * @param from - the neighbor that sent the first copy; undefined for this peer's own message
   */
  onDuplicate(now: number, tree: Tree, neighbor: Neighbor, from: Neighbor | undefined): void {
    const spare = neighbor === tree.parent ? from : neighbor;
    if (spare === undefined || spare === tree.parent) return;
    const edge = edgeTo(tree, spare);
    if (!edge.isChild && !this.#isPruned(now, edge)) this.#prune(now, tree, edge);
  }

  /** A neighbor reports its distance from some roots. */
  onBeacons(now: number, neighbor: Neighbor, beacons: readonly Beacon[]): void {
    const changed: Tree[] = [];
    for (const { root, epoch, distance } of beacons) {
      if (root === this.#self) continue;
      const tree = this.#trees.get(root) ?? this.#add(root, epoch, false, now + warmUpMs);
      if (epoch < tree.epoch) continue;
      if (epoch > tree.epoch) {
        // The root has restarted, so the distances are reset. Messages keep their old paths until a new parent is
        // chosen.
        tree.epoch = epoch;
        tree.distance = Number.POSITIVE_INFINITY;
        for (const edge of tree.edges) edge.distance = Number.POSITIVE_INFINITY;
      }
      const edge = edgeTo(tree, neighbor);
      edge.distance = distance;
      const pathMs = distance + latencyMs(neighbor);
      if (pathMs < tree.distance * (1 - differenceShare)) {
        tree.distance = pathMs;
        if (tree.parent !== neighbor) this.#switchParent(now, tree, neighbor);
        changed.push(tree);
      } else if (tree.parent === neighbor || (acceptsAnyPath(tree) && !edge.isChild)) {
        if (this.#findParent(now, tree)) changed.push(tree);
      }
    }
    this.#broadcastBeacons(changed);
  }

  /** Makes a neighbor the parent, and asks it for whole messages on this tree. */
  graft(now: number, tree: Tree, neighbor: Neighbor): void {
    tree.parent = neighbor;
    this.#sendGraft(now, tree, edgeTo(tree, neighbor));
  }

  /**
   * Whether a tree needs a repair because an announced message has not arrived. One message that was lost while the
   * tree changed does not count, if others have arrived since.
   *
   * @param announcedAt - when the message was announced
   */
  isBroken(now: number, tree: Tree, announcedAt: number): boolean {
    if (tree.activeAt <= announcedAt) return true;
    if (now - tree.missedAt > missingForgottenMs) tree.missedAt = now;
    if (now - tree.missedAt < this.#io.load.scale(missingLongMs)) return false;
    tree.missedAt = longAgo;
    return true;
  }

  /**
   * A neighbor has made this peer its parent on some trees. If that neighbor was this peer's own parent, it has lost
   * its path to the root, and this peer needs another parent.
   */
  onGraft(now: number, trees: readonly Tree[], neighbor: Neighbor): void {
    const lost: Tree[] = [];
    for (const tree of trees) {
      const edge = edgeTo(tree, neighbor);
      edge.isEager = true;
      edge.isChild = true;
      edge.distance = Number.POSITIVE_INFINITY;
      edge.prunedAt = longAgo;
      if (tree.parent !== neighbor) continue;
      tree.parent = undefined;
      lost.push(tree);
    }
    this.#broadcastBeacons(lost.filter((tree) => this.#findParent(now, tree, neighbor)));
  }

  /** A neighbor wants announcements only. If its prune crosses this peer's graft, the graft wins on both sides. */
  onPrune(now: number, neighbor: Neighbor, id: PeerId): void {
    const tree = this.#trees.get(id);
    if (tree === undefined) return;
    const edge = edgeTo(tree, neighbor);
    if (now - edge.graftedAt < settlingMs) return;
    // A parent never prunes a known child, so it sent this before it saw our graft, which load can delay. Graft again.
    if (tree.parent === neighbor) this.#sendGraft(now, tree, edge);
    else edge.isEager = edge.isChild = false;
  }

  /** Prunes the former parents that are due. */
  pruneFormerParents(now: number): void {
    const due = this.#formerParents.filter(({ at }) => at <= now);
    this.#formerParents = this.#formerParents.filter(({ at }) => at > now);
    this.#pruneTimer.set(Math.min(...this.#formerParents.map(({ at }) => at)));
    for (const { tree, edge } of due) {
      const isSpare = !edge.isChild && edge.neighbor !== tree.parent && !this.#isPruned(now, edge);
      if (isSpare && tree.edges.includes(edge)) this.#prune(now, tree, edge);
    }
  }

  /**
   * Handles a graft for all trees, which a peer sends to its only neighbor. The sender may not know any tree yet, so it
   * gets the beacons too.
   */
  onGraftAll(now: number, neighbor: Neighbor): void {
    const trees = [...this.#trees.values()];
    this.onGraft(now, trees, neighbor);
    this.#sendBeacons(
      neighbor,
      trees.filter((tree) => !this.#isOld(now, tree)),
    );
  }

  /**
   * A new neighbor starts as a lazy link. It may offer shorter paths, so it gets the beacons of the active trees. If it
   * is our only neighbor, it starts as eager instead, because no other peer can send us messages.
   */
  neighborUp(neighbor: Neighbor): void {
    const isFirst = this.#io.neighbors.length === 1;
    for (const tree of this.#trees.values()) {
      tree.edges.push(newEdge(neighbor, isFirst));
      tree.edges.sort(bySlot);
      if (!isFirst || tree.id === this.#self) continue;
      tree.distance = Number.POSITIVE_INFINITY;
      tree.parent = neighbor;
    }
    if (isFirst) this.#io.send(neighbor.link, { type: "graft", tree: undefined });
    const now = neighbor.since;
    const used = [...this.#trees.values()].filter((tree) => isInUse(now, tree) || now - tree.readyAt < inUseMs);
    this.#sendBeacons(neighbor, used);
  }

  /** If the lost neighbor was a parent, the next best neighbor replaces it. */
  neighborDown(now: number, neighbor: Neighbor): void {
    const cutOff: Tree[] = [];
    for (const tree of this.#trees.values()) {
      tree.edges.splice(tree.edges.indexOf(edgeTo(tree, neighbor)), 1);
      const isCutOff = tree.parent === neighbor || !tree.edges.some(({ isEager }) => isEager);
      if (tree.parent === neighbor) tree.parent = undefined;
      if (isCutOff && tree.id !== this.#self) cutOff.push(tree);
    }
    this.#broadcastBeacons(cutOff.filter((tree) => this.#findParent(now, tree)));
  }

  /** Whether the link to a neighbor is a part of a tree. */
  isEager(id: PeerId, neighbor: Neighbor): boolean {
    const tree = this.#trees.get(id);
    return tree !== undefined && edgeTo(tree, neighbor).isEager;
  }

  /** How many trees in use need the link to a neighbor. */
  usesOf(now: number, neighbor: Neighbor): number {
    let uses = 0;
    for (const tree of this.#trees.values()) {
      if (isInUse(now, tree) && (tree.parent === neighbor || edgeTo(tree, neighbor).isEager)) uses++;
    }
    return uses;
  }

  /** How far away a root may be, in milliseconds, before this peer considers building its own tree. */
  get #borrowMsMax(): number {
    const { neighbors } = this.#io;
    const averageMs = neighbors.reduce((sumMs, neighbor) => sumMs + latencyMs(neighbor), 0) / neighbors.length;
    return averageMs * (this.#share >= busyShare ? borrowLinksBusyMax : borrowLinksMax);
  }

  /** Whether the neighbor was pruned so recently that copies may still be in flight. */
  #isPruned(now: number, { prunedAt }: Edge): boolean {
    return now - prunedAt < this.#io.load.scale(settlingMs);
  }

  /** Changes the parent. The old one sends for a moment longer, so that no message is lost between the two. */
  #switchParent(now: number, tree: Tree, neighbor: Neighbor): void {
    const old = tree.parent;
    this.graft(now, tree, neighbor);
    if (old === undefined) return;
    // Both parents send every message until the prune, so limit the overlap to two round trips.
    const at = now + Math.ceil(2 * neighbor.rttMs);
    const edge = edgeTo(tree, old);
    edge.isEager = false;
    this.#formerParents.push({ tree, edge, at });
    this.#pruneTimer.setBy(at);
  }

  #sendGraft(now: number, tree: Tree, edge: Edge): void {
    edge.isEager = true;
    edge.isChild = false;
    edge.prunedAt = longAgo;
    edge.graftedAt = now;
    this.#io.send(edge.neighbor.link, { type: "graft", tree: tree.id });
  }

  #prune(now: number, tree: Tree, edge: Edge): void {
    edge.prunedAt = now;
    edge.isEager = false;
    this.#io.send(edge.neighbor.link, { type: "prune", tree: tree.id });
  }

  #broadcastBeacons(trees: readonly Tree[]): void {
    for (const neighbor of this.#io.neighbors) this.#sendBeacons(neighbor, trees);
  }

  /** Tells a neighbor this peer's distance from some roots. A neighbor that is nearer to a root does not need it. */
  #sendBeacons(neighbor: Neighbor, trees: readonly Tree[]): void {
    const beacons: Beacon[] = [];
    for (const tree of trees) {
      const { id: root, epoch, distance } = tree;
      if (distance !== Number.POSITIVE_INFINITY && edgeTo(tree, neighbor).distance >= distance) {
        beacons.push({ root, epoch, distance });
      }
    }
    if (beacons.length > 0) this.#io.send(neighbor.link, { type: "beacons", beacons });
  }

  /**
   * Makes the neighbor with the shortest path to the root the parent. Neighbors that are no farther from the root than
   * this peer come first, then all others with a known path. If there is none, all neighbors may be below this peer in
   * the tree. This peer then sends a graft to every neighbor that is not its child. If it has only children, they get
   * the graft, and look for another path themselves. Duplicates of the next message then show which links can be
   * pruned.
   *
   * @param asker - a neighbor that is looking for a path as well
   * @returns whether the path has become longer, or was unknown before
   */
  #findParent(now: number, tree: Tree, asker?: Neighbor): boolean {
    const nonChildren = tree.edges.filter(({ isChild }) => !isChild);
    const nearer = nonChildren.filter((edge) => edge.distance <= tree.distance || edge.neighbor === tree.parent);
    const parent = shortest(nearer) ?? shortest(nonChildren);
    if (parent === undefined) {
      const others = nonChildren.length > 0 ? nonChildren : tree.edges.filter(({ neighbor }) => neighbor !== asker);
      for (const edge of others) this.#sendGraft(now, tree, edge);
      return false;
    }
    if (parent.neighbor !== tree.parent) this.#switchParent(now, tree, parent.neighbor);
    const pathMs = parent.distance + latencyMs(parent.neighbor);
    if (tree.distance !== Number.POSITIVE_INFINITY && pathMs <= tree.distance * (1 + differenceShare)) return false;
    tree.distance = pathMs;
    return true;
  }

  #nearest(now: number, isReady: boolean): Tree | undefined {
    let nearest: Tree | undefined;
    for (const tree of this.#trees.values()) {
      if (nearest !== undefined && tree.distance >= nearest.distance) continue;
      if ((isReady && tree.readyAt > now) || this.#isOld(now, tree)) continue;
      nearest = tree;
    }
    return nearest;
  }

  #isOld(now: number, tree: Tree): boolean {
    return now - tree.heardAt >= lifeMs;
  }

  #root(now: number, isEager: boolean, readyAt: number): Tree {
    const own = this.#add(this.#self, this.#epoch, isEager, readyAt);
    own.heardAt = now;
    own.distance = 0;
    return own;
  }

  /** Adds a newly discovered tree. Its expiry ({@link lifeMs}) counts from `readyAt`. */
  #add(id: PeerId, epoch: number, isEager: boolean, readyAt: number): Tree {
    if (this.#trees.size >= treesMax) {
      const oldest = [...this.#trees.values()].reduce((one, other) => (other.usedAt < one.usedAt ? other : one));
      this.#trees.delete(oldest.id);
    }
    const tree: Tree = {
      id,
      epoch,
      edges: this.#io.neighbors.map((neighbor) => newEdge(neighbor, isEager)),
      distance: Number.POSITIVE_INFINITY,
      parent: undefined,
      readyAt,
      activeAt: longAgo,
      publishedAt: longAgo,
      missedAt: longAgo,
      heardAt: readyAt,
      usedAt: ++this.#uses,
    };
    this.#trees.set(id, tree);
    return tree;
  }
}

/**
 * Whether a lost parent may be replaced by a neighbor with a longer path. While this peer has no parent, its outdated
 * short distance still makes neighbors choose it as theirs. But accepting a longer path can form a loop that is never
 * pruned, so it is allowed only on trees that have carried no message here. Other trees are repaired through
 * announcements.
 */
function acceptsAnyPath({ parent, activeAt, publishedAt }: Tree): boolean {
  return parent === undefined && activeAt === longAgo && publishedAt === longAgo;
}

/** The edge with the shortest path to the root, if any path is known. */
function shortest(edges: readonly Edge[]): Edge | undefined {
  const pathsMs = edges.map(({ distance, neighbor }) => distance + latencyMs(neighbor));
  const leastMs = Math.min(...pathsMs);
  return Number.isFinite(leastMs) ? edges[pathsMs.indexOf(leastMs)] : undefined;
}

/** The delay to a neighbor in whole milliseconds, at least one, so that each hop counts. */
function latencyMs({ rttMs }: Neighbor): number {
  return Math.max(1, Math.round(rttMs / 2));
}

function newEdge(neighbor: Neighbor, isEager: boolean): Edge {
  const distance = Number.POSITIVE_INFINITY;
  return { neighbor, isEager, isChild: false, distance, graftedAt: longAgo, prunedAt: longAgo };
}

function edgeTo({ edges }: Tree, neighbor: Neighbor): Edge {
  for (const edge of edges) if (edge.neighbor === neighbor) return edge;
  throw new Error("not a neighbor");
}

/** A tree is in use for this long after its last message. */
const inUseMs = 60_000;

/** Whether a message arrived on the tree, or was published on it, a short time ago. */
export function isInUse(now: number, { activeAt, publishedAt }: Readonly<Tree>): boolean {
  return now - Math.max(activeAt, publishedAt) < inUseMs;
}
