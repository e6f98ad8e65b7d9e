/** A process that stores a queue. It follows the leader or leads, and hands its jobs over before it leaves. */
import { HearsayError } from "../../api/errors.js";
import type { StoredJob } from "../jobs/job-index.js";
import { Leader } from "../leader.js";
import { type ReplicaRequest, type Reply, refusal, type StreamPosition, type WithRecords } from "../messages.js";
import type { ReplicaSettings } from "../options.js";
import { type RecordSource, sourceOf, takePage } from "../pages.js";
import { idOf, type QueueRecord } from "../records.js";
import type { ReplicaRole } from "../types.js";
import type { Group } from "./group.js";
import { LocalCopy } from "./local-copy.js";
import { fits, type ReplicaTraits, whyTooLarge } from "./members.js";
import { recordsOf } from "./store.js";
import type { Totals } from "./term.js";

/** After this wait for its own replica, a producer resends its jobs, so that any follower can confirm them. */
const ownCopyTimeoutMs = 250;

interface Session {
  readonly name: string;
  /** What is left of the reply to `open` or `fetch`. */
  listing: RecordSource;
  isFollowing: boolean;
  /** The leader's position up to which this replica counts as a copy. */
  position: number;
}

function summaryOf({ record: { producer, seq }, state }: StoredJob): QueueRecord[] {
  return [state ?? { type: "key", producer, seq }];
}

/** The replica of one queue in one process. */
export class Replica {
  readonly copy: LocalCopy;
  /** Set while this replica leads. Read-only outside. */
  leader: Leader | undefined;
  readonly #group: Group;
  readonly #settings: ReplicaSettings;
  readonly #totals: Totals;
  #traits: ReplicaTraits | undefined;
  #session: Session | undefined;
  #opening: Promise<void> | undefined;
  /** The last leader whose payload limit was reported as too low. */
  #reportedLeader: string | undefined;
  #terms = 0;
  #wasOnDisk = true;
  #isDraining = false;
  /** Until then it stays while the other copies are at risk. A long job elsewhere must not make its drain time out. */
  #lingerUntil = Number.POSITIVE_INFINITY;
  #isEnded = false;
  /** Set when a leader has confirmed the handover: the jobs that this process had accepted as a leader until then. */
  #release: { readonly added: number; readonly isOnDisk: boolean } | undefined;

  constructor(group: Group, settings: ReplicaSettings, totals: Totals) {
    this.#group = group;
    this.#settings = settings;
    this.#totals = totals;
    this.copy = new LocalCopy(
      group,
      settings.storage,
      () => this.#fileProgressed(),
      () => this.leader?.clockStepped(),
    );
  }

  get role(): ReplicaRole {
    if (this.leader !== undefined) return "leader";
    return this.#session?.isFollowing || this.copy.store.size > 0 ? "follower" : "standby";
  }

  /** Reads the file, and joins as soon as the other members are known. @throws HearsayError `storage` */
  async open(): Promise<void> {
    const group = this.#group;
    this.#opening = this.copy.open();
    await this.#opening;
    void group.changes.until(() => group.isReady).then(() => this.#announce());
  }

  membersChanged(hasNewLeader: boolean): void {
    const group = this.#group;
    this.copy.clock.setAlone(group.replicas.every(({ name }) => name === group.self));
    if (hasNewLeader) this.#session = undefined;
    if (group.leader?.name !== group.self || this.#isEnded) this.#resign();
    else {
      if (this.leader === undefined) this.#terms++;
      this.leader ??= new Leader(group, this.copy, this.#settings, this.#totals, () => this.#release !== undefined);
      this.leader.membersChanged();
    }
  }

  /** Answers the leader. */
  respond({
    op,
    session: name,
    now,
    position = -1,
    records = [],
  }: ReplicaRequest & WithRecords): Reply | Promise<Reply> {
    const { store } = this.copy;
    if (this.#traits === undefined || this.#isEnded) return refusal;
    if (op === "open")
      this.#session = { name, listing: sourceOf(store.snapshot(summaryOf)), isFollowing: false, position: -1 };
    const session = this.#session;
    if (session?.name !== name) return refusal;
    if (op === "append") return this.#append(session, records, now, position);
    if (op === "fetch") {
      const jobs = records.flatMap((key) => (key.type === "key" && store.get(key)) || []);
      if (!this.#fitLeader(jobs)) return refusal;
      session.listing = sourceOf(jobs.flatMap(recordsOf));
    }
    const page = takePage(session.listing, this.#group.pageBytes);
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
    const group = this.#group;
    this.#lingerUntil = Math.min(this.#lingerUntil, (group.schedule.now + deadline) / 2);
    if (!this.#isDraining) {
      this.#isDraining = true;
      if (this.#traits !== undefined) this.#announce();
    }
    // Copies in memory may have gone since an earlier release.
    if (!this.#release?.isOnDisk) this.#release = undefined;
    for (let failures = 0; !this.#isEnded && this.#traits !== undefined; failures++) {
      const { leader } = group;
      const { added } = this.#totals;
      const terms = this.#terms;
      if (this.leader !== undefined && this.copy.journal === undefined && this.#release?.added === added) return;
      const reply = await group.call(leader, { op: "release", member: group.self });
      const lingerMs = reply?.isAtRisk ? Math.ceil(this.#lingerUntil - group.schedule.now) : 0;
      // If it has led meanwhile, it may have released the very replica that releases it now.
      if (reply?.ok && lingerMs <= 0 && terms === this.#terms) {
        this.#release = {
          added,
          isOnDisk: group.replicas.some(({ name, replica }) => replica.hasFile && name !== group.self),
        };
        return;
      }
      await group.backOff(leader, failures, lingerMs > 0 ? lingerMs : undefined);
    }
  }

  /** Stops serving, and closes the file. @throws HearsayError `storage` if jobs end with this replica */
  async end(): Promise<void> {
    if (this.#isEnded) return;
    const { store, journal } = this.copy;
    const { queue, hooks, schedule } = this.#group;
    const isHeldElsewhere = this.#isHeldElsewhere;
    this.#isEnded = true;
    this.#resign();
    // The caller of `open` gets its error.
    if (this.#traits === undefined) await this.#opening?.catch(() => {});
    await this.copy.close();
    if (store.size === 0 || this.copy.isOnDisk || isHeldElsewhere || schedule.isEnded) return;
    const why = journal?.error?.message ?? "this replica has no file";
    const message = `${store.size} ${store.size === 1 ? "job" : "jobs"} of the queue ${JSON.stringify(queue)} could not be saved: no other replica has taken over, and ${why}`;
    const lost = { map: queue, keys: store.jobs().map(({ record }) => idOf(record)) };
    hooks.emit({ type: "storage", path: this.#settings.storage?.path ?? "", message, lost });
    throw new HearsayError("storage", message);
  }

  get #isHeldElsewhere(): boolean {
    const { replicas, self } = this.#group;
    const hasOthers = replicas.some(({ name }) => name !== self);
    if (!this.#isDraining) return hasOthers;
    return this.#release?.added === this.#totals.added && (hasOthers || this.#release.isOnDisk);
  }

  #append(session: Session, records: readonly QueueRecord[], now: number, position: number): Reply | Promise<Reply> {
    const { copy } = this;
    // A request is never early, so the highest reading is the most accurate one. But until the first job, the
    // leader may still set its clock back to that of a replica with jobs.
    if (!session.isFollowing || copy.store.isBlank || now > copy.now) copy.setClock(now);
    session.isFollowing = records[0]?.type !== "clear";
    for (const record of records) copy.apply(record);
    const { changes } = this.#group;
    const confirm = (ok: boolean): Reply => {
      const reason = copy.journal?.error?.message;
      session.position = ok && reason === undefined ? position : -1;
      changes.notify();
      return { ok, reason, claimedNow: copy.clock.claimed };
    };
    return copy.journal === undefined ? confirm(true) : changes.until(copy.flush()).then(confirm);
  }

  /** Whether the leader can receive these jobs. If not, that is reported. */
  #fitLeader(jobs: readonly StoredJob[]): boolean {
    const { queue, hooks } = this.#group;
    const leader = this.#group.leader!;
    const job = jobs.find(({ record }) => !fits(record, leader));
    if (job !== undefined && this.#reportedLeader !== leader.name) {
      this.#reportedLeader = leader.name;
      const message = `the leader of the queue ${JSON.stringify(queue)} cannot take over, because ${whyTooLarge(job.record, leader)}`;
      hooks.emit({ type: "storage", path: "", message });
    }
    return job === undefined;
  }

  #announce(): void {
    if (this.#isEnded) return;
    const { replicas, schedule } = this.#group;
    const rank = this.#traits?.rank ?? Math.max(schedule.clockMs(), ...replicas.map(({ replica }) => replica.rank + 1));
    const { copies, storage } = this.#settings;
    this.#traits = { rank, copies, hasFile: storage !== undefined, isDraining: this.#isDraining };
    this.#group.announce({ replica: this.#traits });
  }

  #resign(): void {
    this.leader?.end();
    this.leader = undefined;
  }

  #fileProgressed(): void {
    if (this.copy.isOnDisk !== this.#wasOnDisk) void this.#group.greet();
    this.#wasOnDisk = this.copy.isOnDisk;
    this.#group.changes.notify();
    this.leader?.changed();
  }
}
