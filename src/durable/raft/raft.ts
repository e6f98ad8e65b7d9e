/**
 * One replica of a Raft group. Section numbers are those of Diego Ongaro's dissertation, "Consensus: Bridging Theory
 * and Practice" (2014). This file has the inputs, the elections and the follower, and `leader.ts` has the leader.
 *
 * It has no I/O, clock or timer of its own. The host calls any number of methods, then carries out the effects of
 * {@link Raft.take}, and keeps a timer running while {@link Raft.needsTicks} is true.
 *
 * Unlike in the dissertation, there are no heartbeats, so an idle group sends nothing. A follower trusts its leader
 * until the host's failure detector, a waiting call or another voter casts doubt on it.
 */
import { broken } from "../../protocol/core/invariant.ts";
import type { Effect, RaftOptions, Role } from "./host.ts";
import { Leader, type Replica } from "./leader.ts";
import { baseAt, Log } from "./log.ts";
import type {
  AppendEntries,
  AppendEntriesRejection,
  Header,
  InstallSnapshot,
  Message,
  PreVote,
  RequestVote,
  VoteReply,
} from "./messages.ts";
import { Outbox } from "./outbox.ts";
import type { Base, Members, RaftStorage, ReplicaId } from "./types.ts";

/** A pre-vote, or an election in the current term. */
interface Election {
  readonly isPreVote: boolean;
  readonly votes: Set<ReplicaId>;
  /** The sync that makes the candidate's term durable. A pre-vote needs none, and has 0. */
  readonly sync: number;
}

/**
 * The host must stop a replica that has been removed from the group. Nobody tells such a replica, so it would campaign
 * for ever. The host must also keep the messages of other groups and histories away.
 */
export class Raft {
  readonly id: ReplicaId;
  readonly #options: RaftOptions;
  readonly #storage: RaftStorage;
  readonly #log: Log;
  readonly #outbox: Outbox;
  readonly #replica: Replica;
  /** The leader of the current term, while this replica trusts it. It is `id` exactly if `#leadership` is set. */
  #leader: ReplicaId | undefined;
  #leadership: Leader | undefined;
  /** Set only while there is no leader. */
  #election: Election | undefined;
  /** Until a follower gives up its silent leader, or until a voter without a leader campaigns. */
  #ticksLeft: number | undefined;
  /** A leader may have a lease until then, so this replica votes for nobody (§4.2.3, §6.4.1). */
  #promisedUntilMs: number;
  /** Who has been heard since the last pre-vote began, and has not refused its vote. */
  readonly #answering = new Set<ReplicaId>();
  /** The candidate that has this replica's vote, while this replica waits for the result. */
  #backed: ReplicaId | undefined;
  /** The last term in which this replica has given up its pre-vote for that of another. */
  #gaveWayInTerm: number | undefined;
  /** What the effects have told the host so far. */
  #reportedRole: Effect & { type: "role" };
  #reportedCommitIndex: number;

  /** A voter begins with a pre-vote, which also makes a running leader show itself. */
  constructor(options: RaftOptions) {
    const { id, storage, appliedIndex } = options;
    this.id = id;
    this.#options = options;
    this.#storage = storage;
    this.#log = new Log(storage, appliedIndex);
    this.#outbox = new Outbox(id);
    this.#replica = { options, log: this.#log, outbox: this.#outbox, down: new Set(), snapshotsInTransit: new Set() };
    this.#reportedRole = { type: "role", role: "follower", leader: undefined, term: storage.term };
    this.#reportedCommitIndex = appliedIndex;
    // The process before this one may have made a promise a moment ago. A lone voter has no lease, so it need not wait.
    const isAlone = this.members.voters.every((voter) => voter === id) && !this.#log.isChangePending;
    this.#promisedUntilMs = isAlone ? -Infinity : options.now() + options.leaseMs;
    this.#startPreVote();
  }

  // What the host may know

  get term(): number {
    return this.#storage.term;
  }

  get role(): Role {
    if (this.#leadership !== undefined) return "leader";
    if (this.#election === undefined) return "follower";
    return this.#election.isPreVote ? "preCandidate" : "candidate";
  }

  get leader(): ReplicaId | undefined {
    return this.#leader;
  }

  get isLeader(): boolean {
    return this.#leadership !== undefined;
  }

  /** The latest members in the log, which may not be committed yet. */
  get members(): Members {
    return this.#log.members;
  }

  /** Whether {@link members} are not known to be committed. */
  get isChangePending(): boolean {
    return this.#log.isChangePending;
  }

  get commitIndex(): number {
    return this.#log.commitIndex;
  }

  /** Whether this replica leads, and has committed an entry of its term, and so all entries of earlier terms. */
  get hasCommittedInTerm(): boolean {
    return this.#leadership?.hasCommittedInTerm ?? false;
  }

  /** Whether {@link propose} would succeed: this replica leads, and is not handing over. */
  get acceptsProposals(): boolean {
    return this.#leadership?.acceptsProposals ?? false;
  }

  /** While this is false after a {@link take}, the host needs no timer. */
  get needsTicks(): boolean {
    return this.#leadership?.needsTicks ?? this.#ticksLeft !== undefined;
  }

  /** How far a member, which may be this one, has the leader's log durably. It is 0 if this replica does not lead. */
  matchIndexOf(member: ReplicaId): number {
    return this.#leadership?.matchIndexOf(member) ?? 0;
  }

  /** Whether this replica leads, and that learner is near enough to the commit index to become a voter. */
  isCaughtUp(learner: ReplicaId): boolean {
    return this.#leadership?.isCaughtUp(learner) ?? false;
  }

  // Inputs

  /** The effects of all inputs since the last call. Those inputs share their messages, and one sync. */
  take(): Effect[] {
    this.#receiveOwnMessages();
    this.#leadership?.flush();
    const effects = this.#outbox.take();
    const { role, leader, term, commitIndex } = this;
    if (commitIndex > this.#reportedCommitIndex) effects.unshift({ type: "commit", index: commitIndex });
    this.#reportedCommitIndex = commitIndex;
    const reported = this.#reportedRole;
    if (role !== reported.role || leader !== reported.leader || term !== reported.term) {
      this.#reportedRole = { type: "role", role, leader, term };
      effects.unshift(this.#reportedRole);
    }
    return effects;
  }

  /**
   * Appends an entry. It has taken effect if the entry that is committed at its index has the current term.
   *
   * @param data - must not change afterwards
   * @returns the entry's index, or nothing unless this replica {@link acceptsProposals}
   */
  propose(data: Uint8Array): number | undefined {
    return this.#leadership?.propose(data);
  }

  /** Asks for a linearizable read. One `read` or `readRefused` effect with this `id` follows. */
  read(id: number): void {
    if (this.#leadership === undefined) this.#outbox.emit({ type: "readRefused", id });
    else this.#leadership.read(id);
  }

  /**
   * Changes any learners, and at most one voter. Throws a RangeError for members that break this rule or make no sense.
   *
   * @returns the entry's index, or nothing if that is not possible now. It needs {@link acceptsProposals} and
   *   {@link hasCommittedInTerm}, no pending change, and that a new voter {@link isCaughtUp}
   */
  changeMembers(members: Members): number | undefined {
    const ids = [...members.voters, ...members.learners];
    if (members.voters.length === 0) throw new RangeError("a group needs at least one voter");
    if (new Set(ids).size < ids.length) throw new RangeError(`a member is named twice in ${ids.join(", ")}`);
    return this.#leadership?.changeMembers(members);
  }

  /**
   * Hands the leadership to another voter. Proposals are refused until it leads, or for `timeoutTicks`.
   *
   * @returns whether the attempt has begun
   */
  transferLeadership(to: ReplicaId): boolean {
    return this.#leadership?.transfer(to) ?? false;
  }

  /** The failure detector's verdict on a member. At first all are alive. A wrong verdict costs time, never safety. */
  setAlive(member: ReplicaId, isAlive: boolean): void {
    if (isAlive || member === this.id) {
      this.#replica.down.delete(member);
      return;
    }
    this.#replica.down.add(member);
    this.#leadership?.onDown(member);
    // The voter that is told last finds the others ready, and wins at once.
    if (member === (this.#leader ?? this.#backed)) this.#startPreVote();
  }

  /** A call has waited for the leader. All voters check the leader at once, or else their timeouts would add up. */
  doubt(): void {
    this.#pingLeader();
    for (const voter of this.members.voters)
      if (voter !== this.#leader && voter !== this.id) this.#outbox.send({ type: "Ping", ...this.#headerFor(voter) });
  }

  /** Exchanges a message with the leader, or as the leader with each voter. The host may add news of its own to those. */
  heartbeat(): void {
    this.#pingLeader();
    for (const voter of this.members.voters) if (voter !== this.id) this.#leadership?.contact(voter);
  }

  /** The sync with this number has ended well, and so have all before it. */
  synced(number: number): void {
    this.#outbox.synced(number);
    this.#receiveOwnMessages();
  }

  /** The host's timer has fired. A host that was stalled calls this once, and does not make up for missed ticks. */
  tick(): void {
    if (this.#leadership !== undefined) {
      this.#leadership.tick();
      if (this.#leadership.mustStepDown) this.#becomeFollower(undefined);
    } else if (this.#ticksLeft !== undefined) {
      if (--this.#ticksLeft <= 0) this.#startPreVote();
      else if (this.#ticksLeft % this.#options.resendTicks === 0) this.#pingLeader();
    }
  }

  /** A message has arrived. The data of its entries goes into the storage, and must not change afterwards. */
  receive(message: Message): void {
    if (message.type === "PreVoteReply") this.#answering.add(message.from);
    if (!this.#checkTerm(message)) return;
    switch (message.type) {
      case "PreVote":
        this.#onPreVote(message);
        return;
      case "RequestVote":
        this.#onRequestVote(message);
        return;
      case "PreVoteReply":
      case "RequestVoteReply":
        this.#onVoteReply(message);
        return;
      case "AppendEntries":
        this.#onAppendEntries(message);
        return;
      case "AppendEntriesReply":
      case "AppendEntriesRejection":
      case "InstallSnapshotReply":
        this.#leadership?.onReply(message);
        if (this.#leadership?.mustStepDown) this.#becomeFollower(undefined);
        return;
      case "TimeoutNow":
        this.#startElection(true);
        return;
      case "Ping":
        this.#onLeaderMissed(message.from);
        return;
      case "StaleTerm":
        return;
    }
  }

  // Snapshots and compaction (§5.1)

  /** Describes the state that has applied this index. Throws a RangeError if the log does not have it. */
  baseAt(appliedIndex: number): Base {
    return baseAt(this.#storage, appliedIndex);
  }

  /** The message that goes with a snapshot of the state at this index, or nothing if this replica no longer leads. */
  describeSnapshot(to: ReplicaId, appliedIndex: number): InstallSnapshot | undefined {
    if (appliedIndex > this.commitIndex) throw new RangeError(`index ${appliedIndex} is not committed`);
    if (!this.isLeader) return undefined;
    return { type: "InstallSnapshot", ...this.#headerFor(to), base: this.baseAt(appliedIndex) };
  }

  /**
   * The receiver has been given the snapshot, or the transfer has failed. Until this call, that member gets no other
   * snapshot, also in later terms. After it, the member gets another if it still needs one.
   */
  snapshotEnded(to: ReplicaId): void {
    this.#replica.snapshotsInTransit.delete(to);
    this.#leadership?.ignoreEarlierRejections(to);
  }

  /**
   * A whole snapshot has arrived.
   *
   * @param install - called at once if the snapshot is needed. It replaces the host's state, and leaves the storage
   *   with that base, no entries, and its term and vote. That is one change, which must not be durable before earlier
   *   ones
   * @returns whether it was called
   */
  receiveSnapshot(message: InstallSnapshot, install: (base: Base) => void): boolean {
    if (!this.#checkTerm(message)) return false;
    const { from, base } = message;
    this.#becomeFollower(from);
    if (this.#log.hasCommittedOther(base.index, base.term)) {
      this.#reject({ from, prevLogIndex: base.index, rewindCount: 0 }, "diverged");
      return false;
    }
    // A log that has the snapshot's last entry is kept, because the entries after it may have been acknowledged.
    const isNeeded = !this.#log.has(base.index, base.term);
    if (isNeeded) {
      install(base);
      if (this.#storage.base.index !== base.index || this.#storage.lastIndex !== base.index)
        broken("an installed snapshot is the base of an empty log");
      this.#log.restartAt(base);
    } else this.#log.commit(base.index);
    this.#outbox.sendPromise({ type: "InstallSnapshotReply", ...this.#headerFor(from), commitIndex: this.commitIndex });
    return isNeeded;
  }

  /**
   * Drops entries that the host's durable state contains. It drops none while a snapshot is in transit, whose receiver
   * will need them, and spares those that a live follower lacks, up to `maxLagEntries`. So the host calls it again
   * later.
   *
   * @returns the index of the new base
   */
  compact(upTo: number): number {
    if (upTo > this.commitIndex) throw new RangeError(`index ${upTo} is not committed`);
    const limit = this.#leadership?.compactionLimit(upTo) ?? upTo;
    if (this.#replica.snapshotsInTransit.size === 0 && limit > this.#storage.base.index) this.#storage.compact(limit);
    return this.#storage.base.index;
  }

  // Terms (§3.3)

  /** Adopts a later term. @returns whether the message is of the current term now */
  #checkTerm({ type, from, term }: Message | InstallSnapshot): boolean {
    if (term < this.term) {
      if (type !== "StaleTerm") this.#outbox.send({ type: "StaleTerm", ...this.#headerFor(from) });
      return false;
    }
    if (term > this.term) {
      this.#saveVote(term, undefined);
      this.#becomeFollower(undefined);
    }
    return true;
  }

  #saveVote(term: number, vote: ReplicaId | undefined): void {
    this.#storage.saveVote(term, vote);
    this.#outbox.requireSync();
  }

  #becomeFollower(leader: ReplicaId | undefined): void {
    this.#leadership?.stepDown();
    this.#leadership = this.#election = this.#backed = undefined;
    this.#leader = leader;
    this.#ticksLeft = leader === undefined && this.#mayCampaign ? this.#randomTicks() : undefined;
  }

  #headerFor(to: ReplicaId): Header {
    return { from: this.id, to, term: this.term };
  }

  #receiveOwnMessages(): void {
    const { loopback } = this.#outbox;
    while (loopback.size > 0) this.receive(loopback.shift()!);
  }

  // Elections (§3.4, §9.6)

  /**
   * A voter whose removal is not committed still campaigns, although its own vote does not count (§4.2.2).
   *
   * Say that leader 1 of the voters 1 and 2 removes itself, and restarts before 2 has the entry. Then 2 needs the vote
   * of 1, and never gets it, because its log is shorter. Only 1 can win.
   */
  get #mayCampaign(): boolean {
    return this.#log.mayBeVoter(this.id);
  }

  #randomTicks(): number {
    return 1 + this.#options.random.below(this.#options.resendTicks + 1);
  }

  #startPreVote(): void {
    // A pre-vote that is still open keeps its votes, or else a slow link could never deliver enough of them in time.
    const votes = this.#election?.isPreVote ? this.#election.votes : new Set<ReplicaId>();
    this.#becomeFollower(undefined);
    if (!this.#mayCampaign) return;
    this.#election = { isPreVote: true, votes, sync: 0 };
    this.#answering.clear();
    const { lastIndex: lastLogIndex, lastTerm: lastLogTerm } = this.#log;
    for (const voter of this.members.voters)
      this.#outbox.send({ type: "PreVote", ...this.#headerFor(voter), lastLogIndex, lastLogTerm });
  }

  #startElection(isTransfer: boolean): void {
    this.#becomeFollower(undefined);
    if (!this.#mayCampaign) return;
    this.#saveVote(this.term + 1, this.id);
    this.#election = { isPreVote: false, votes: new Set(), sync: this.#outbox.requireSync() };
    // Each vote needs a sync, which may be slow.
    this.#ticksLeft = this.#options.timeoutTicks + this.#randomTicks();
    const { lastIndex: lastLogIndex, lastTerm: lastLogTerm } = this.#log;
    for (const voter of this.members.voters)
      this.#outbox.send({ type: "RequestVote", ...this.#headerFor(voter), lastLogIndex, lastLogTerm, isTransfer });
  }

  get #isPromised(): boolean {
    return this.#options.now() < this.#promisedUntilMs;
  }

  #onPreVote({ from, lastLogIndex, lastLogTerm }: PreVote): void {
    // A leader that campaigns has restarted or stepped down.
    if (from === this.#leader && !this.isLeader) this.#becomeFollower(undefined);
    // A vote may still be on a slow disk when the loser tries again. The loser would then depose the winner.
    const isFree = this.#leader === undefined && !this.#isPromised && (this.#backed ?? from) === from;
    const isGranted = isFree && this.#log.isNoNewerThan(lastLogIndex, lastLogTerm);
    this.#outbox.send({ type: "PreVoteReply", ...this.#headerFor(from), isGranted });
    const hasSameLog = lastLogIndex === this.#log.lastIndex && lastLogTerm === this.#log.lastTerm;
    if (isGranted && (!hasSameLog || from < this.id)) this.#giveWay();
    this.#onLeaderMissed(from);
  }

  /**
   * Ends this replica's pre-vote, because a rival has a newer log, or the same log and a lower ID.
   *
   * Say that the failure detectors of replicas 2 and 3 report the death of leader 1 at the same moment. Each would grant
   * the other's pre-vote, and then vote for itself. The rival may be unable to reach a majority, so a replica gives way
   * only once in a term.
   */
  #giveWay(): void {
    if (this.#election?.isPreVote !== true || this.#gaveWayInTerm === this.term) return;
    this.#gaveWayInTerm = this.term;
    this.#election = undefined;
  }

  /** Learners and strangers vote too, because they may be voters in an entry that they have not seen yet (§4.1). */
  #onRequestVote({ from, lastLogIndex, lastLogTerm, isTransfer }: RequestVote): void {
    const isFree = (this.#storage.vote ?? from) === from && (isTransfer || !this.#isPromised);
    const isGranted = isFree && this.#log.isNoNewerThan(lastLogIndex, lastLogTerm);
    // A candidate's own request arrives here only after its vote has been synced.
    if (isGranted && from !== this.id) {
      this.#saveVote(this.term, from);
      if (this.#leader === undefined && this.#mayCampaign) {
        this.#election = undefined;
        this.#backed = from;
        this.#ticksLeft = this.#options.timeoutTicks;
      }
    }
    this.#outbox.send({ type: "RequestVoteReply", ...this.#headerFor(from), isGranted });
  }

  /**
   * A vote that arrives before the candidate's term is durable answers the request of another process.
   *
   * Say that replica 1 begins term 5, and stalls before its sync. Another process takes over its directory, finds term
   * 4 there, and begins term 5 too. If the votes of replicas 2 and 3 counted in both processes, both would lead term 5.
   */
  #onVoteReply({ type, from, isGranted }: VoteReply): void {
    const election = this.#election;
    if (election?.isPreVote !== (type === "PreVoteReply")) return;
    if (!this.#outbox.hasSynced(election.sync)) return;
    const { voters } = this.members;
    const isMajority = (counts: (voter: ReplicaId) => boolean): boolean =>
      voters.filter(counts).length * 2 > voters.length;
    if (!isGranted) {
      if (election.isPreVote) return;
      // The vote may be split. The long wait is only for votes that are slow, and that could still decide it.
      this.#answering.delete(from);
      if (!isMajority((voter) => this.#answering.has(voter)))
        this.#ticksLeft = Math.min(this.#ticksLeft!, this.#randomTicks());
      return;
    }
    election.votes.add(from);
    if (!isMajority((voter) => election.votes.has(voter))) return;
    if (election.isPreVote) {
      this.#startElection(false);
      return;
    }
    this.#becomeFollower(this.id);
    this.#leadership = new Leader(this.#replica);
  }

  /** Another replica misses the leader. The leader shows itself, and a follower checks whether it is still there. */
  #onLeaderMissed(by: ReplicaId): void {
    if (this.#leadership === undefined) this.#pingLeader();
    else this.#leadership.contact(by);
  }

  #pingLeader(): void {
    if (this.#leader === undefined || this.isLeader) return;
    this.#ticksLeft ??= this.#options.timeoutTicks;
    this.#outbox.send({ type: "Ping", ...this.#headerFor(this.#leader) });
  }

  // A follower (§3.5)

  #onAppendEntries(request: AppendEntries): void {
    const { from, prevLogIndex, entries, readRound, sentAtMs } = request;
    const log = this.#log;
    this.#becomeFollower(from);
    this.#promisedUntilMs = this.#options.now() + this.#options.leaseMs;
    const reason = this.#reasonToReject(request);
    if (reason !== undefined) {
      this.#reject(request, reason);
      return;
    }
    // A late message must not cut off the entries that came after it, so only an entry that differs replaces any.
    const firstNew = entries.findIndex(({ term }, offset) => !log.has(prevLogIndex + 1 + offset, term));
    if (firstNew >= 0) log.append(prevLogIndex + firstNew, entries.slice(firstNew));
    // The entries beyond this message may still be those of another leader.
    const lastNewIndex = prevLogIndex + entries.length;
    log.commit(Math.min(request.leaderCommit, lastNewIndex));
    this.#outbox.sendPromise({
      type: "AppendEntriesReply",
      from: this.id,
      to: from,
      term: this.term,
      matchIndex: Math.max(lastNewIndex, log.commitIndex),
      commitIndex: log.commitIndex,
      readRound,
      sentAtMs,
    });
  }

  /**
   * Only the follower can tell that it has lost entries. Say that replica 2 rejects a message because its log ends at
   * index 4, and later acknowledges index 9. If the rejection arrives last, it looks like a loss to the leader. But the
   * `matchIndex` in a request was acknowledged before that request was made, so a sound log always has it.
   */
  #reasonToReject(request: AppendEntries): AppendEntriesRejection["reason"] | undefined {
    const { prevLogIndex, prevLogTerm, entries, matchIndex } = request;
    const log = this.#log;
    if (!log.has(prevLogIndex, prevLogTerm))
      return log.lastIndex < matchIndex || prevLogIndex <= matchIndex ? "entriesLost" : "mismatch";
    // By log matching, it is enough to compare the last entry of the message that is committed here.
    const count = Math.max(0, Math.min(entries.length, log.commitIndex - prevLogIndex));
    const term = count === 0 ? prevLogTerm : entries[count - 1]!.term;
    return log.hasCommittedOther(prevLogIndex + count, term) ? "diverged" : undefined;
  }

  #reject(
    { from, prevLogIndex, rewindCount }: Pick<AppendEntries, "from" | "prevLogIndex" | "rewindCount">,
    reason: AppendEntriesRejection["reason"],
  ): void {
    const retryIndex = this.#log.retryIndexFor(prevLogIndex);
    this.#outbox.sendPromise({
      type: "AppendEntriesRejection",
      ...this.#headerFor(from),
      retryIndex,
      rewindCount,
      reason,
    });
  }
}
