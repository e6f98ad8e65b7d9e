/** The replica that orders a queue's changes. It answers producers, operators and members that leave. */
import { Condition } from "../condition.js";
import type { Group } from "../group.js";
import type { LocalCopy } from "../local-copy.js";
import { type FailedCursor, type LeaderRequest, type Reply, refusal, type WithRecords } from "../messages.js";
import type { ReplicaSettings } from "../options.js";
import { sourceOf, takePage } from "../pages.js";
import { contentBytes, idOf, type JobKey, type QueueRecord } from "../records.js";
import { recordsOf } from "../store.js";
import type { QueueStatus, ReplicaStatus } from "../types.js";
import { Replication } from "./replication.js";
import { Scheduler } from "./scheduler.js";
import type { Term, Totals } from "./term.js";
import { done, isRetriedSince, retried } from "./transitions.js";

/** How long a request waits for the leader to become ready, before its sender is told to try again. */
const holdMs = 1_000;
/** The same for the last step of a handover, which a slow link or disk must be able to finish. */
const handoverHoldMs = 20_000;
/** A new replica counts as ready before its announcement has spread, so the last one waits this long for it. */
const successorMs = 2_000;

type Change = Omit<Reply, "ok">;
type FailedAt = Omit<FailedCursor, "until">;

function compareFailures(one: FailedAt, other: FailedAt): number {
  return (
    one.at - other.at ||
    (one.producer === other.producer ? one.seq - other.seq : one.producer < other.producer ? -1 : 1)
  );
}

/** One term of a leader. */
export class Leader implements Term {
  readonly group: Group;
  readonly copy: LocalCopy;
  readonly settings: ReplicaSettings;
  readonly totals: Totals;
  readonly changes: Condition;
  readonly changed: () => void;
  readonly #replication: Replication;
  readonly #scheduler: Scheduler;
  #successorWait: Promise<boolean> | undefined;
  readonly #isReleased: () => boolean;

  /** @param isReleased - whether this replica has handed over, and may leave at any time */
  constructor(group: Group, copy: LocalCopy, settings: ReplicaSettings, totals: Totals, isReleased: () => boolean) {
    this.#isReleased = isReleased;
    this.group = group;
    this.copy = copy;
    this.settings = settings;
    this.totals = totals;
    this.changes = new Condition(group.schedule);
    this.#replication = new Replication(this);
    this.#scheduler = new Scheduler(this, this.#replication);
    this.changed = group.schedule.once(() => {
      if (this.changes.isEnded) return;
      this.#replication.assignDuties();
      this.#scheduler.run();
      this.changes.notify();
    });
  }

  write(record: QueueRecord): boolean {
    return this.#replication.write(record);
  }

  isBusy(member: string): boolean {
    return (this.#scheduler.links.get(member)?.attempts.size ?? 0) > 0;
  }

  merged(): void {
    this.#replication.merged();
    this.#scheduler.merged();
    this.changed();
  }

  membersChanged(): void {
    this.#replication.membersChanged();
    this.#scheduler.membersChanged();
    this.changed();
  }

  end(): void {
    this.#replication.end();
    this.#scheduler.end();
    this.changes.end();
  }

  respond(request: LeaderRequest & WithRecords, from: string): Reply | Promise<Reply> {
    switch (request.op) {
      case "add":
        // Another process can wait for the next replica. This one's handlers must finish, and its drain reports the loss.
        if (this.#isLast && !this.#isOnDisk && from !== this.group.leader!.id)
          return { ok: false, reason: "all its replicas are shutting down" };
        return this.#change(
          () => this.#add(request.records ?? [], new Set(request.resent)),
          request.isFirstTry ? from : undefined,
        );
      case "retry":
        return this.#change(() => this.#retry(request.key, request.version));
      case "remove":
        return this.#change(() => this.#remove(request.key));
      case "pause":
      case "resume":
        return this.#change(() => this.#setPaused(request.op === "pause"));
      case "status":
        return this.#read(() => ({ status: this.status() }));
      case "failed":
        return this.#read(() => this.#failedPage(request.cursor));
      case "release":
        return this.#release(request.member);
      case "hello":
        this.#replication.linkTo(request.member)?.greeted();
        this.#scheduler.links.get(request.member)?.greeted();
        this.changed();
        return { ok: true };
      case "report": {
        const link = this.#scheduler.links.get(request.member);
        if (!link?.isReconciled || link.session !== request.session) return refusal;
        link.takeResults(request.records);
        return { ok: true };
      }
      default:
        return refusal;
    }
  }

  status(): QueueStatus {
    const { store, now, journal } = this.copy;
    const { copies, maxJobs, maxBytes } = this.settings;
    const replicas = this.group.replicas.map(
      ({ name, id, address, replica: { hasFile, isDraining } }): ReplicaStatus => {
        const link = this.#replication.linkTo(name);
        const role = link === undefined ? "leader" : link.isSynced || link.duty === "hold" ? "follower" : "standby";
        return { id, address, role, hasFile, isSynced: link?.isHealthy ?? journal?.error === undefined, isDraining };
      },
    );
    return {
      name: this.group.queue,
      leader: replicas[0]!.id,
      isPaused: store.pause.isPaused,
      counts: store.index.counts,
      oldestWaitingMs: Math.max(0, now - store.index.oldestDueAt),
      totals: { ...this.totals },
      bytes: store.bytes,
      maxJobs,
      maxBytes,
      copies,
      missingCopies: this.#replication.missingCopies,
      replicas,
      workers: this.#scheduler.workers.length,
    };
  }

  /** A draining replica leads only if all replicas drain. */
  get #isLast(): boolean {
    return this.group.leader?.replica.isDraining === true;
  }

  get #isOnDisk(): boolean {
    return this.copy.isOnDisk || this.#replication.links.some((link) => link.isHealthy && link.member.replica.hasFile);
  }

  async #read(read: () => Change): Promise<Reply> {
    const isReady = await this.changes.until(() => this.#scheduler.isReconciled, holdMs);
    return isReady && !this.changes.isEnded ? { ok: true, ...read() } : refusal;
  }

  /** @param producer - the peer that has asked, if it may confirm a copy of its own */
  async #change(apply: () => Change, producer?: string): Promise<Reply> {
    const replication = this.#replication;
    const isReady = (): boolean => replication.isReconciled && replication.missingCopies === 0;
    // A shortage of replicas can last, and a held change would take effect after its caller has given up.
    const isHopeless = (): boolean =>
      this.group.replicas.length < this.settings.copies || replication.fileError !== undefined;
    if (!isReady()) await this.changes.until(() => isReady() || isHopeless(), holdMs);
    if (this.changes.isEnded || !isReady()) return { ok: false, reason: this.#whyUnready };
    const change = apply();
    // So the start of a new job shares its write.
    this.#scheduler.run();
    const voter = producer === undefined ? undefined : replication.soleVoter(producer);
    const awaits = voter && (await replication.commitWith(voter));
    if (awaits !== undefined) return { ok: true, ...change, awaits };
    if (await replication.commit()) return { ok: true, ...change };
    return { ...change, ok: false, reason: this.#whyUnready };
  }

  get #whyUnready(): string {
    const { fileError, links } = this.#replication;
    return fileError ?? links.find((link) => link.sizeError)?.sizeError ?? "its replicas are still synchronizing";
  }

  #add(records: readonly QueueRecord[], resent: ReadonlySet<number>): Change {
    const { store, now } = this.copy;
    const { maxJobs, maxBytes } = this.settings;
    const refused: Record<number, string> = {};
    let reason: string | undefined;
    for (const record of records) {
      if (record.type !== "job" || store.knows(record)) continue;
      const duplicate = store.index.withDedupeKey(record.dedupeKey);
      const isFull = store.size >= maxJobs || store.bytes + contentBytes(record) > maxBytes;
      if (duplicate !== undefined) refused[record.seq] = idOf(duplicate.record);
      // `busy` promises that the job will not run, and an unreachable replica may have a resent one.
      else if (isFull && !resent.has(record.seq)) {
        refused[record.seq] = "";
        reason ??= `it has ${store.size} jobs (${store.index.failed.size} failed) and ${store.bytes} bytes; maxJobs is ${maxJobs}, and maxBytes is ${maxBytes}`;
      } else {
        this.write({ ...record, addedAt: now, dueAt: now + record.dueAt });
        this.totals.added++;
      }
    }
    // Only new jobs make the completion records grow, so no timer is needed.
    for (const record of store.expirations(now)) this.write(record);
    return { isApplied: true, refused, reason };
  }

  /** A compare-and-set, because a resent request may find that the job has failed again. */
  #retry(key: JobKey, version: number | undefined): Change {
    const job = this.copy.store.get(key);
    if (job?.state?.phase !== "failed") return { isApplied: false };
    if (version === undefined) return { version: job.state.version };
    return { isApplied: !isRetriedSince(job, version) && this.write(retried(job, this.copy.now)) };
  }

  #remove(key: JobKey): Change {
    for (const link of this.#scheduler.links.values()) link.cancel(key);
    return { isApplied: this.copy.store.get(key) !== undefined && this.write(done(key, this.copy.now)) };
  }

  /** The version follows the clock, so that the later call wins when a partition heals. */
  #setPaused(isPaused: boolean): Change {
    this.write({ type: "pause", version: Math.max(this.copy.store.pause.version + 1, this.copy.now), isPaused });
    return {};
  }

  #failedPage(cursor: FailedCursor | undefined): Change {
    const { store, now } = this.copy;
    const jobs = [...store.index.failed]
      .filter(({ state }) => cursor === undefined || (state!.at <= cursor.until && compareFailures(state!, cursor) > 0))
      .sort((one, other) => compareFailures(one.state!, other.state!));
    function* all(): Iterable<QueueRecord> {
      for (const job of jobs) yield* recordsOf(job);
    }
    const source = sourceOf(all());
    const records = takePage(source, this.group.pageBytes);
    return { records, hasMore: source.first !== undefined, now, until: cursor?.until ?? jobs.at(-1)?.state?.at };
  }

  /** Confirms that a draining replica may leave. */
  async #release(member: string): Promise<Reply> {
    const { size, pause } = this.copy.store;
    if (member === this.group.self && (size > 0 || pause.isPaused)) {
      // A successor ends this term. Without the wait, the jobs would stay behind in this replica's file.
      this.#successorWait ??= this.changes.until(() => !this.group.mayGrow, successorMs);
      await this.#successorWait;
    }
    const replication = this.#replication;
    const isMerged = (): boolean =>
      this.#scheduler.isReconciled && (member === this.group.self || replication.linkTo(member)?.isReconciled === true);
    // Workers that shut down together with the last replicas have nobody else to give their results to.
    const awaitsResults = (): boolean =>
      [...this.#scheduler.links.values()].some((link) => link.member.worker === "stopped" && link.attempts.size > 0);
    // Only the leader waits for a new replica, which a supervisor may not start until an old one has exited.
    const isKept = (): boolean => this.#isOnDisk || (member !== this.group.self && !this.#isReleased());
    const isSafe = (): boolean =>
      isMerged() &&
      replication.linkTo(member)?.member.replica.isDraining !== false &&
      (!this.#isLast || this.copy.store.size === 0 || (isKept() && !awaitsResults()));
    if (!(await this.changes.until(isSafe, holdMs))) return refusal;
    const ok = (await this.changes.until(replication.handover(), handoverHoldMs)) && isSafe();
    return { ok, isAtRisk: member !== this.group.self && !this.#isOnDisk && replication.isAtRisk };
  }
}
