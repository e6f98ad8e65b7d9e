/** A process that stores a queue. It follows the leader or leads, and hands its jobs over before it leaves. */
import { HearsayError } from "../api/errors.js";
import type { Group } from "./group/group.js";
import { fits, isOutdated, whyOutdated, whyTooLarge } from "./group/members.js";
import { Leader } from "./leader/leader.js";
import type { StoredJob } from "./model/job-index.js";
import { type RecordSource, sourceOf, takeBulkPage } from "./model/pages.js";
import { idOf, type JobKey, type QueueRecord } from "./model/records.js";
import { recordsOf } from "./model/store.js";
import type { ReplicaSettings } from "./options.js";
import {
  type ReplicaRequest,
  type Reply,
  refusal,
  type StreamPosition,
  type WithRecords,
} from "./protocol/messages.js";
import { LocalCopy } from "./replication/local-copy.js";
import { isMember, type ReplicaState, transition } from "./replication/replica-life-cycle.js";
import type { OwnReplica, Totals } from "./replication/term.js";
import type { ReplicaRole } from "./types.js";

/** After this wait for its own replica, a producer resends its jobs, so that any follower can confirm them. */
const ownCopyTimeoutMs = 250;

interface Session {
  readonly name: string;
  /** What is left of the reply to `open` or `fetch`. */
  listing: RecordSource;
  /** The jobs that `open` has listed, and how many of the first of them the leader is known to have. */
  listed: readonly StoredJob[];
  merged: number;
  isFollowing: boolean;
  /** The leader's position up to which this replica counts as a copy. */
  position: number;
}

function summaryOf({ record: { producer, seq }, state, attributes }: StoredJob): QueueRecord[] {
  const summary: QueueRecord[] = [state ?? { type: "key", producer, seq }];
  return attributes === undefined ? summary : summary.concat(attributes.records());
}

/** The replica of one queue in one process. */
export class Replica implements OwnReplica {
  /** Read-only outside. */
  state: ReplicaState = "opening";
  readonly copy: LocalCopy;
  /** Set while this replica leads. Read-only outside. */
  leader: Leader | undefined;
  readonly #group: Group;
  readonly #settings: ReplicaSettings;
  readonly #totals: Totals;
  #rank = 0;
  #session: Session | undefined;
  #opening: Promise<void> | undefined;
  /** The last leader that was reported as unable to take over. */
  #reportedLeader: string | undefined;
  #terms = 0;
  #wasOnDisk = true;
  /** Set once it is asked to leave: when half of its timeout is over. */
  #halfTimeAt: number | undefined;
  #handingOver: Promise<void> | undefined;
  /** Set when a leader has confirmed the handover: the jobs that this process had accepted as a leader until then. */
  #release: { readonly added: number; readonly isOnDisk: boolean } | undefined;

  constructor(group: Group, settings: ReplicaSettings, totals: Totals) {
    this.#group = group;
    this.#settings = settings;
    this.#totals = totals;
    this.copy = new LocalCopy(
      group,
      settings,
      () => this.#fileProgressed(),
      () => this.leader?.clockStepped(),
    );
  }

  get role(): ReplicaRole {
    if (this.leader !== undefined) return "leader";
    return this.#session?.isFollowing || this.copy.store.size > 0 ? "follower" : "standby";
  }

  get patienceMs(): number {
    return Math.max(0, Math.ceil((this.#halfTimeAt ?? Number.POSITIVE_INFINITY) - this.#group.schedule.now));
  }

  /** Reads the file, and joins as soon as the other members are known. @throws HearsayError `storage` */
  async open(): Promise<void> {
    this.#opening = this.copy.open();
    await this.#opening;
    if (this.state === "opening") void this.#join();
  }

  membersChanged(hasNewLeader: boolean): void {
    const group = this.#group;
    this.copy.clock.setAlone(group.replicas.every(({ name }) => name === group.self));
    this.copy.custody.membersChanged(group.replicas);
    if (hasNewLeader) this.#session = undefined;
    if (group.leader?.name !== group.self || !isMember(this.state)) this.#resign();
    else {
      if (this.leader === undefined) this.#terms++;
      this.leader ??= new Leader(group, this.copy, this.#settings, this.#totals, this);
      this.leader.membersChanged();
    }
  }

  /** Answers the leader. */
  respond({
    op,
    session: name,
    now,
    position = -1,
    lacksFrom,
    records = [],
  }: ReplicaRequest & WithRecords): Reply | Promise<Reply> {
    const { store } = this.copy;
    if (!isMember(this.state)) return refusal;
    const leader = this.#group.leader!;
    if (store.isExtended && isOutdated(leader)) return this.#refuseLeader(whyOutdated(leader));
    if (op === "open") {
      store.renewIfCleared(this.copy.now);
      const listing = sourceOf(store.snapshot(summaryOf, !isOutdated(leader)));
      this.#session = { name, listing, listed: store.jobs(), merged: 0, isFollowing: false, position: -1 };
    }
    const session = this.#session;
    if (session?.name !== name) return refusal;
    if (op === "append") return this.#append(session, records, now, position);
    if (lacksFrom !== undefined) this.#noteMerged(session, lacksFrom);
    if (op === "fetch") {
      const jobs = records.flatMap((key) => (key.type === "key" && store.get(key)) || []);
      session.listing = sourceOf(jobs.flatMap(recordsOf));
    }
    const page = takeBulkPage(session.listing, this.#group.pageBytes).filter(
      (record) => record.type !== "event" || fits(record, leader),
    );
    const oversized = page.find((record) => !fits(record, leader));
    if (oversized !== undefined) return this.#refuseLeader(whyTooLarge(oversized, leader));
    return {
      ok: true,
      records: page,
      hasMore: session.listing.first !== undefined,
      now: store.isBlank ? undefined : this.copy.now,
      claimedNow: this.copy.clock.claimed,
    };
  }

  /** Waits until this replica has the leader's changes up to a position, on disk if it has a file. */
  reaches({ session, position }: StreamPosition): Promise<boolean> {
    const isReached = (): boolean => this.#session?.name === session && this.#session.position >= position;
    return this.#group.changes.until(isReached, ownCopyTimeoutMs);
  }

  /**
   * Gives up the lead, and resolves when the jobs no longer depend on this process. It keeps serving until its end.
   *
   * @param deadline - when the caller stops waiting, by `schedule.now`
   */
  async handOver(deadline: number): Promise<void> {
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
    if (unsaved.length === 0 || copy.isOnDisk || copy.journal?.lock === "taken" || schedule.isEnded) return;
    const why = copy.journal?.error?.message ?? "this replica has no file";
    const message = `${unsaved.length} ${unsaved.length === 1 ? "job" : "jobs"} of the queue ${JSON.stringify(queue)} could not be saved: no other replica has taken over, and ${why}`;
    const lost = { map: queue, keys: unsaved.map(({ record }) => idOf(record)) };
    hooks.emit({ type: "storage", path: this.#settings.storage?.path ?? "", message, lost });
    throw new HearsayError("storage", message);
  }

  #enter(state: ReplicaState): void {
    const before = this.state;
    this.state = transition(before, state);
    if (!isMember(state)) this.#resign();
    if (state === "displaced") {
      this.#session = this.#release = undefined;
      this.#group.announce({ replica: undefined });
    } else if (state === "serving" || (state === "draining" && before !== "released")) {
      const { copies, storage } = this.#settings;
      const isDraining = state === "draining";
      this.#group.announce({ replica: { rank: this.#rank, copies, hasFile: storage !== undefined, isDraining } });
    }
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
      const terms = this.#terms;
      // It leads only because the replicas that have its jobs in their files have left first.
      if (this.leader !== undefined && this.copy.journal === undefined && this.#release?.added === added) return;
      const reply = await group.call(leader, { op: "release", member: group.self });
      if (reply?.isHopeless) return;
      // A long job elsewhere must not make this drain time out.
      const lingerMs = reply?.isAtRisk ? this.patienceMs : 0;
      // If it has led meanwhile, it may have released the very replica that releases it now.
      if (reply?.ok && lingerMs === 0 && terms === this.#terms) {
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
    return isHandedOver || (hasOthers && this.#halfTimeAt === undefined) ? [] : this.copy.custody.unsaved(leader);
  }

  /** The leader fetches jobs in the order of the listing, so it has all before the first that it lacks. */
  #noteMerged(session: Session, lacksFrom: JobKey): void {
    const { store, custody } = this.copy;
    const { some } = custody.of(this.#group.leader!);
    const end = session.listed.indexOf(store.get(lacksFrom)!, session.merged);
    for (; session.merged < end; session.merged++) some.add(session.listed[session.merged]!);
  }

  #append(session: Session, records: readonly QueueRecord[], now: number, position: number): Reply | Promise<Reply> {
    const { copy } = this;
    // A request is never early, so the highest reading is the most accurate one. But until the first job, the
    // leader may still set its clock back to that of a replica with jobs.
    if (!session.isFollowing || copy.store.isBlank || now > copy.now) copy.setClock(now);
    session.isFollowing = records[0]?.type !== "clear";
    for (const record of records) copy.apply(record);
    // The leader sends records only after it has merged all of this replica's.
    copy.custody.of(this.#group.leader!).setBelow(copy.store.arrivals);
    session.listed = [];
    const { changes } = this.#group;
    const confirm = (ok: boolean): Reply => {
      const reason = copy.journal?.error?.message;
      session.position = ok && reason === undefined ? position : -1;
      changes.notify();
      return { ok, reason, claimedNow: copy.clock.claimed };
    };
    return copy.journal === undefined ? confirm(true) : changes.until(copy.flush()).then(confirm);
  }

  /** The leader can't receive what this replica has. That is reported once for each leader. */
  #refuseLeader(reason: string): Reply {
    const { queue, hooks, leader } = this.#group;
    if (this.#reportedLeader !== leader!.name) {
      this.#reportedLeader = leader!.name;
      const message = `the leader of the queue ${JSON.stringify(queue)} cannot take over, because ${reason}`;
      hooks.emit({ type: "storage", path: "", message });
    }
    return refusal;
  }

  #resign(): void {
    this.leader?.end();
    this.leader = undefined;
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
