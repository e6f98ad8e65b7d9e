/**
 * Each process logs the topics that it subscribes to, answers and works on, and gossip replicates all logs to all
 * peers. Requests, jobs, `retain: false` and `findPeers` use them, and so never dial an uninvolved peer.
 *
 * New pages flood the overlay, and anti-entropy repairs losses. `polls.ts` confirms that a change has propagated.
 */

import type { ReplicatedSet } from "../anti-entropy/anti-entropy.ts";
import type { DigestSource } from "../anti-entropy/digest-index.ts";
import type { ComponentContext, ComponentSelf } from "../component.ts";
import type { DirectoryConfig } from "../config.ts";
import type { Directory } from "../directory/directory.ts";
import { capabilitiesOf } from "../model/capabilities.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import { smallNetworkMax } from "../model/members.ts";
import type { PollKind, TopicEntry, TopicHead, TopicNews, TopicPage } from "../model/message.ts";
import { isObserver } from "../model/reserved-tags.ts";
import { Throttle } from "../timing/rate-limits.ts";
import { never, type Timer } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";
import { OwnTopics } from "./own-topics.ts";
import { type PollEnd, type PollSources, Polls } from "./polls.ts";
import { entryBytes, TopicFeed } from "./topic-feed.ts";
import { TopicFetch } from "./topic-fetch.ts";
import { scannedMax, type TopicSet } from "./topic-set.ts";
import { memoryOf, TopicTable } from "./topic-table.ts";

/** Events of the topic table. */
export type TopicsEvent = { readonly type: "topics-changed"; readonly id: PeerId };

/** What the topic table needs from the other components. */
export interface TopicsSources
  extends Pick<PollSources, "flushTo" | "links" | "fetchMessages" | "offerMessages" | "isVerdictDelayed"> {
  readonly directory: Pick<Directory, "table" | "gossip">;
  isDirectoryKnown(): boolean;
}

const pageMaxBytes = 32_768;
/** How many changes are written without delay after a quiet period. Applications often subscribe in a few steps. */
const changesBurst = 10;
/** Every peer verifies every page's signature, so after a burst, the pause between pages is this long per peer. */
const pausePerPeerMs = 4;
/** The first page is delayed this long after the join, so that it includes the application's initial subscriptions. */
const firstPageMs = 20;
/** The minimum time allowed for gossip to reach all peers. It covers batching delays and garbage collection pauses. */
const spreadMinMs = 250;

/**
 * The entry point of the topic table: writes this process's log, verifies incoming pages, and answers lookups.
 *
 * The table becomes *fresh* once, at its first use.
 *
 * Invariants:
 * - Only this process appends to its own log.
 * - Pending peer records are sent before new pages, and polls wait until the member list is known.
 *
 * Specification: docs/internals/protocol/topics.md
 */
export class Topics implements ReplicatedSet {
  /** Whether {@link refreshOnce} has ended. */
  readonly isFresh: boolean = false;
  /** This process's topics. After changing them, call {@link announce}. */
  readonly own = new OwnTopics();
  readonly #writable: Writable<Topics> = this;
  #onChange: (isOfPeers: boolean) => void = () => {};
  #onDrain: () => void = () => {};
  #onOwnRecord: () => void = () => {};
  #firstUsers: ((now: number) => void)[] | undefined;
  readonly #self: ComponentSelf;
  readonly #config: DirectoryConfig;
  readonly #sources: TopicsSources;
  readonly #members: Directory["table"];
  readonly #io: ComponentContext<TopicsEvent>;
  readonly #table: TopicTable;
  readonly #feed: TopicFeed;
  readonly #fetch: TopicFetch;
  readonly #polls: Polls;
  readonly #throttle = new Throttle(changesBurst);
  readonly #writeTimer: Timer;
  /** Polls that wait for the member list. */
  readonly #early: [PollKind, PollEnd][] = [];
  /** The size at which this process's log is compacted into a new snapshot. */
  #ownMaxBytes = 0;
  #snapshotSize = 0;
  #endsSincePrune = 0;
  #isHeld = false;
  #isWriteDue = false;

  constructor(self: ComponentSelf, config: DirectoryConfig, sources: TopicsSources, io: ComponentContext<TopicsEvent>) {
    this.#self = self;
    this.#config = config;
    this.#sources = sources;
    this.#members = sources.directory.table;
    this.#io = io;
    this.#table = new TopicTable(this.#members);
    this.#feed = new TopicFeed(this.#table, io);
    this.#fetch = new TopicFetch(this.#table, this.#feed, (now, id) => this.#logChanged(now, id), io);
    this.#writeTimer = io.timers.add("write-topics", (now) => {
      this.#isWriteDue = this.#isHeld;
      if (!this.#isHeld) this.#write(now);
    });
    io.timers.add("send-topics", (now) => {
      // A receiver rejects a page until it has the author's record, so send pending records first.
      sources.directory.gossip.flush(now);
      this.#feed.flush(now, sources.directory.gossip.holdMs);
    });
    this.#polls = new Polls(
      {
        ...sources,
        members: this.#members,
        table: this.#table,
        feed: this.#feed,
        ownHead: () => ({ id: self.contact.id, epoch: self.epoch, version: this.#ownLast?.version ?? 0 }),
        isTarget: (id) => id !== self.contact.id && this.#members.isPresent(id) && !this.needsDirectQuery(id),
        isSubscriber: ({ id, epoch }) => this.of(id, epoch)?.subscribedBits !== 0,
        writeChanges: (now) => {
          if (!this.#isHeld || this.own.hasChanged) this.#write(now);
        },
        spreadMs: () => this.spreadMs,
        pauseMs: () => this.#pauseMs,
      },
      io,
    );
  }

  // Reading

  /**
   * Sets the one listener for changes of the table or (`isOfPeers`) the member list. It runs within the core's input.
   */
  onChange(listener: (isOfPeers: boolean) => void): void {
    this.#onChange = listener;
  }

  /** Sets the one listener for drains of other peers, except observers. It runs within the core's input. */
  onDrain(listener: () => void): void {
    this.#onDrain = listener;
  }

  /** Sets the one listener for changes of this peer's own record, which have no event. It runs within the core's input. */
  onOwnRecord(listener: () => void): void {
    this.#onOwnRecord = listener;
  }

  /** Whether a process that is alive or suspect has begun to drain or close. */
  isDraining(id: PeerId, epoch: number): boolean {
    if (id === this.#self.contact.id) return this.own.isWithdrawn;
    return this.#table.topicsOf({ id, epoch })?.isDraining === true && this.#members.isPresent(id);
  }

  /**
   * The names of the elected tasks that a live process runs, sorted. Only candidates advertise a name. If the process
   * is no longer one, and no other has the name, it is given as `#` and the start of the hash.
   */
  tasksOf(id: PeerId): string[] {
    const marksOf = (one: PeerId) => (this.#members.isPresent(one) ? this.#table.get(one)?.topics?.tasks : undefined);
    const marks = marksOf(id);
    if (marks === undefined) return [];
    const nameElsewhere = (hash: string): string => {
      for (const other of this.#members.ids()) {
        const name = marksOf(other)?.names.get(hash);
        if (name !== undefined) return name;
      }
      return `#${hash.slice(0, 8)}`;
    };
    return Array.from(marks.running, (hash) => marks.names.get(hash) ?? nameElsewhere(hash)).sort();
  }

  /** The topics of a process, or undefined until the initial sync of its log is complete. */
  of(id: PeerId, epoch: number): TopicSet | undefined {
    return this.#fetch.isCopying(id) ? undefined : this.#table.topicsOf({ id, epoch });
  }

  /** Whether the table is authoritative, with no log known to be behind. */
  get isCurrent(): boolean {
    return this.isFresh && this.isReplicated && this.#fetch.isIdle;
  }

  /** Whether a change of a process is known to be on its way. */
  isBehind(id: PeerId): boolean {
    return this.#fetch.isFetching(id) || this.#table.get(id)?.pages.at(-1)?.isLast === false;
  }

  /** False with `directory: "neighbors"`: a log is accepted only with its owner's record, so the table stays empty. */
  get isReplicated(): boolean {
    return this.#config.directory === "full";
  }

  /**
   * Whether a peer must be asked directly for its subscriptions. This applies to observers without a log, and to all
   * peers unless the table {@link isReplicated}.
   */
  needsDirectQuery(id: PeerId): boolean {
    if (!this.isReplicated) return true;
    return this.#table.get(id) === undefined && isObserver(this.#members.get(id) ?? { tags: {} });
  }

  /** False while this peer joins, and while it learns its member list again after a long absence. */
  get knowsPeers(): boolean {
    return this.#sources.isDirectoryKnown() && !this.#members.isRelearning;
  }

  /**
   * Polls all peers and calls back. It first waits for {@link knowsPeers}, or it would find no peers and end at once.
   */
  poll(now: number, kind: PollKind, end: PollEnd): void {
    if (this.knowsPeers) this.#polls.begin(now, kind, end);
    else this.#early.push([kind, end]);
  }

  /**
   * Calls back once the table includes other peers' latest changes, polling only on first use. Programs that start a
   * responder and its caller together rely on this. Large or busy networks skip the poll.
   */
  refreshOnce(now: number, end: (now: number) => void): void {
    if (this.#firstUsers === undefined && !this.isFresh) {
      this.#firstUsers = [];
      if (this.#members.present > smallNetworkMax || !this.#polls.isCalm(now)) this.#writable.isFresh = true;
      else {
        this.poll(now, "read", (then) => {
          this.#writable.isFresh = true;
          for (const one of this.#firstUsers!.splice(0)) one(then);
        });
      }
    }
    if (this.isFresh) end(now);
    else this.#firstUsers!.push(end);
  }

  // Writing

  /** Schedules a page with this process's pending changes. */
  announce(now: number): void {
    if (!this.isReplicated) this.own.takeChanges();
    else if (this.own.hasChanged && this.#ownLast !== undefined) this.#writeTimer.setBy(this.#throttle.nextAt(now));
  }

  /**
   * Delays the first page until {@link release}. On a busy machine, `firstPageMs` can pass before the application has
   * subscribed. Publishers would then trust the empty page, and not send this peer their unretained messages.
   */
  hold(): void {
    this.#isHeld = true;
  }

  /** Ends {@link hold}, now that the application has had a chance to subscribe. */
  release(now: number): void {
    this.#isHeld = false;
    if (this.#isWriteDue) this.#writeTimer.setBy(now);
  }

  // Inputs

  joined(now: number): void {
    if (this.isReplicated) this.#writeTimer.setBy(now + firstPageMs);
    this.#peersChanged(now);
  }

  /** If `isJoining`, requests all logs. They arrive after the peer records and before the first probe's ack. */
  neighborUp(neighbor: Neighbor, isJoining: boolean): void {
    this.#feed.neighborUp(neighbor);
    if (!isJoining || this.digestsFor(neighbor) === undefined) return;
    this.#io.send(neighbor.link, { type: "summary", set: "topics", lower: 0, upper: 0, count: 0 });
  }

  neighborDown(now: number, neighbor: Neighbor): void {
    this.#feed.neighborDown(neighbor);
    this.#fetch.neighborDown(now, neighbor);
    this.#polls.review(now);
  }

  /** The link to a neighbor is no longer congested. */
  onCapacity(now: number): void {
    this.#feed.sendSoon(now);
  }

  /** The member list has changed for one peer. */
  memberChanged(now: number, id: PeerId): void {
    this.#table.memberChanged(id);
    // The member list evicts dead peers without an event, so scan for their logs. One scan per n deaths among n peers
    // keeps the amortized cost constant.
    if (!this.#members.isPresent(id) && ++this.#endsSincePrune >= this.#members.present) this.#prune();
    this.#fetch.onProgress(now, id);
    this.#polls.changed(now, id);
    this.#peersChanged(now);
    if (id === this.#self.contact.id && this.knowsPeers) this.#onOwnRecord();
  }

  /** The member list was emptied. */
  onDirectoryInvalidated(now: number): void {
    this.#prune();
    this.#peersChanged(now);
  }

  /** @returns false if the news contains a forged page */
  receive(now: number, neighbor: Neighbor, { pages, heads, wants, polls, acks }: TopicNews): boolean {
    if (this.digestsFor(neighbor) === undefined) return true;
    for (const page of pages) {
      const isNext = page.id !== this.#self.contact.id && this.#table.isNext(page);
      const verdict = isNext ? this.#self.signatures.verify(page) : undefined;
      if (verdict === "forged") return false;
      if (verdict === "believed") this.#append(now, page, neighbor);
      else if (!isNext) this.#heard(now, neighbor, page);
    }
    for (const head of heads) this.#heard(now, neighbor, head);
    for (const head of wants) this.#feed.onWant(now, neighbor, head);
    for (const poll of polls) this.#polls.receive(now, neighbor, poll);
    for (const ack of acks) this.#polls.acked(now, ack);
    return true;
  }

  // Anti-entropy

  /** See {@link ReplicatedSet}. */
  digestsFor(neighbor: Neighbor): DigestSource | undefined {
    return this.isReplicated && capabilitiesOf(neighbor).topicTable ? this.#table.versions : undefined;
  }

  /** See {@link ReplicatedSet}. */
  isOver(id: PeerId): boolean {
    return this.#members.get(id) !== undefined && !this.#members.isPresent(id);
  }

  /** See {@link ReplicatedSet}. */
  sendItems(now: number, neighbor: Neighbor, ids: Iterable<PeerId>): number {
    return this.#feed.sendLogs(now, neighbor, ids);
  }

  get #ownLast(): TopicPage | undefined {
    return this.#table.get(this.#self.contact.id)?.pages.at(-1);
  }

  get #pauseMs(): number {
    return Math.max(this.#config.newsHoldMs, pausePerPeerMs * this.#members.present);
  }

  /**
   * The time for gossip to reach all peers. Each hop takes half a round trip, and a flood among peers with five
   * neighbors has some log₂(n) / 2 + 1 hops.
   */
  get spreadMs(): number {
    const hops = Math.ceil(Math.log2(this.#members.present) / 2) + 1;
    return this.#io.delays.timeoutMs(undefined, this.#io.timers.ranAt, spreadMinMs, hops);
  }

  #heard(now: number, neighbor: Neighbor, head: TopicHead): void {
    this.#feed.onHead(neighbor, head);
    if (head.id !== this.#self.contact.id) this.#fetch.onHead(now, neighbor, head);
  }

  #prune(): void {
    this.#endsSincePrune = 0;
    this.#table.prune();
  }

  /** Turns the changes of this process into pages. */
  #write(now: number): void {
    const { contact, epoch } = this.#self;
    this.#writeTimer.set(never);
    if (!this.isReplicated || (!this.own.hasChanged && this.#ownLast !== undefined)) return;
    this.#throttle.passed(now, this.#pauseMs);
    const changes = this.own.takeChanges();
    const { size } = this.own;
    const bytes = (this.#table.get(contact.id)?.bytes ?? 0) + memoryOf(changes ?? []);
    // Write a snapshot only after a comparable volume of changes, so that the amortized cost of a change is constant.
    const isOutweighed = bytes > this.#ownMaxBytes || 2 * size < this.#snapshotSize;
    const isSnapshot = changes === undefined || size <= scannedMax || isOutweighed;
    const advertised = isSnapshot ? this.own.entries() : changes;
    if (isSnapshot) [this.#ownMaxBytes, this.#snapshotSize] = [2 * memoryOf(advertised), size];
    const chunks = chunksOf(advertised);
    const before = this.#ownLast?.version ?? 0;
    for (const [index, entries] of chunks.entries()) {
      const place = { version: before + index + 1, isSnapshot: isSnapshot && index === 0 };
      const page = {
        id: contact.id,
        epoch,
        ...place,
        isLast: index === chunks.length - 1,
        hasTablelessNeighbor: false,
        entries,
      };
      this.#append(now, this.#self.signatures.sign<TopicPage>(page));
    }
  }

  #append(now: number, page: TopicPage, from?: Neighbor): void {
    const wasDraining = this.isDraining(page.id, page.epoch);
    const isWhole = this.#table.append(page);
    if (!wasDraining && this.isDraining(page.id, page.epoch) && !isObserver(this.#members.get(page.id)!))
      this.#onDrain();
    this.#feed.spreadPage(now, page, from);
    this.#fetch.onProgress(now, page.id);
    if (isWhole) this.#logChanged(now, page.id);
  }

  #logChanged(now: number, id: PeerId): void {
    this.#polls.changed(now, id);
    this.#io.emit(now, { type: "topics-changed", id });
    this.#onChange(false);
  }

  #peersChanged(now: number): void {
    if (this.knowsPeers) for (const [kind, end] of this.#early.splice(0)) this.#polls.begin(now, kind, end);
    this.#onChange(true);
  }
}

/** Splits entries into pages. There is at least one. */
function chunksOf(entries: readonly TopicEntry[]): TopicEntry[][] {
  const chunks: TopicEntry[][] = [[]];
  let bytes = 0;
  for (const entry of entries) {
    bytes += entryBytes(entry.topic);
    if (bytes > pageMaxBytes) {
      chunks.push([]);
      bytes = entryBytes(entry.topic);
    }
    chunks.at(-1)!.push(entry);
  }
  return chunks;
}
