/**
 * The replica that orders a queue's changes. It connects replication with the rules for jobs, and routes requests to
 * both.
 */

import { Condition } from "../group/condition.ts";
import type { Group } from "../group/group.ts";
import type { CopyLog } from "../model/deletion.ts";
import type { ValueRecord } from "../model/key-records.ts";
import { type MissingJobs, missingJobsOf } from "../model/missing-jobs.ts";
import type { QueueRecord } from "../model/records.ts";
import { isStore } from "../model/store-name.ts";
import type { ReplicaSettings } from "../options.ts";
import { Handover } from "../placement/handover.ts";
import { Placement } from "../placement/placement.ts";
import { type LeaderOp, type Reply, type Request, refusal } from "../protocol/messages.ts";
import { resolveKeyConflicts } from "../recovery/key-conflicts.ts";
import type { LocalCopy } from "../replication/local-copy.ts";
import { Replication } from "../replication/replication.ts";
import type { OwnReplica, Term, Totals } from "../replication/term.ts";
import { Schedules } from "../schedules/schedules.ts";
import type { FoundingWait, QueueStatus, ReplicaStatus, VotingStatus } from "../types.ts";
import { ActivityLog } from "./activity-log.ts";
import { Admission } from "./admission.ts";
import { Capacity } from "./capacity.ts";
import { Bulks } from "./commands/bulks.ts";
import { CommandRequests } from "./commands/command-requests.ts";
import { Executor } from "./commands/executor.ts";
import { ExportPages } from "./commands/export-pages.ts";
import { Importer } from "./commands/importer.ts";
import { jobChanges } from "./commands/job-changes.ts";
import { jobReads } from "./commands/job-reads.ts";
import { LeaderClaims } from "./commands/leader-claims.ts";
import { queueCommands } from "./commands/queue-commands.ts";
import { Ranges } from "./commands/ranges.ts";
import { Watches } from "./commands/watches.ts";
import { EventSource } from "./event-source.ts";
import { JobWriter } from "./job-writer.ts";
import { KeyBackups } from "./keys/key-backups.ts";
import { keyCommands } from "./keys/key-commands.ts";
import { KeyWriter } from "./keys/key-writer.ts";
import { Locks } from "./keys/locks.ts";
import { Limits } from "./limits.ts";
import { awaitsSeat, withServices } from "./replica-status.ts";
import { Retainer } from "./retention.ts";
import { Scheduler } from "./scheduler.ts";

/** Creates the parts of a leader for one term, and passes requests and changes on to them. */
export class Leader implements Term {
  readonly group: Group;
  readonly copy: LocalCopy;
  readonly settings: ReplicaSettings;
  readonly totals: Totals;
  readonly replica: OwnReplica;
  readonly number: number;
  readonly handover: Handover;
  readonly changes: Condition;
  readonly progressed: () => void;
  readonly #replication: Replication;
  readonly #placement: Placement;
  readonly #scheduler: Scheduler;
  readonly #commands: CommandRequests;
  readonly #capacity: Capacity;
  readonly #bulks: Bulks;
  readonly #ranges: Ranges;
  readonly #events = new EventSource(this);
  readonly #watches: Watches = new Watches(this, () => this.#replication.links.some((link) => !link.isReconciled));
  readonly #exports = new ExportPages(this);
  readonly #keys: KeyWriter;
  readonly #locks: Locks;
  readonly #backups: KeyBackups;

  constructor(
    { group, copy, settings, totals, replica }: Pick<Term, "group" | "copy" | "settings" | "totals" | "replica">,
    number: number,
  ) {
    this.number = number;
    this.replica = replica;
    this.group = group;
    this.copy = copy;
    this.settings = settings;
    this.totals = totals;
    this.changes = new Condition(group.schedule);
    this.#replication = new Replication(
      this,
      () => this.#placement.reserve.safeFollower,
      () => this.#placement.voters.firstList,
    );
    const isBusy = (member: string): boolean => (this.#scheduler.links.get(member)?.attempts.size ?? 0) > 0;
    this.#placement = new Placement(this, this.#replication, isBusy);
    const writer = new JobWriter(this, this.#events, {
      onRemove: (job) => this.#scheduler.cancel(job),
      onKeyedJobTaken: (job) => schedules.onTaken(job),
    });
    const retainer = new Retainer(writer);
    const capacity = new Capacity(writer, () => this.#replication.links.filter((link) => link.hasCopy));
    const limits = new Limits(writer);
    const schedules: Schedules = new Schedules(writer, capacity);
    this.#scheduler = new Scheduler({
      writer,
      retainer,
      capacity,
      limits,
      replication: this.#replication,
      reserve: this.#placement.reserve,
      isWindingDown: () => this.handover.state === "saving",
      followClock: () => schedules.followClock(),
      holdsBack: (job) => schedules.holdsBack(job),
      repair() {
        schedules.repair();
        resolveKeyConflicts(writer);
      },
    });
    this.#ranges = new Ranges(this);
    const admission = new Admission(writer, capacity);
    const lacksMajority = (): boolean => this.#replication.consensus.needsMajority && !this.#replication.isReplicated;
    const claims = new LeaderClaims(writer, this.#scheduler, limits, retainer, capacity, lacksMajority);
    const startOf = this.#scheduler.startOf.bind(this.#scheduler);
    const keys = new KeyWriter(this);
    const ranges = this.#ranges;
    const parts = { term: this, writer, keys, capacity, limits, schedules, claims, admission, ranges, startOf };
    this.#keys = keys;
    this.#locks = new Locks(this, keys);
    this.#backups = new KeyBackups(this, keys, capacity);
    this.#capacity = capacity;
    this.#bulks = new Bulks(parts);
    const importer = new Importer(parts);
    const activity = new ActivityLog(this);
    const executor = new Executor(this, this.#replication.log, {
      ...jobReads(parts),
      ...jobChanges(parts),
      ...queueCommands(parts),
      ...keyCommands(this, keys, capacity),
      ...this.#locks.handlers,
      ...claims.handlers,
      ...this.#bulks.handlers,
      ...this.#watches.handlers,
      status: ({ withGap, more }) => ({
        value: {
          status: this.status(),
          now: copy.now,
          gap: withGap ? this.#missingJobs : undefined,
          fits: more && capacity.staysWithin(1, more),
        },
      }),
      activity: () => ({ value: activity.read() }),
      export: ({ after }) => this.#exports.page(after, this.#missingJobs),
      import: (_args, { records }) => importer.page(records),
      exportKeys: (args) => this.#backups.exportPage(args, this.#missingJobs),
      importKeys: (args, { records }) => this.#backups.importPage(args, records as ValueRecord[]),
    });
    this.handover = new Handover(this, this.#replication, this.#placement, this.#scheduler);
    this.#commands = new CommandRequests(this, executor, this.#replication, this.#scheduler, this.handover);
    this.progressed = group.schedule.once(() => {
      // Losing the lock ends the term, before any further job is sent to a worker.
      if (!this.changes.isEnded) copy.journal?.checkLock();
      if (this.changes.isEnded) return;
      this.#replication.advance();
      this.#placement.update();
      keys.review();
      this.#locks.review();
      if (this.#scheduler.refresh()) activity.sample();
      this.changes.notify();
      group.statusChanged();
      if (replica.state === "draining") group.changes.notify();
    });
  }

  get isStranded(): boolean {
    return this.handover.state === "stranded";
  }

  /** See `Scheduler.servesAwaitedJobs`. */
  get servesAwaitedJobs(): boolean {
    return this.#scheduler.servesAwaitedJobs;
  }

  /** See `Replication.electionDelayMs`. */
  get electionDelayMs(): number {
    return this.#replication.electionDelayMs;
  }

  get isReplicated(): boolean {
    return this.#replication.isReplicated;
  }

  get copies(): number {
    return this.#replication.consensus.copies;
  }

  get isSolo(): boolean {
    return this.#replication.consensus.isSolo;
  }

  get isClockInDoubt(): boolean {
    const replication = this.#replication;
    return !replication.isElected && replication.bootClocks.isOpen && !replication.isOnlySide;
  }

  get voting(): VotingStatus | undefined {
    return this.#placement.voters.status;
  }

  get founding(): FoundingWait | undefined {
    return this.#placement.founding.wait;
  }

  /** The heap that the staged pages of bulks will take, for `HeapShare`. */
  get stagedBytes(): number {
    return this.#bulks.demand.heapBytes;
  }

  /** Whether jobs may be coming from another replica. */
  get isMerging(): boolean {
    return this.#replication.links.some((link) => link.state === "merging");
  }

  get followerShare(): number {
    let least = Number.POSITIVE_INFINITY;
    for (const { hasCopy, allowance } of this.#replication.links)
      if (hasCopy) least = Math.min(least, allowance?.share ?? least);
    return least;
  }

  /** The lists and histories of the leader's copy, and of those that have voted. */
  get copyLogs(): CopyLog[] {
    const { log, links } = this.#replication;
    return [{ voters: this.copy.store.voters, history: log.history }, ...links.flatMap(({ vote }) => vote ?? [])];
  }

  write(record: QueueRecord): boolean {
    const isApplied = this.#replication.log.write(record);
    if (isApplied) this.#watches.written(record);
    return isApplied;
  }

  atomically<Value>(change: () => Value): Value {
    return this.#replication.log.atomically(change);
  }

  changed(): void {
    this.#scheduler.invalidate();
    this.progressed();
  }

  merged(): void {
    if (this.changes.isEnded) return;
    this.#placement.merged();
    this.#watches.merged();
    this.#locks.merged();
    this.#scheduler.merged();
    this.changed();
  }

  membersChanged(): void {
    this.#replication.membersChanged();
    this.#placement.update();
    this.#scheduler.membersChanged();
    this.#events.membersChanged();
    this.changed();
  }

  /**
   * The machine's clock has jumped forward, so this asks the other replicas whether that much time has really passed.
   */
  clockStepped(): void {
    for (const link of this.#replication.links) link.greeted();
    this.#scheduler.merged();
    this.changed();
  }

  end(): void {
    this.#replication.end();
    this.#scheduler.end();
    this.#exports.end();
    this.#ranges.end();
    this.#bulks.end();
    this.#events.end();
    this.#watches.end();
    this.#keys.end();
    this.#locks.end();
    this.#backups.end();
    this.changes.end();
  }

  respond(request: Request<LeaderOp>, from: string): Reply | Promise<Reply> {
    switch (request.op) {
      case "commands":
        return this.#commands.respond(request, from);
      case "confirm":
        return this.#commands.confirm(request);
      case "release":
        return this.handover.release(request.member);
      case "offer":
        return this.handover.takeOffer(request.member);
      case "recover":
        return this.#placement.recovery.respond(request);
      case "hello":
        this.#replication.linkTo(request.member)?.greeted();
        this.#scheduler.links.get(request.member)?.greeted();
        this.#events.greeted(request.member);
        this.changed();
        return { ok: true };
      case "report":
        return this.#scheduler.links.get(request.member)?.takeReport(request) ? { ok: true } : refusal;
      default:
        return refusal;
    }
  }

  status(): QueueStatus {
    const { store, now, journal } = this.copy;
    const { copies, voting, founding } = this;
    const { evicted, ...totals } = this.totals;
    const replicas = this.group.replicas.map(({ name, id, address, replica }): ReplicaStatus => {
      const link = this.#replication.linkTo(name);
      const { hasFile, damagedFiles, services, isRetiring } = replica;
      const isDraining = link === undefined ? this.replica.state !== "serving" : replica.isDraining;
      const role = link === undefined ? "leader" : link.isSynced || link.copyPlan === "hold" ? "follower" : "standby";
      const isSynced = link?.isHealthy ?? journal?.error === undefined;
      const isAwaiting = link !== undefined && awaitsSeat(link, this.#replication, this.#placement.voters);
      const optional = {
        ...(damagedFiles && { damagedFiles }),
        ...(services && { services }),
        ...(isRetiring && { isRetiring }),
      };
      return { id, address, role, hasFile, isSynced, isDraining, ...optional, ...(isAwaiting && { awaitsSeat: true }) };
    });
    return {
      name: this.group.queue,
      leader: replicas[0]!.id,
      format: Math.min(...this.group.replicas.map(({ format }) => format!)),
      isPaused: store.pause.isPaused,
      counts: store.index.counts,
      doubtfulJobs: store.index.doubtful.size,
      completedJobs: store.index.completed.size,
      completedBytes: store.footprint("completed").bytes,
      oldestWaitingMs: Math.max(0, now - store.index.oldestDueAt),
      totals,
      evicted: { ...evicted },
      bytes: store.bytes,
      ...this.#capacity.status,
      copies,
      missingCopies: this.#replication.missingCopies,
      replicas,
      ...(voting && { voting: withServices(voting, this.#replication) }),
      ...(founding && { founding }),
      workers: this.#scheduler.workers.length,
      ...(isStore(this.group.queue) && { keys: store.keys.index.size - this.#locks.count, locks: this.#locks.count }),
    };
  }

  get #missingJobs(): MissingJobs | undefined {
    const { voting } = this;
    const present = voting?.needsMajority ? voting.voters.filter(({ isPresent }) => isPresent) : this.group.replicas;
    return missingJobsOf(this.copy.store, present.length, this.copies);
  }
}
