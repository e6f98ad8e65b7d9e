/** The replica that orders a queue's changes. It joins replication with job semantics, and routes requests to them. */

import { Condition } from "../group/condition.js";
import type { Group } from "../group/group.js";
import { isOutdated, whyOutdated } from "../group/members.js";
import { idOf, type QueueRecord } from "../model/records.js";
import type { ReplicaSettings } from "../options.js";
import {
  type Change,
  type CommandsRequest,
  type LeaderRequest,
  type Reply,
  refusal,
  type WithRecords,
} from "../protocol/messages.js";
import { Handover } from "../replication/handover.js";
import type { LocalCopy } from "../replication/local-copy.js";
import { Replication } from "../replication/replication.js";
import { holdMs, type OwnReplica, type Term, type Totals } from "../replication/term.js";
import type { QueueStatus, ReplicaStatus } from "../types.js";
import { Admission } from "./admission.js";
import { Executor } from "./commands/executor.js";
import { ExportPages } from "./commands/export-pages.js";
import { Importer } from "./commands/importer.js";
import { jobChanges } from "./commands/job-changes.js";
import { jobReads } from "./commands/job-reads.js";
import { LeaderClaims } from "./commands/leader-claims.js";
import { queueCommands } from "./commands/queue-commands.js";
import { EventSource } from "./event-source.js";
import { JobWriter } from "./job-writer.js";
import { resolveKeyConflicts } from "./key-conflicts.js";
import { Limits } from "./limits.js";
import { Operations } from "./operations.js";
import { Retainer } from "./retention.js";
import { Scheduler } from "./scheduler.js";
import { Schedules } from "./schedules.js";

/** One term of a leader. */
export class Leader implements Term {
  readonly group: Group;
  readonly copy: LocalCopy;
  readonly settings: ReplicaSettings;
  readonly totals: Totals;
  readonly replica: OwnReplica;
  readonly handover: Handover;
  readonly changes: Condition;
  readonly changed: () => void;
  readonly #replication: Replication;
  readonly #scheduler: Scheduler;
  readonly #operations: Operations;
  readonly #admission: Admission;
  readonly #executor: Executor;
  readonly #importer: Importer;
  readonly #events = new EventSource(this);
  readonly #exports = new ExportPages(this);

  constructor(group: Group, copy: LocalCopy, settings: ReplicaSettings, totals: Totals, replica: OwnReplica) {
    this.replica = replica;
    this.group = group;
    this.copy = copy;
    this.settings = settings;
    this.totals = totals;
    this.changes = new Condition(group.schedule);
    this.#replication = new Replication(this);
    const writer = new JobWriter(this, this.#events, {
      onRemove: (job) => this.#scheduler.cancel(job),
      onKeyedJobTaken: (job) => schedules.onTaken(job),
    });
    const retainer = new Retainer(writer);
    const limits = new Limits(writer);
    const schedules: Schedules = new Schedules(writer, retainer);
    this.#scheduler = new Scheduler({
      writer,
      retainer,
      limits,
      replication: this.#replication,
      isWindingDown: () => this.handover.isLast && this.handover.isSaved,
      followClock: () => schedules.followClock(),
      holdsBack: (job) => schedules.holdsBack(job),
      repair() {
        schedules.repair();
        resolveKeyConflicts(writer);
      },
    });
    this.#operations = new Operations(writer, schedules);
    this.#admission = new Admission(writer, retainer);
    const claims = new LeaderClaims(writer, this.#scheduler, limits, retainer);
    const parts = {
      term: this,
      writer,
      retainer,
      limits,
      schedules,
      claims,
      admission: this.#admission,
      operations: this.#operations,
    };
    this.#importer = new Importer(parts);
    this.#executor = new Executor(this, {
      ...jobReads(parts),
      ...jobChanges(parts),
      ...queueCommands(parts),
      ...claims.handlers,
    });
    this.handover = new Handover(this, this.#replication, this.#scheduler);
    this.changed = group.schedule.once(() => {
      // Losing the lock ends the term, before any further job is sent to a worker.
      if (!this.changes.isEnded) copy.journal?.checkLock();
      if (this.changes.isEnded) return;
      this.#replication.assignDuties();
      this.#scheduler.run();
      this.changes.notify();
      group.statusChanged();
      if (replica.state === "draining") group.changes.notify();
    });
  }

  get isStranded(): boolean {
    return this.handover.isStranded;
  }

  get whyOutdated(): string | undefined {
    const replica = this.copy.store.isExtended ? undefined : this.group.replicas.find(isOutdated);
    return replica && whyOutdated(replica);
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
    this.#events.membersChanged();
    this.changed();
  }

  /** Asks the other replicas whether that much time has really passed. */
  clockStepped(): void {
    for (const link of this.#replication.links) link.greeted();
    this.#scheduler.merged();
    this.changed();
  }

  end(): void {
    this.#replication.end();
    this.#scheduler.end();
    this.#exports.end();
    this.#events.end();
    this.changes.end();
  }

  respond(request: LeaderRequest & WithRecords, from: string): Reply | Promise<Reply> {
    switch (request.op) {
      case "add":
      case "import":
        // Another process can wait for the next replica. This one's handlers must finish, and its drain reports the loss.
        if (this.handover.isLast && !this.handover.isOnDisk && from !== this.group.leader!.id)
          return { ok: false, reason: "all its replicas are shutting down" };
        if (request.op === "import") return this.#change(() => this.#importer.page(request.records ?? []));
        return this.#change(
          () => this.#admission.add(request.records ?? [], new Set(request.resent)),
          request.isFirstTry ? from : undefined,
        );
      case "commands":
        return this.#runCommands(request);
      case "retry":
        return this.#change(() => this.#operations.retry(request.name ?? idOf(request.key), request.version));
      case "remove":
        return this.#change(() => this.#operations.remove(request.name ?? idOf(request.key)));
      case "pause":
      case "resume":
        return this.#change(() => {
          this.#events.emit({ type: request.op === "pause" ? "paused" : "resumed" });
          return this.#operations.setPaused(request.op === "pause");
        });
      case "status":
        return this.#read(() => ({ status: this.status(), now: this.copy.now, canTransfer: true }));
      case "export":
        return this.#read(() => this.#exports.page(request.after));
      case "failed":
        return this.#read(() => this.#operations.failedPage(request.cursor, request.doubtful === true));
      case "release":
        return this.handover.release(request.member);
      case "hello":
        this.#replication.linkTo(request.member)?.greeted();
        this.#scheduler.links.get(request.member)?.greeted();
        this.#events.greeted(request.member);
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
    const replicas = this.group.replicas.map(({ name, id, address, replica }): ReplicaStatus => {
      const link = this.#replication.linkTo(name);
      const { hasFile } = replica;
      const isDraining = link === undefined ? this.replica.state !== "serving" : replica.isDraining;
      const role = link === undefined ? "leader" : link.isSynced || link.duty === "hold" ? "follower" : "standby";
      return { id, address, role, hasFile, isSynced: link?.isHealthy ?? journal?.error === undefined, isDraining };
    });
    return {
      name: this.group.queue,
      leader: replicas[0]!.id,
      isPaused: store.pause.isPaused,
      counts: store.index.counts,
      doubtfulJobs: store.index.doubtful.size,
      completedJobs: store.index.completed.size,
      completedBytes: store.completedBytes,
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

  async #runCommands(request: CommandsRequest & WithRecords): Promise<Reply> {
    const scheduler = this.#scheduler;
    const replication = this.#replication;
    const run = (): Change => {
      // The timer for due jobs may be late, and commands must see the present.
      scheduler.run();
      this.changed();
      return this.#executor.run(request);
    };
    if (request.lane === "read") return this.#read(run);
    if (request.lane === "change") return this.#change(run);
    // Followers that are still catching up will soon make the reply safer, and let a claim succeed.
    const isReady = (): boolean =>
      scheduler.isReconciled && (replication.isReplicated || this.group.replicas.length < this.settings.copies);
    if (!isReady()) await this.changes.until(isReady, holdMs);
    return scheduler.isReconciled && !this.changes.isEnded ? replication.record(run) : refusal;
  }

  async #read(read: () => Change): Promise<Reply> {
    const isReady = await this.changes.until(() => this.#scheduler.isReconciled, holdMs);
    return isReady && !this.changes.isEnded ? { ok: true, ...read() } : refusal;
  }

  #change(apply: () => Change, producer?: string): Promise<Reply> {
    return this.#replication.change(() => {
      const change = apply();
      // So the start of a new job shares its write.
      this.#scheduler.run();
      this.group.statusChanged();
      return change;
    }, producer);
  }
}
