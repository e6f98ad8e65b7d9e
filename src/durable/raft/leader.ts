/**
 * One term of leadership: replication and commitment (§3.5, §3.6), transfer (§3.10), changes of members (§4),
 * check-quorum (§6.2), ReadIndex and leases (§6.4).
 *
 * Inputs only note what is due. `flush` makes the messages, so that all inputs between two flushes share them.
 */
import { Queue } from "../../protocol/core/collections/queue.ts";
import type { RaftOptions } from "./host.ts";
import type { Log } from "./log.ts";
import type { AppendEntriesRejection, AppendEntriesReply, InstallSnapshotReply } from "./messages.ts";
import type { Outbox } from "./outbox.ts";
import { Progress } from "./progress.ts";
import type { Entry, Members, ReplicaId } from "./types.ts";

/** The share of a lease that the leader uses, because clocks run at different speeds. */
const leaseShare = 0.9;

/** The parts of a replica that outlast its terms. */
export interface Replica {
  readonly options: RaftOptions;
  readonly log: Log;
  readonly outbox: Outbox;
  /** The members that the failure detector takes for dead. */
  readonly down: Set<ReplicaId>;
  /** The members for which the host has been asked for a snapshot, and has not reported its end. */
  readonly snapshotsInTransit: Set<ReplicaId>;
}

/** A replica has one from the election that it wins until it steps down. */
export class Leader {
  readonly #replica: Replica;
  readonly #options: RaftOptions;
  readonly #log: Log;
  readonly #outbox: Outbox;
  readonly #self: ReplicaId;
  readonly #term: number;
  readonly #electedAtMs: number;
  /** The entry that opened this term. It and all later ones have this term. */
  readonly #firstIndex: number;
  /** Has all members of the latest configuration, and this replica. */
  readonly #progress = new Map<ReplicaId, Progress>();
  /** Reads that wait until a majority has echoed their round, oldest first. */
  readonly #reads = new Queue<{ readonly id: number; readonly round: number }>();
  /** The round that the next messages carry. It is at least that of every waiting read. */
  #readRound = 0;
  #transfer: { readonly to: ReplicaId; ticksLeft: number } | undefined;
  #hasSentTimeoutNow = false;
  #mustStepDown = false;

  constructor(replica: Replica) {
    this.#replica = replica;
    this.#options = replica.options;
    this.#log = replica.log;
    this.#outbox = replica.outbox;
    this.#self = replica.options.id;
    this.#term = replica.log.storage.term;
    this.#electedAtMs = replica.options.now();
    this.#firstIndex = replica.log.lastIndex + 1;
    this.#trackMembers(this.#firstIndex);
    this.#append({ term: this.#term });
  }

  /** It has lost its majority, or has handed over after its own removal. */
  get mustStepDown(): boolean {
    return this.#mustStepDown;
  }

  /** Only then does the leader know all that earlier leaders have committed. */
  get hasCommittedInTerm(): boolean {
    return this.#log.commitIndex >= this.#firstIndex;
  }

  /** A leader that hands over must let its successor catch up. */
  get acceptsProposals(): boolean {
    return this.#transfer === undefined && this.#log.isVoter(this.#self);
  }

  get needsTicks(): boolean {
    if (this.#hasOpenWork) return true;
    for (const [id, progress] of this.#progress) if (this.#owesReply(id, progress)) return true;
    return false;
  }

  matchIndexOf(id: ReplicaId): number {
    return this.#progress.get(id)?.matchIndex ?? 0;
  }

  propose(data: Uint8Array): number | undefined {
    return this.acceptsProposals ? this.#append({ term: this.#term, data }) : undefined;
  }

  /** Sends the entries, the probes and the round of ReadIndex that are due. */
  flush(): void {
    for (const [id, progress] of this.#progress) {
      if (id === this.#self) this.#acknowledgeOwnLog(progress);
      else if (!progress.isExcluded) this.#replicate(id, progress);
    }
  }

  tick(): void {
    const { resendTicks, timeoutTicks } = this.#options;
    if (this.#transfer !== undefined && --this.#transfer.ticksLeft <= 0) this.#transfer = undefined;
    for (const [id, progress] of this.#progress) {
      progress.silentTicks = this.#owesReply(id, progress) ? progress.silentTicks + 1 : 0;
      // This probe finds lost messages. It also tells the last commit index, which no later entry has carried.
      if (id !== this.#self && progress.silentTicks > 0 && progress.silentTicks % resendTicks === 0)
        progress.isMessageDue = true;
    }
    // Check-quorum. A leader whose own disk hangs also makes room, if any other voter could lead.
    const quorumSilentTicks = -this.#reachedByMajority(({ silentTicks }) => -silentTicks);
    const silentTicks = Math.max(quorumSilentTicks, this.#progress.get(this.#self)!.silentTicks);
    if (silentTicks > timeoutTicks && this.#log.members.voters.some((id) => id !== this.#self))
      this.#mustStepDown = true;
  }

  /** Refuses the reads that still wait. */
  stepDown(): void {
    for (const { id } of this.#reads.takeAll()) this.#outbox.emit({ type: "readRefused", id });
  }

  // Replication

  /** Shows a member that this replica leads. */
  contact(id: ReplicaId): void {
    const progress = this.#progress.get(id);
    if (progress !== undefined) progress.isMessageDue = true;
  }

  /**
   * A rejection waits for its sender's disk, so it may arrive after the end of a snapshot that has made it obsolete. It
   * must not cause a second snapshot.
   */
  ignoreEarlierRejections(id: ReplicaId): void {
    const progress = this.#progress.get(id);
    if (progress !== undefined) progress.rewindCount++;
  }

  onReply(reply: AppendEntriesReply | AppendEntriesRejection | InstallSnapshotReply): void {
    const progress = this.#progress.get(reply.from);
    if (progress === undefined || progress.isExcluded) return;
    progress.silentTicks = 0;
    progress.isInDoubt = false;
    if (reply.type === "AppendEntriesRejection") {
      this.#onRejection(reply, progress);
      return;
    }
    if (reply.commitIndex > this.#log.lastIndex) {
      this.#exclude(reply.from, progress, "diverged");
      return;
    }
    if (reply.type === "InstallSnapshotReply") progress.acknowledged(reply.commitIndex, reply.commitIndex);
    else {
      progress.acknowledged(reply.matchIndex, reply.commitIndex);
      progress.readRound = Math.max(progress.readRound, reply.readRound);
      progress.sentAtMs = Math.max(progress.sentAtMs, reply.sentAtMs);
    }
    this.#advanceCommitIndex();
    this.#releaseReads();
    this.#handOver();
  }

  /** The highest index up to `upTo` that the log can drop without forcing a snapshot on a live follower. */
  compactionLimit(upTo: number): number {
    const { maxLagEntries, timeoutTicks } = this.#options;
    let limit = upTo;
    for (const [id, { matchIndex, silentTicks, isExcluded }] of this.#progress) {
      if (id === this.#self || isExcluded || silentTicks > timeoutTicks || this.#replica.down.has(id)) continue;
      // A follower that has not answered yet, as after a snapshot or an election, may need all that there is.
      const reached = Math.max(matchIndex, this.#log.storage.base.index);
      if (upTo - reached <= maxLagEntries) limit = Math.min(limit, reached);
    }
    return limit;
  }

  #append(entry: Entry): number {
    this.#log.append(this.#log.lastIndex, [entry]);
    return this.#log.lastIndex;
  }

  /** The leader syncs its log while the followers sync theirs, and counts itself like one of them (§10.2.1). */
  #acknowledgeOwnLog(progress: Progress): void {
    const { lastIndex, commitIndex } = this.#log;
    if (progress.nextIndex > lastIndex && !progress.isMessageDue) return;
    progress.nextIndex = lastIndex + 1;
    progress.isMessageDue = false;
    this.#outbox.sendPromise({
      type: "AppendEntriesReply",
      from: this.#self,
      to: this.#self,
      term: this.#term,
      matchIndex: lastIndex,
      commitIndex,
      readRound: this.#readRound,
      sentAtMs: Math.floor(this.#elapsedMs),
    });
  }

  #replicate(to: ReplicaId, progress: Progress): void {
    const { storage } = this.#log;
    const { maxBytesPerMessage, maxBytesInFlight } = this.#options;
    // The entries that it needs next are gone. If it rejects the base too, it gets a snapshot.
    if (progress.nextIndex <= storage.base.index) progress.probeAt(storage.base.index);
    while (progress.nextIndex <= storage.lastIndex) {
      const roomBytes = progress.roomWithin(maxBytesInFlight);
      if (roomBytes <= 0) break;
      const entries = storage.read(progress.nextIndex - 1, Math.min(maxBytesPerMessage, roomBytes));
      this.#sendAppendEntries(to, progress, entries);
      progress.sent(entries.length, dataBytesOf(entries));
    }
    if (progress.isMessageDue) this.#sendAppendEntries(to, progress, []);
  }

  #sendAppendEntries(to: ReplicaId, progress: Progress, entries: readonly Entry[]): void {
    const prevLogIndex = progress.nextIndex - 1;
    progress.isMessageDue = false;
    this.#outbox.sendNow({
      type: "AppendEntries",
      from: this.#self,
      to,
      term: this.#term,
      prevLogIndex,
      prevLogTerm: this.#log.storage.termAt(prevLogIndex)!,
      entries,
      leaderCommit: this.#log.commitIndex,
      matchIndex: progress.matchIndex,
      rewindCount: progress.rewindCount,
      readRound: this.#readRound,
      sentAtMs: Math.floor(this.#elapsedMs),
    });
  }

  /**
   * Only the first rejection of a pipeline is news. Say that the first of 100 messages to replica 2 is lost. If each of
   * the 99 rejections made the leader send its window again, then each further loss would multiply the traffic.
   */
  #onRejection({ from, retryIndex, rewindCount, reason }: AppendEntriesRejection, progress: Progress): void {
    if (reason !== "mismatch") {
      this.#exclude(from, progress, reason);
      return;
    }
    const { snapshotsInTransit } = this.#replica;
    const index = Math.max(retryIndex, progress.matchIndex);
    if (rewindCount !== progress.rewindCount || index + 1 >= progress.nextIndex) return;
    progress.rewindCount++;
    const baseIndex = this.#log.storage.base.index;
    if (index >= baseIndex) {
      progress.probeAt(index);
      return;
    }
    // An immediate probe would only be rejected again, so the next one waits for its tick.
    progress.probeAt(baseIndex);
    progress.isMessageDue = false;
    if (snapshotsInTransit.has(from)) return;
    snapshotsInTransit.add(from);
    this.#outbox.emit({ type: "sendSnapshot", to: from });
  }

  #exclude(member: ReplicaId, progress: Progress, type: "entriesLost" | "diverged"): void {
    progress.exclude();
    this.#outbox.emit({ type, member });
  }

  /**
   * A majority commits only an entry of the current term, and with it all entries before it (§3.6.2).
   *
   * Say that leader 1 of term 4 copies its entry of term 2 to replicas 2 and 3, and crashes. Replica 5 has an entry of
   * term 3 at that index. Its log is more up-to-date than theirs, so they elect it, and it overwrites the entry.
   */
  #advanceCommitIndex(): void {
    const index = this.#reachedByMajority(({ matchIndex }) => matchIndex);
    if (index >= this.#firstIndex) this.#log.commit(index);
  }

  /** The highest value that a majority of the voters has reached. */
  #reachedByMajority(valueFor: (progress: Progress) => number): number {
    const values = this.#log.members.voters.map((id) => valueFor(this.#progress.get(id)!));
    // A difference would not do, because values may be infinite.
    return values.sort((a, b) => (a < b ? 1 : a > b ? -1 : 0))[values.length >> 1]!;
  }

  get #hasOpenWork(): boolean {
    return this.#log.commitIndex < this.#log.lastIndex || this.#reads.size > 0 || this.#transfer !== undefined;
  }

  /** A member that is down is left alone unless it may be needed, or else the group would never be idle. */
  #owesReply(id: ReplicaId, progress: Progress): boolean {
    if ((progress.isExcluded || this.#replica.down.has(id)) && !this.#hasOpenWork) return false;
    if (progress.matchIndex < this.#log.lastIndex) return true;
    if (id === this.#self) return false;
    if (this.#reads.size > 0 && progress.readRound < this.#readRound && this.#log.isVoter(id)) return true;
    return progress.commitIndex < this.#log.commitIndex;
  }

  // Reads

  read(id: number): void {
    if (this.#hasLease) {
      this.#outbox.emit({ type: "read", id, index: this.#log.commitIndex });
      return;
    }
    // ReadIndex: only the echo of a message that is made after this call proves that no other replica led before it.
    this.#reads.push({ id, round: ++this.#readRound });
    for (const voter of this.#log.members.voters) if (voter !== this.#self) this.contact(voter);
    this.#releaseReads();
  }

  #releaseReads(): void {
    if (this.#reads.size === 0 || !this.hasCommittedInTerm) return;
    const round = this.#echoedByMajority(({ readRound }) => readRound);
    while (this.#reads.first !== undefined && this.#reads.first.round <= round)
      this.#outbox.emit({ type: "read", id: this.#reads.shift()!.id, index: this.#log.commitIndex });
  }

  /** Each voter that acknowledges a message promises to vote for nobody during the next `leaseMs`. */
  get #hasLease(): boolean {
    // During a change from or to one voter, a replica may take itself for a lone voter, which promises nothing.
    if (this.#log.isChangePending) return false;
    // TimeoutNow releases the voters from their promise, and may arrive at any later time of this term.
    if (this.#hasSentTimeoutNow || !this.hasCommittedInTerm) return false;
    const startMs = this.#echoedByMajority(({ sentAtMs }) => sentAtMs);
    return this.#elapsedMs < startMs + this.#options.leaseMs * leaseShare;
  }

  /**
   * The latest round or time that a majority has echoed. A read must not wait for the leader's disk, so the leader counts
   * itself at once, and its host checks the directory before it answers.
   */
  #echoedByMajority(valueFor: (progress: Progress) => number): number {
    const own = this.#progress.get(this.#self);
    return this.#reachedByMajority((progress) => (progress === own ? Infinity : valueFor(progress)));
  }

  get #elapsedMs(): number {
    return this.#options.now() - this.#electedAtMs;
  }

  // Changes of members, and transfer

  /**
   * Any two majorities overlap only if their configurations differ by one voter at most. So a change waits until the
   * previous one is committed, and until this leader has committed an entry of its own term.
   *
   * Without the second rule, say that leader 1 of the voters 1 to 4 adds voter 5, and only 5 hears of it. Replica 2 is
   * elected, removes 1, and commits that together with 3. Then 1 is elected by 1, 4 and 5, and overwrites the entry.
   */
  changeMembers(members: Members): number | undefined {
    if (!this.acceptsProposals || this.#log.isChangePending) return undefined;
    if (!this.hasCommittedInTerm) return undefined;
    const before = new Set(this.#log.members.voters);
    const changed = [...before.symmetricDifference(new Set(members.voters))];
    if (changed.length > 1) throw new RangeError(`only one voter may change at a time, not ${changed.join(", ")}`);
    if (changed.some((id) => !before.has(id) && !this.isCaughtUp(id))) return undefined;
    const index = this.#append({ term: this.#term, members });
    this.#trackMembers(index);
    return index;
  }

  /** A new voter that lags would hold up all commits (§4.2.1). This one lacks no more than its messages in flight. */
  isCaughtUp(id: ReplicaId): boolean {
    const progress = this.#progress.get(id);
    if (progress?.isPipelining !== true || progress.matchIndex === 0) return false;
    return (progress.isInDoubt ? progress.matchIndex : progress.nextIndex - 1) >= this.#log.commitIndex;
  }

  onDown(id: ReplicaId): void {
    const progress = this.#progress.get(id);
    if (progress !== undefined) progress.isInDoubt = true;
  }

  #trackMembers(nextIndex: number): void {
    const { voters, learners } = this.#log.members;
    const ids = new Set([this.#self, ...voters, ...learners]);
    for (const id of this.#progress.keys()) if (!ids.has(id)) this.#progress.delete(id);
    for (const id of ids) if (!this.#progress.has(id)) this.#progress.set(id, new Progress(nextIndex));
  }

  transfer(to: ReplicaId): boolean {
    if (to === this.#self || !this.#log.isVoter(to)) return false;
    this.#transfer = { to, ticksLeft: this.#options.timeoutTicks };
    // Its reply shows that it is alive, and leads to TimeoutNow.
    this.contact(to);
    return true;
  }

  /** A leader that has removed itself leads until that is committed (§4.2.2), and then picks a successor. */
  #handOver(): void {
    const isRemoved = !this.#log.isVoter(this.#self) && !this.#log.isChangePending;
    if (!isRemoved && this.#transfer === undefined) return;
    const candidates = isRemoved ? this.#log.members.voters : [this.#transfer!.to];
    const to = candidates.find((id) => this.matchIndexOf(id) === this.#log.lastIndex);
    if (to === undefined) return;
    this.#hasSentTimeoutNow = true;
    this.#outbox.sendNow({ type: "TimeoutNow", from: this.#self, to, term: this.#term });
    if (isRemoved) this.#mustStepDown = true;
  }
}

function dataBytesOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { data }) => sum + (data?.length ?? 0), 0);
}
