/** A process that stores a queue. It follows the leader or leads, and hands its jobs over before it leaves. */

import { HearsayError } from "../../../peer/api/errors.ts";
import type { Writable } from "../../../protocol/core/writable.ts";
import { type CopyKind, isBinding, type VoterList } from "../consensus/voter-list.ts";
import { highestTermOf } from "../consensus/votes.ts";
import type { Group } from "../group/group.ts";
import { isLasting, isStandby, type ReplicaTraits } from "../group/members.ts";
import { voterShortageOf } from "../group/voter-shortage.ts";
import { Leader } from "../leader/leader.ts";
import { covers, type Deletion, lastDeletion, mayHaveContinued } from "../model/deletion.ts";
import { type Allowance, HeapShare, type Tenant } from "../model/heap-share.ts";
import type { StoredJob } from "../model/job-index.ts";
import { idOf } from "../model/records.ts";
import type { Store } from "../model/store.ts";
import { isStore } from "../model/store-name.ts";
import { termAfter } from "../model/versions.ts";
import type { ReplicaSettings } from "../options.ts";
import { hasShrunk } from "../placement/voter-changes.ts";
import { type ReplicaOp, type Reply, type Request, refusal } from "../protocol/messages.ts";
import { Follower } from "../replication/follower.ts";
import { LocalCopy } from "../replication/local-copy.ts";
import { isMember, type ReplicaState, transition } from "../replication/replica-life-cycle.ts";
import type { OwnReplica, Totals } from "../replication/term.ts";
import type { ReplicaRole } from "../types.ts";
import { EventExpiry } from "./event-expiry.ts";
import { SeatOffer } from "./seat-offer.ts";

/**
 * Limits the warnings about unsaved jobs. A server may close its last BullMQ object after each request, and each close
 * would warn.
 */
const warningIntervalMs = 60_000;

/** A replica announces this many deletions of its queue. A vote names an earlier one, if the candidate needs it. */
const announcedDeletionsMax = 4;

function jobsIn(count: number, queue: string): string {
  return `${count} ${count === 1 ? "job" : "jobs"} of the queue ${JSON.stringify(queue)}`;
}

/** The replica of one queue in one process. */
export class Replica implements OwnReplica, Tenant {
  readonly #writable: Writable<Replica> = this;
  readonly state: ReplicaState = "opening";
  readonly copy: LocalCopy;
  readonly follower: Follower;
  /** Set while this replica leads. */
  readonly leader: Leader | undefined;
  readonly settings: ReplicaSettings;
  /** Resolves when the replica has ended, and its file is closed. */
  readonly closed: Promise<void>;
  readonly allowanceChanged: () => void;
  readonly votingChanged: () => void;
  /** Whether the leader has said that the queue stops when this voter and the other draining ones have left. */
  readonly isEndingMajority: boolean = false;
  #markClosed!: () => void;
  readonly #group: Group;
  readonly #totals: Totals;
  readonly #heap: HeapShare;
  readonly #eventExpiry: EventExpiry;
  readonly #offer: SeatOffer;
  #rank = 0;
  #opening: Promise<void> | undefined;
  /** The highest term that this replica has proposed, or that a voter has named in a refusal. */
  #lastTerm = 0;
  #wasOnDisk = true;
  #announced: ReplicaTraits | undefined;
  /** The voter list that was last reported to the data directory. */
  #reportedVoters: VoterList | undefined;
  /** Whether the file goes out of use once the replica has left. */
  #isLeavingForGood = false;
  #warnedAt = Number.NEGATIVE_INFINITY;
  /** The last report of lost jobs. */
  #loss: string | undefined;
  /** The last report of unsaved results. */
  #repeats: string | undefined;
  /** When half of the handover's timeout is over. Set once the replica is asked to leave. */
  #halfTimeAt: number | undefined;
  #handingOver: Promise<void> | undefined;
  /**
   * Set when a leader has confirmed the handover. `added`: the jobs that this process had accepted as a leader until
   * then. `isOnDisk`: another replica had a file.
   */
  #release: { readonly added: number; readonly isOnDisk: boolean } | undefined;

  constructor(group: Group, settings: ReplicaSettings, totals: Totals) {
    this.#group = group;
    this.settings = settings;
    this.closed = new Promise((resolve) => {
      this.#markClosed = resolve;
    });
    this.#totals = totals;
    this.copy = new LocalCopy(
      group,
      settings,
      () => this.#fileProgressed(),
      () => this.leader?.clockStepped(),
    );
    this.follower = new Follower(group, this.copy, this);
    this.#heap = HeapShare.of(group.schedule);
    this.#eventExpiry = new EventExpiry(group, this.store.events, () => this.#heap.update(this));
    this.#offer = new SeatOffer(group, () => this.votingChanged());
    this.votingChanged = group.schedule.once(() => {
      if (this.#givesWay) this.#rank = Math.max(...group.replicas.map(({ replica }) => replica.rank + 1));
      if (isMember(this.state) && JSON.stringify(this.#traits) !== JSON.stringify(this.#announced)) this.#announce();
    });
    this.allowanceChanged = group.schedule.once(() => {
      if (this.leader !== undefined) this.leader.changed();
      else if (this.follower.isFollowing) void group.greet();
    });
  }

  get store(): Store {
    return this.copy.store;
  }

  get sharesHeap(): boolean {
    return this.settings.sharesHeap;
  }

  get hasKeys(): boolean {
    return isStore(this.#group.queue);
  }

  get isLoading(): boolean {
    return this.leader?.isMerging ?? !this.follower.hasSnapshot;
  }

  get stagedBytes(): number {
    return this.leader?.stagedBytes ?? 0;
  }

  get followerShare(): number {
    return this.leader?.followerShare ?? Number.POSITIVE_INFINITY;
  }

  get clockMs(): number {
    return this.#group.schedule.clockMs();
  }

  get producersMax(): number | undefined {
    return this.#heap.producersMaxOf(this);
  }

  merged(): void {
    this.#heap.update(this);
  }

  get allowance(): Allowance | undefined {
    this.#eventExpiry.eventsChanged();
    return this.#heap.update(this);
  }

  get role(): ReplicaRole {
    if (this.leader !== undefined) return "leader";
    return this.follower.isFollowing || this.copy.store.hasData ? "follower" : "standby";
  }

  get waitLeftMs(): number {
    return Math.max(0, Math.ceil((this.#halfTimeAt ?? Number.POSITIVE_INFINITY) - this.#group.schedule.now));
  }

  /**
   * Reads the file, and joins as soon as the other members are known.
   *
   * @throws HearsayError `storage`
   */
  async open(): Promise<void> {
    this.#opening = this.copy.open();
    await this.#opening;
    this.follower.opened();
    if (this.state !== "opening") return;
    this.#reportVoters();
    this.#heap.enter(this);
    this.#heap.update(this);
    void this.#join();
  }

  /** Changes the options that don't concern the file. If the limits change, a leader begins a new term. */
  configure(settings: ReplicaSettings): void {
    const { copies, asksForCopies, maxJobs, maxBytes, sharesHeap, needsHandover, deletions } = settings;
    const before = this.settings;
    const limits = { maxJobs, maxBytes, sharesHeap };
    const use = { standing: settings.standing, openedBy: settings.openedBy, isDedicated: settings.isDedicated };
    this.#writable.settings = { ...before, ...limits, ...use, copies, asksForCopies, needsHandover, deletions };
    if (maxJobs !== before.maxJobs || maxBytes !== before.maxBytes || sharesHeap !== before.sharesHeap) this.#resign();
    else if (JSON.stringify(this.#traits) === JSON.stringify(this.#announced)) return;
    if (isMember(this.state)) this.#announce();
  }

  membersChanged(hasNewLeader: boolean): void {
    const group = this.#group;
    this.copy.clock.setAlone(group.replicas.every(({ name }) => name === group.self));
    if (this.copy.holdings.membersChanged(group.replicas)) this.copy.journal?.forgetResults();
    this.#eventExpiry.membersChanged();
    if (hasNewLeader) this.follower.endSession();
    if (this.#announced?.isRetiring) this.votingChanged();
    if (group.leader?.name !== group.self || !isMember(this.state)) this.#resign();
    else {
      this.emptyIfDeleted();
      (this.leader ?? this.#stand()).membersChanged();
    }
  }

  deletionIn(lineage: string | undefined, told?: Deletion): Deletion | undefined {
    const announced = this.#group.replicas.flatMap(({ replica }) => replica.deletions ?? []);
    return lastDeletion([...(this.settings.deletions?.() ?? []), ...announced, ...(told ? [told] : [])], lineage);
  }

  emptyIfDeleted(told?: Deletion): void {
    const { store, leader, copy } = this;
    const { lineage } = store.voters;
    const deletion = this.deletionIn(lineage, told);
    if (deletion === undefined) return;
    if (deletion.at === undefined && mayHaveContinued(deletion, store, store.vote.copyId)) return;
    // A queue that was opened again while its files were being deleted continues in the remaining files. So a leader
    // keeps its copy if any voter's copy is later than the tombstone.
    const copies = (leader?.copyLogs ?? [store]).filter(({ voters }) => voters.lineage === lineage);
    if (!copies.every((one) => covers(deletion, one))) return;
    this.#resign();
    this.follower.endSession();
    copy.empty(deletion);
    if (this.#group.leader?.name === this.#group.self) this.#stand().membersChanged();
  }

  outranked(votedTerm: number): void {
    this.#lastTerm = Math.max(this.#lastTerm, votedTerm);
    this.#resign();
    this.#stand().membersChanged();
  }

  /** Answers the leader. */
  respond(request: Request<ReplicaOp>): Reply | Promise<Reply> {
    // A reply grants a lease, which only the process that has the file may do.
    this.copy.journal?.checkLock();
    return isMember(this.state) ? this.follower.respond(request) : refusal;
  }

  /**
   * Gives up the lead, and resolves when the jobs no longer depend on this process. The replica keeps serving until
   * {@link end}.
   *
   * @param deadline - when the caller stops waiting, by `schedule.now`
   * @param isForced - whether its file goes out of use, whatever `settings.needsHandover` says
   */
  async handOver(deadline: number, isForced = false): Promise<void> {
    const { now } = this.#group.schedule;
    const halfTimeAt = (now + deadline) / 2;
    const mustHandOver = (): boolean => isForced || !this.#staysWithDirectory;
    if (!mustHandOver() && this.#canGetSeat) await this.#offer.openAsStandby(halfTimeAt - now, mustHandOver);
    if (!mustHandOver()) return;
    this.#isLeavingForGood ||= isForced;
    this.#halfTimeAt = Math.min(this.#halfTimeAt ?? halfTimeAt, halfTimeAt);
    this.#handingOver ??= this.#drain().finally(() => {
      this.#handingOver = undefined;
    });
    await this.#handingOver;
  }

  /**
   * Offers its seat for a while, and keeps its jobs.
   *
   * @returns the wait for another replica to take the seat. Undefined if none can
   */
  offerSeat(): Promise<void> | undefined {
    this.#offer.open();
    return isMember(this.state) && this.#canPassSeat ? this.#offer.whenTaken(this.store) : undefined;
  }

  withdrawOffer(): void {
    this.#offer.withdraw();
  }

  /**
   * Prepares for the process to be killed: waits until the jobs would survive that, and reports those that would not.
   */
  async secure(isForced: boolean): Promise<void> {
    const { hooks, schedule, changes } = this.#group;
    if (!isForced && hooks.hasDrainBegun) await Promise.race([this.handOver(hooks.drainDeadline), this.closed]);
    else if (!isForced) await this.leader?.handover.spread();
    if (!isForced) await changes.until(this.copy.flush());
    if (!isForced && isMember(this.state)) await this.copy.journal?.repair();
    if (this.state === "ended") return isForced ? undefined : this.closed;
    if (this.copy.isOnDisk || !isMember(this.state)) return;
    if (!this.#areResultsKept) this.#reportResults();
    if (hooks.hasDrainBegun && !isForced) return void this.#reportLoss(this.#soleJobs());
    if (this.leader === undefined || schedule.now < this.#warnedAt + warningIntervalMs) return;
    const count = this.copy.holdings.unsaved(this.#group.leader).length;
    if (count === 0) return;
    this.#warnedAt = schedule.now;
    const message = `${jobsIn(count, this.#group.queue)} will be lost if this process ends now: no other replica has a copy, and ${this.#whyNoFile}`;
    hooks.emit({ type: "storage", code: "jobs-at-risk", path: this.settings.storage?.path ?? "", message });
  }

  /** Stops serving, and closes the file. @throws HearsayError `storage` if jobs or results end with this replica */
  async end(): Promise<void> {
    const { state, copy } = this;
    if (state === "ended") return;
    const { schedule } = this.#group;
    const unsaved = this.#soleJobs();
    const areResultsKept = this.#areResultsKept;
    this.#enter("ended");
    // The caller of `open` gets its error.
    if (state === "opening") await this.#opening?.catch(() => {});
    await copy.close();
    this.#markClosed();
    if (copy.isOnDisk || copy.journal?.lock === "taken" || schedule.isEnded) return;
    const messages = [this.#reportLoss(unsaved), areResultsKept ? undefined : this.#reportResults()];
    const message = messages.filter((one) => one !== undefined).join("; ");
    if (message !== "") throw new HearsayError("storage", message);
  }

  get #areResultsKept(): boolean {
    return this.copy.holdings.hasKeeper(this.#group.leader);
  }

  /**
   * Emits `storage` for jobs that have ended since the file was last written.
   *
   * @returns the message, or undefined if there are no such jobs
   */
  #reportResults(): string | undefined {
    const { queue, hooks } = this.#group;
    const jobIds = this.copy.journal?.unsavedResults() ?? [];
    if (jobIds.length === 0) return undefined;
    const [results, they] = jobIds.length === 1 ? ["result", "it"] : ["results", "they"];
    const message = `the ${results} of ${jobsIn(jobIds.length, queue)} could not be saved, so ${they} may run again: ${this.#whyNoFile}`;
    const { path } = this.settings.storage!;
    if (message !== this.#repeats)
      hooks.emit({ type: "storage", code: "results-unsaved", path, message, unsaved: { queue, jobIds } });
    this.#repeats = message;
    return message;
  }

  get #whyNoFile(): string {
    return this.copy.journal?.error?.message ?? "this replica has no file";
  }

  /**
   * Emits `storage` for jobs that end with this replica.
   *
   * @returns the message, or undefined if there are no such jobs
   */
  #reportLoss(unsaved: readonly StoredJob[]): string | undefined {
    const { queue, hooks } = this.#group;
    if (unsaved.length === 0) return undefined;
    const message = `${jobsIn(unsaved.length, queue)} could not be saved: no other replica has taken over, and ${this.#whyNoFile}`;
    const lost = { map: queue, keys: unsaved.map(({ record }) => idOf(record)) };
    if (message !== this.#loss)
      hooks.emit({ type: "storage", code: "jobs-lost", path: this.settings.storage?.path ?? "", message, lost });
    this.#loss = message;
    return message;
  }

  #enter(state: ReplicaState): void {
    const before = this.state;
    this.#writable.state = transition(before, state);
    if (!isMember(state)) this.#resign();
    if (state === "ended") {
      this.#heap.leave(this);
      this.#eventExpiry.end();
      this.#offer.withdraw();
    } else if (state === "displaced") {
      this.follower.endSession();
      this.#release = undefined;
      this.#group.announce({ replica: undefined });
    } else if (state === "serving" || (state === "draining" && before !== "released")) {
      this.#announce();
    }
  }

  /** Whether this replica may leave its jobs, and any seat, to the next holder of its data directory. */
  get #staysWithDirectory(): boolean {
    return this.copy.isOnDisk && this.settings.needsHandover?.() === false && !this.#canPassSeat;
  }

  /**
   * Whether the leader of a binding list takes this replica for a standby that stays. It would prefer it to a new machine
   * when the old voters drain, although the directory's other processes may be about to end too.
   */
  get #canGetSeat(): boolean {
    if (this.#offer.isOpen || !isStandby(this.#traits)) return false;
    return this.#group.replicas.some(({ replica }) => replica.isVoter);
  }

  /**
   * Whether this replica is a voter in a binding list, and others could take its seat: a replica without one, as during
   * a deployment onto new machines, or the last voters of a deployment that has shrunk. It must then hand over even if
   * its directory has other processes. Those may be about to end too, and none of them would pass the seat on.
   */
  get #canPassSeat(): boolean {
    if (this.#announced?.isVoter !== true) return false;
    return (
      this.#group.replicas.some(({ replica }) => isStandby(replica)) || hasShrunk(this.store.voters, this.copy.now)
    );
  }

  /**
   * Whether this replica is retiring, and should go to the end of the order of succession. Its stop then causes no
   * failover, and with one copy, the only seat moves with the lead.
   */
  get #givesWay(): boolean {
    const { replicas, self } = this.#group;
    const place = replicas.findIndex(({ name, replica }) => name === self && replica.isRetiring);
    if (this.state !== "serving" || place < 0 || replicas[place]!.replica.rank < this.#rank) return false;
    if (this.leader === undefined) return replicas.slice(place).some(isLasting);
    return replicas.length > 1 && isLasting(replicas[1]!) && this.leader.handover.mayPassLead;
  }

  get #kind(): CopyKind {
    return this.settings.storage === undefined || this.#isLeavingForGood ? "temporary" : "directory";
  }

  get #traits(): ReplicaTraits {
    const { storage, directory, standing = "opened", asksForCopies = true, openedBy, isDedicated } = this.settings;
    const { voters, vote } = this.store;
    const isSeated = voters.voters.some(({ id }) => id === vote.copyId);
    const inherited = voters.copies === 0 && this.store.term === 0 && !asksForCopies ? directory?.copies : undefined;
    const isRetiring = this.settings.isRetiring?.() === true;
    const wanted = Math.max(this.settings.copies, inherited ?? 0);
    const deletions = this.settings.deletions?.().slice(-announcedDeletionsMax);
    const copies = this.leader?.copies ?? (isBinding(voters) ? voters.copies : wanted);
    return {
      rank: this.#rank,
      copies,
      wantedCopies: wanted === copies ? undefined : wanted,
      asksForCopies: asksForCopies || undefined,
      kind: this.#kind,
      openedBy,
      isDedicated,
      isOffering: this.#offer.isOpen || isRetiring || undefined,
      isRetiring: isRetiring || undefined,
      isVoter: (isSeated && isBinding(voters)) || undefined,
      deletions: deletions?.length ? deletions : undefined,
      shortage: voterShortageOf(this.leader?.voting),
      founding: this.leader?.founding,
      hasFile: storage !== undefined,
      standing: storage !== undefined || standing === "volunteer" ? standing : undefined,
      isDraining: this.state === "draining" || this.state === "released",
      damagedFiles: this.copy.journal?.damagedFiles,
    };
  }

  #announce(): void {
    this.#announced = this.#traits;
    this.#group.announce({ replica: this.#announced });
  }

  #reportVoters(): void {
    if (this.store.voters === this.#reportedVoters) return;
    this.#reportedVoters = this.store.voters;
    this.settings.directory?.votersChanged(this.#group.queue, this.store.voters);
    this.votingChanged();
  }

  async #join(): Promise<void> {
    const group = this.#group;
    this.#enter("joining");
    await group.changes.until(() => group.isReady);
    // Fetch the tombstones first. A replica that is a quorum by itself would otherwise run the jobs of a deleted queue.
    const fetching = this.store.voters.lineage === "" ? undefined : this.settings.fetchDeletions?.();
    if (fetching !== undefined) await fetching;
    const first =
      this.store.voters.lineage === "" ? this.settings.deployment?.firstRecords(group.queue, this.store) : undefined;
    const records = first && (await first);
    if (this.state !== "joining") return;
    if (records?.length) this.copy.applyAll(records);
    this.#rank = Math.max(group.schedule.clockMs(), ...group.replicas.map(({ replica }) => replica.rank + 1));
    this.#enter(this.#halfTimeAt === undefined ? "serving" : "draining");
  }

  async #drain(): Promise<void> {
    if (this.state === "serving" && this.leader?.handover.hasEmptySuccessors) {
      this.#enter("leaving");
      await this.leader.handover.fillSuccessors();
    }
    // If the earlier release relied on replicas in memory, this one asks again, because they may have ended since.
    const hasLapsed = this.state === "released" && !this.#release?.isOnDisk;
    if (hasLapsed) this.#release = undefined;
    if (hasLapsed || this.state === "serving" || this.state === "leaving") this.#enter("draining");
    await this.#askForRelease();
  }

  async #askForRelease(): Promise<void> {
    const group = this.#group;
    for (let failures = 0; isMember(this.state); failures++) {
      const { leader } = group;
      const { added } = this.#totals;
      const lastTerm = this.#lastTerm;
      // This replica was released before, and leads only because the replicas with its jobs in their files have left
      // first.
      if (this.leader !== undefined && this.copy.journal === undefined && this.#release?.added === added) return;
      const reply = await group.call(leader, { op: "release", member: group.self });
      if (reply?.ok === false && reply.isHopeless) return;
      // While the jobs are at risk the replica stays, but only for half of its timeout. A long job elsewhere must not
      // fail this drain.
      const lingerMs = reply?.ok && reply.isAtRisk ? this.waitLeftMs : 0;
      // If this replica has been the leader during the call, the two replicas may have released each other. It must
      // then ask again.
      if (reply?.ok && lingerMs === 0 && lastTerm === this.#lastTerm) {
        const isOnDisk = group.replicas.some(({ name, replica }) => replica.hasFile && name !== group.self);
        this.#release = { added, isOnDisk };
        this.#writable.isEndingMajority =
          (reply.isMajorityLeaving ?? this.isEndingMajority) && this.#traits.isVoter === true;
        if (this.state === "draining") this.#enter("released");
        return;
      }
      await group.backOff(leader, failures, lingerMs > 0 ? lingerMs : undefined);
    }
  }

  /**
   * The jobs that no other replica keeps. A replica that closes without a handover relies on the others, as after a
   * crash.
   */
  #soleJobs(): StoredJob[] {
    const { replicas, self, leader } = this.#group;
    const hasOthers = replicas.some((one) => one.name !== self);
    const release = this.#release?.added === this.#totals.added ? this.#release : undefined;
    const isHandedOver = release !== undefined && (hasOthers || release.isOnDisk);
    return isHandedOver || (hasOthers && this.#halfTimeAt === undefined) ? [] : this.copy.holdings.unsaved(leader);
  }

  /** Proposes a new term, in which this replica has yet to be elected. */
  #stand(): Leader {
    const { copy } = this;
    const known = Math.max(this.#lastTerm, highestTermOf(copy.store));
    this.#lastTerm = termAfter(known, this.#group.schedule.clockMs());
    const parts = { group: this.#group, copy, settings: this.settings, totals: this.#totals, replica: this };
    this.#writable.leader = new Leader(parts, this.#lastTerm);
    return this.leader!;
  }

  #resign(): void {
    this.leader?.end();
    if (this.leader !== undefined) this.votingChanged();
    this.#writable.leader = undefined;
    this.#heap.update(this);
  }

  #fileProgressed(): void {
    const { state, copy } = this;
    if (copy.isDisplaced && (isMember(state) || state === "joining")) this.#enter("displaced");
    else if (!copy.isDisplaced && state === "displaced") void this.#join();
    else if (copy.journal?.damagedFiles !== this.#announced?.damagedFiles && isMember(state)) this.#announce();
    if (this.copy.isOnDisk !== this.#wasOnDisk) void this.#group.greet();
    this.#wasOnDisk = this.copy.isOnDisk;
    if (isMember(this.state)) this.#reportVoters();
    this.#group.changes.notify();
    this.leader?.progressed();
  }
}
