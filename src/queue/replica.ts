/** A process that stores a queue. It follows the leader or leads, and hands its jobs over before it leaves. */

import { HearsayError } from "../api/errors.js";
import type { Writable } from "../core/writable.js";
import type { StoredFile } from "./file/queue-folder.js";
import type { Group } from "./group/group.js";
import { Leader } from "./leader/leader.js";
import type { StoredJob } from "./model/job-index.js";
import { idOf } from "./model/records.js";
import { termAfter } from "./model/versions.js";
import type { ReplicaSettings } from "./options.js";
import { type ReplicaOp, type Reply, type Request, refusal } from "./protocol/messages.js";
import { Follower } from "./replication/follower.js";
import { LocalCopy } from "./replication/local-copy.js";
import { isMember, type ReplicaState, transition } from "./replication/replica-life-cycle.js";
import type { OwnReplica, Totals } from "./replication/term.js";
import type { ReplicaRole } from "./types.js";

/** The replica of one queue in one process. */
export class Replica implements OwnReplica {
  readonly #writable: Writable<Replica> = this;
  readonly state: ReplicaState = "opening";
  readonly copy: LocalCopy;
  readonly follower: Follower;
  /** Set while this replica leads. */
  readonly leader: Leader | undefined;
  readonly settings: ReplicaSettings;
  /** Resolves when it has ended, and its file is closed. */
  readonly closed: Promise<void>;
  #markClosed!: () => void;
  readonly #group: Group;
  readonly #totals: Totals;
  #rank = 0;
  #opening: Promise<void> | undefined;
  /** The highest term that it has proposed, or has been refused for. It rises with each candidacy. */
  #lastTerm = 0;
  #wasOnDisk = true;
  /** Set once it is asked to leave: when half of its timeout is over. */
  #halfTimeAt: number | undefined;
  #handingOver: Promise<void> | undefined;
  /** Set when a leader has confirmed the handover: the jobs that this process had accepted as a leader until then. */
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
    this.follower = new Follower(group, this.copy);
  }

  get role(): ReplicaRole {
    if (this.leader !== undefined) return "leader";
    return this.follower.isFollowing || this.copy.store.size > 0 ? "follower" : "standby";
  }

  get waitLeftMs(): number {
    return Math.max(0, Math.ceil((this.#halfTimeAt ?? Number.POSITIVE_INFINITY) - this.#group.schedule.now));
  }

  /**
   * Reads the file, and joins as soon as the other members are known.
   *
   * @param replace - is called once the file is read, and returns a replica of this process whose jobs this one takes
   * @throws HearsayError `storage`
   */
  async open(replace?: () => Replica): Promise<void> {
    this.#opening = this.copy.open();
    await this.#opening;
    const before = this.state === "opening" ? replace?.() : undefined;
    if (before !== undefined) await this.#absorb(before);
    this.follower.opened();
    if (this.state === "opening") void this.#join();
  }

  /** Changes the limits and the number of copies. A leader begins a new term, because its quorum may have changed. */
  configure({ copies, maxJobs, maxBytes, needsHandover }: ReplicaSettings): void {
    const before = this.settings;
    this.#writable.settings = { ...before, copies, maxJobs, maxBytes, needsHandover };
    if (copies === before.copies && maxJobs === before.maxJobs && maxBytes === before.maxBytes) return;
    this.#resign();
    if (isMember(this.state)) this.#announce();
  }

  membersChanged(hasNewLeader: boolean): void {
    const group = this.#group;
    this.copy.clock.setAlone(group.replicas.every(({ name }) => name === group.self));
    this.copy.holdings.membersChanged(group.replicas);
    if (hasNewLeader) this.follower.endSession();
    if (group.leader?.name !== group.self || !isMember(this.state)) this.#resign();
    else (this.leader ?? this.#stand()).membersChanged();
  }

  outranked(votedTerm: number): void {
    this.#lastTerm = Math.max(this.#lastTerm, votedTerm);
    this.#resign();
    this.#stand().membersChanged();
  }

  /** Answers the leader. */
  respond(request: Request<ReplicaOp>): Reply | Promise<Reply> {
    return isMember(this.state) ? this.follower.respond(request) : refusal;
  }

  /**
   * Gives up the lead, and resolves when the jobs no longer depend on this process. It keeps serving until its end.
   *
   * @param deadline - when the caller stops waiting, by `schedule.now`
   * @param isForced - whether its file goes out of use, whatever `settings.needsHandover` says
   */
  async handOver(deadline: number, isForced = false): Promise<void> {
    if (!isForced && this.copy.isOnDisk && this.settings.needsHandover?.() === false) return;
    const halfTimeAt = (this.#group.schedule.now + deadline) / 2;
    this.#halfTimeAt = Math.min(this.#halfTimeAt ?? halfTimeAt, halfTimeAt);
    this.#handingOver ??= this.#drain().finally(() => {
      this.#handingOver = undefined;
    });
    await this.#handingOver;
  }

  /** Stops serving, and closes the file. @throws HearsayError `storage` if jobs end with this replica */
  async end(): Promise<void> {
    const { state, copy } = this;
    if (state === "ended") return;
    const { queue, hooks, schedule } = this.#group;
    const unsaved = this.#soleJobs();
    this.#enter("ended");
    // The caller of `open` gets its error.
    if (state === "opening") await this.#opening?.catch(() => {});
    await copy.close();
    this.#markClosed();
    if (unsaved.length === 0 || copy.isOnDisk || copy.journal?.lock === "taken" || schedule.isEnded) return;
    const why = copy.journal?.error?.message ?? "this replica has no file";
    const message = `${unsaved.length} ${unsaved.length === 1 ? "job" : "jobs"} of the queue ${JSON.stringify(queue)} could not be saved: no other replica has taken over, and ${why}`;
    const lost = { map: queue, keys: unsaved.map(({ record }) => idOf(record)) };
    hooks.emit({ type: "storage", path: this.settings.storage?.path ?? "", message, lost });
    throw new HearsayError("storage", message);
  }

  /** The other file is deleted once this one has its jobs. It would otherwise bring them back at the next start. */
  async #absorb(before: Replica): Promise<void> {
    before.#enter("ended");
    this.#group.announce({ replica: undefined });
    this.copy.absorb(before.copy.store);
    await this.copy.journal?.rewrite();
    if (this.copy.isOnDisk) (before.settings.storage as StoredFile | undefined)?.deleteOnClose();
    await before.copy.close();
    before.#markClosed();
  }

  #enter(state: ReplicaState): void {
    const before = this.state;
    this.#writable.state = transition(before, state);
    if (!isMember(state)) this.#resign();
    if (state === "displaced") {
      this.follower.endSession();
      this.#release = undefined;
      this.#group.announce({ replica: undefined });
    } else if (state === "serving" || (state === "draining" && before !== "released")) {
      this.#announce();
    }
  }

  #announce(): void {
    const { copies, storage } = this.settings;
    const isDraining = this.state === "draining" || this.state === "released";
    this.#group.announce({ replica: { rank: this.#rank, copies, hasFile: storage !== undefined, isDraining } });
  }

  async #join(): Promise<void> {
    const group = this.#group;
    this.#enter("joining");
    await group.changes.until(() => group.isReady);
    if (this.state !== "joining") return;
    this.#rank = Math.max(group.schedule.clockMs(), ...group.replicas.map(({ replica }) => replica.rank + 1));
    this.#enter(this.#halfTimeAt === undefined ? "serving" : "draining");
  }

  async #drain(): Promise<void> {
    if (this.state === "serving" && this.leader?.handover.hasEmptySuccessors) {
      this.#enter("leaving");
      await this.leader.handover.fillSuccessors();
    }
    // Copies in memory may have gone since an earlier release.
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
      // It leads only because the replicas that have its jobs in their files have left first.
      if (this.leader !== undefined && this.copy.journal === undefined && this.#release?.added === added) return;
      const reply = await group.call(leader, { op: "release", member: group.self });
      if (reply?.ok === false && reply.isHopeless) return;
      // A long job elsewhere must not make this drain time out.
      const lingerMs = reply?.ok && reply.isAtRisk ? this.waitLeftMs : 0;
      // If it has led meanwhile, it may have released the very replica that releases it now.
      if (reply?.ok && lingerMs === 0 && lastTerm === this.#lastTerm) {
        const isOnDisk = group.replicas.some(({ name, replica }) => replica.hasFile && name !== group.self);
        this.#release = { added, isOnDisk };
        if (this.state === "draining") this.#enter("released");
        return;
      }
      await group.backOff(leader, failures, lingerMs > 0 ? lingerMs : undefined);
    }
  }

  /** The jobs that no other replica keeps. One that closes without a handover counts on the others, as after a crash. */
  #soleJobs(): StoredJob[] {
    const { replicas, self, leader } = this.#group;
    const hasOthers = replicas.some(({ name }) => name !== self);
    const release = this.#release?.added === this.#totals.added ? this.#release : undefined;
    const isHandedOver = release !== undefined && (hasOthers || release.isOnDisk);
    return isHandedOver || (hasOthers && this.#halfTimeAt === undefined) ? [] : this.copy.holdings.unsaved(leader);
  }

  /** Begins a term, for which the new leader has yet to be elected. */
  #stand(): Leader {
    const { copy } = this;
    const known = Math.max(this.#lastTerm, copy.store.vote.term, copy.store.term);
    this.#lastTerm = termAfter(known, this.#group.schedule.clockMs());
    const parts = { group: this.#group, copy, settings: this.settings, totals: this.#totals, replica: this };
    this.#writable.leader = new Leader(parts, this.#lastTerm);
    return this.leader!;
  }

  #resign(): void {
    this.leader?.end();
    this.#writable.leader = undefined;
  }

  #fileProgressed(): void {
    const { state, copy } = this;
    if (copy.isDisplaced && (isMember(state) || state === "joining")) this.#enter("displaced");
    else if (!copy.isDisplaced && state === "displaced") void this.#join();
    if (this.copy.isOnDisk !== this.#wasOnDisk) void this.#group.greet();
    this.#wasOnDisk = this.copy.isOnDisk;
    this.#group.changes.notify();
    this.leader?.changed();
  }
}
