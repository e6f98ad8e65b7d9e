/**
 * A process's replica of a queue with `store: true`. Each such queue is a deployment of its own, whose replicas run on
 * their processes' event loops and keep their logs and databases in memory.
 *
 * It differs from a data directory's in what a process that ends takes with it. There is no disk to wait for, so a group
 * begins as soon as the members are known, recovers by itself, and gives way to any data directory that has the queue.
 */

import { HearsayError } from "../../../peer/api/errors.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { type HostTraits, type Survey, stays } from "../../deployment/survey.ts";
import type { Endpoint } from "../../queue/endpoint/endpoint.ts";
import type { HeldReplica } from "../../queue/endpoint/hosted-name.ts";
import type { Group } from "../../queue/group/group.ts";
import { Announcements } from "../announcements.ts";
import { firstVoterFor } from "../first-start.ts";
import { OlderProcesses } from "../older-processes.ts";
import { ReplicaHost } from "../replica-host.ts";
import { localPort } from "../replica-port.ts";
import { Departure } from "./departure.ts";
import { copiesIn, kinOf, knowsMost, type MemoryOptions, type MemoryTraits, memoryPrefix } from "./hosts.ts";
import { directoriesAmong, directoryLeaderOf, Move } from "./move.ts";
import { AutomaticRecovery } from "./recovery.ts";
import { RetiredDirectories } from "./retired-directories.ts";
import { QueueVolume, sharedMemoryOf } from "./shared-memory.ts";
import { StandingRules } from "./standing-rules.ts";

/** How long a replica that has moved its queue tells the others so. One that has missed it repeats the import. */
const tellMovedMs = 5_000;

/** Why a process stores a queue. */
export interface MemoryUse {
  readonly options: MemoryOptions;
  /** Set if it does so only for other processes. It is called when a handle or a factory takes the replica over. */
  readonly onTaken?: (() => void) | undefined;
  /** Whether no process has the queue open, so that an obliterated one can be forgotten. */
  readonly isUnused?: boolean | undefined;
  /** Called when {@link MemoryReplica.survey} may have changed. */
  readonly onChange?: (() => void) | undefined;
}

/** What runs from a replica's start to its stop. */
interface Running {
  readonly host: ReplicaHost;
  readonly recovery: AutomaticRecovery;
  readonly volume: QueueVolume;
}

/**
 * The replica of one queue in one process. Once it has stopped, its process is a client of the queue. It starts again only
 * if all data directories have retired.
 */
export class MemoryReplica implements HeldReplica {
  readonly departure: Departure;
  readonly #peer: Peer;
  readonly #hooks: ExtensionHooks;
  readonly #endpoint: Endpoint;
  readonly #group: Group;
  readonly #directories: RetiredDirectories;
  readonly #rules: StandingRules;
  readonly #createdAt: number;
  readonly #reviewSoon: () => void;
  #announcements: Announcements;
  #use: MemoryUse;
  #running: Running | undefined;
  #stopping: Promise<void> | undefined;
  #ending: Promise<void> | undefined;
  #firstVoter: string | undefined;
  #stopAwaitingOlder: (() => void) | undefined;
  #move: Move | undefined;
  #mayStart = false;
  #hasFinishedStop = false;
  #isWatchingRisk = false;
  #hasMoved = false;
  #hasToldMoved = false;

  /**
   * Makes this process a replica. If it runs one only for other processes, the caller takes that one over, with its jobs.
   *
   * @throws HearsayError `bad-option` if the process stores the queue already
   */
  static hold(peer: Peer, endpoint: Endpoint, use: MemoryUse): MemoryReplica {
    const before = endpoint.memory as MemoryReplica | undefined;
    if (before === undefined) return new MemoryReplica(peer, endpoint, use);
    if (before.#ending !== undefined || (before.givesWay && before.hasStopped))
      return new MemoryReplica(peer, endpoint, use, before.end());
    if (!before.givesWay)
      throw new HearsayError(
        "bad-option",
        `this peer already stores the queue ${JSON.stringify(endpoint.group.queue)}: open further handles without store`,
      );
    before.#use.onTaken!();
    before.departure.setDraining(peer.isDraining);
    before.configure(use);
    return before;
  }

  /** @param earlier - the end of the process's last replica, which has the same entry in the presence lists */
  private constructor(peer: Peer, endpoint: Endpoint, use: MemoryUse, earlier?: Promise<void>) {
    const { group } = endpoint;
    const { hooks, schedule } = group;
    this.#peer = peer;
    this.#hooks = hooks;
    this.#endpoint = endpoint;
    this.#group = group;
    this.#use = use;
    this.#rules = new StandingRules(group);
    this.#createdAt = schedule.clockMs();
    this.#reviewSoon = schedule.once(() => schedule.runner.isolated(() => this.#review()));
    this.#announcements = this.#watchGroup();
    this.#directories = RetiredDirectories.of(peer, hooks);
    this.#directories.listeners.add(this.#reviewSoon);
    this.departure = new Departure({
      group,
      host: () => this.#running?.host,
      own: () => this.#running && this.#announcements.own,
      isImporting: () => this.#running?.volume.hasLostHistory === true,
      isMoving: () => this.#move !== undefined && !this.#hasMoved,
      changed: this.#reviewSoon,
    });
    endpoint.memory = this;
    if (peer.isDraining) peer.onDrain(() => this.handOver(hooks.drainDeadline, () => false));
    const begin = (): void => {
      this.#mayStart = true;
      this.#reviewSoon();
    };
    if (earlier === undefined) begin();
    else earlier.then(begin, begin);
  }

  /** Whether the replica runs only for other processes, and so gives way to the next {@link hold}. */
  get givesWay(): boolean {
    return this.#use.onTaken !== undefined;
  }

  /** The queue's group. Undefined before the replica has started, and after it has stopped. */
  get survey(): Survey | undefined {
    return this.#running?.host.survey;
  }

  /** Whether the replica has left its queue to others. */
  get hasStopped(): boolean {
    return this.#stopping !== undefined;
  }

  get isStranded(): boolean {
    return this.departure.isStranded;
  }

  get isLeaving(): boolean {
    return this.departure.isDraining && this.#running !== undefined && !this.#hasMoved;
  }

  configure(use: MemoryUse): void {
    const { options, onTaken, isUnused } = this.#use;
    this.#use = use;
    const isSame =
      JSON.stringify([options, !onTaken, isUnused]) === JSON.stringify([use.options, !use.onTaken, use.isUnused]);
    if (!isSame) this.#reviewSoon();
  }

  membersChanged(): void {
    this.#reviewSoon();
  }

  handOver(deadline: number, mayWork: () => boolean): Promise<void> {
    return this.departure.handOver(deadline, mayWork);
  }

  /** Prepares for the process to be killed: waits until the jobs would survive that, and reports those that would not. */
  async secure(isForced: boolean): Promise<void> {
    const { hasDrainBegun, drainDeadline } = this.#hooks;
    if (isForced || !hasDrainBegun) return await this.departure.secure(isForced);
    await this.handOver(drainDeadline, () => false);
    await this.departure.reportLoss(false);
  }

  end(): Promise<void> {
    this.#ending ??= this.#end();
    return this.#ending;
  }

  async #end(): Promise<void> {
    this.#directories.listeners.delete(this.#reviewSoon);
    const loss = this.#hooks.schedule.isEnded ? undefined : await this.departure.reportLoss(true);
    await this.#stop();
    if (this.#endpoint.memory === this) this.#endpoint.memory = undefined;
    if (loss !== undefined) throw loss;
  }

  #stop(): Promise<void> {
    this.#stopping ??= this.#stopHost();
    return this.#stopping;
  }

  async #stopHost(): Promise<void> {
    const { host, recovery, volume } = this.#running ?? {};
    this.#running = undefined;
    recovery?.end();
    this.#rules.follow(undefined, false);
    await host?.stop();
    volume?.free();
    this.#announcements.end();
    this.#hasFinishedStop = true;
    this.#reviewSoon();
    this.#group.changes.notify();
    this.#use.onChange?.();
  }

  #watchGroup(): Announcements {
    const announcements = new Announcements(this.#peer, this.#hooks, memoryPrefix + this.#group.queue);
    announcements.onChange(this.#reviewSoon);
    return announcements;
  }

  /** Takes the queue back from data directories that will not return. If one does after all, the queue moves again. */
  #considerRestart(): void {
    const isWanted = this.#ending === undefined && !this.departure.isDraining && !this.givesWay;
    if (!isWanted || !this.#directories.areAllGone || directoriesAmong(this.#group.replicas).length > 0) return;
    this.#hasFinishedStop = this.#hasMoved = this.#hasToldMoved = false;
    this.#stopping = this.#move = this.#firstVoter = undefined;
    this.#announcements = this.#watchGroup();
  }

  #review(): void {
    if (this.#hasFinishedStop && !this.#group.changes.isEnded) this.#considerRestart();
    const announcements = this.#announcements;
    const group = this.#group;
    if (!this.#mayStart || this.hasStopped || group.changes.isEnded) return;
    if (!announcements.isReady || !group.isReady) return;
    const hasGroup = announcements.all.some(({ history }) => history !== undefined);
    const { queue } = group;
    if (!hasGroup && directoriesAmong(group.replicas).length > 0) return void this.#stop();
    this.#running ??= this.#start();
    const { host, recovery, volume } = this.#running;
    const { survey } = host;
    if ((this.departure.isReleased || this.#isMoveOver(survey)) && !volume.hasLostHistory) return void this.#stop();
    const { options, isUnused } = this.#use;
    const { maxJobs, maxBytes } = options;
    host.setWish(queue, {
      limits: { maxJobs, maxBytes },
      copies: this.isStranded ? 1 : copiesIn(survey, options),
      hasDefaultCopies: false,
      mayCreate: !isUnused,
      isUnused,
    });
    this.#rules.follow(
      kinOf(survey).find((one) => one === survey.leader),
      announcements.own?.hasData === false,
    );
    this.#considerFirstStart(host, survey);
    this.#considerMove(host, survey);
    this.#watchRisk();
    if (this.#move === undefined) recovery.review();
    else recovery.end();
    host.refresh();
    group.changes.notify();
    this.#use.onChange?.();
  }

  #start(): Running {
    const [peer, hooks, announcements, { queue }] = [this.#peer, this.#hooks, this.#announcements, this.#group];
    const volume = new QueueVolume(
      sharedMemoryOf(hooks.schedule),
      () => this.#use.options.maxBytes === undefined,
      this.#reviewSoon,
      hooks.schedule.once(() => this.#running?.host.send({ type: "check" })),
    );
    const host: ReplicaHost = new ReplicaHost({
      peer,
      hooks,
      announcements,
      topic: memoryPrefix + queue,
      hasFile: false,
      openPort: localPort(hooks.schedule, volume),
      traits: () => this.#traits(),
      circumstances: () => ({
        isExiting: this.departure.isDraining,
        isWindingDown: this.#move !== undefined || (this.isStranded ? false : undefined),
      }),
      standing: () => {
        const stage = this.#move?.stage;
        return stage === "copying" || this.#rules.isRestoring ? "refusing" : stage === "withdrawn" ? stage : undefined;
      },
      wantedCopies: () => this.#use.options.copies,
      changed: this.#reviewSoon,
      processChanged: this.#reviewSoon,
      summaryChanged: () => {
        const isLeading = host.state?.leadership !== undefined;
        const { rules } = (announcements.own ?? {}) as MemoryTraits;
        if (isLeading && JSON.stringify(this.#rules.announced(host)) !== JSON.stringify(rules)) this.#reviewSoon();
      },
      // Only files on a disk can be taken by another process, and only a thread can stop unasked.
      take() {},
    });
    const copies = (): number => copiesIn(host.survey, this.#use.options);
    const isOver = (): boolean => this.hasStopped || (host.survey.leader ?? announcements.own) !== announcements.own;
    const onEmpty = (): void => void this.#rules.restore(host, isOver).then(this.#reviewSoon);
    const recovery = new AutomaticRecovery({ queue, hooks, host, own: () => announcements.own, copies, onEmpty });
    return { host, recovery, volume };
  }

  #traits(): HostTraits & MemoryTraits {
    const { serviceNames, maxPayloadBytes } = this.#hooks;
    const isLeading = this.#running?.host.state?.leadership !== undefined;
    return {
      services: serviceNames,
      createdAt: this.#createdAt,
      maxPayloadBytes,
      isInMemory: true,
      isDraining: this.departure.isDraining || undefined,
      firstVoter: this.#firstVoter,
      options: this.#use.options,
      isVolunteer: this.givesWay || undefined,
      hasQueue: this.#running?.host.names.has(this.#group.queue) || undefined,
      leaving: isLeading
        ? this.#announcements.others.flatMap(({ id, isDraining }) => (isDraining ? id : []))
        : undefined,
      rules: isLeading ? this.#rules.announced(this.#running!.host) : undefined,
      isAtRisk: this.#isAtRisk || undefined,
      hasMoved: this.#hasMoved || undefined,
    };
  }

  /**
   * Jobs may crash every replica that stays. One of those is given no new jobs, and until it has finished its last ones,
   * the replicas that drain keep their copies.
   */
  get #isAtRisk(): boolean {
    const host = this.#running?.host;
    if (host?.state?.leadership === undefined) return false;
    const { others } = this.#announcements;
    if (others.every(stays)) return false;
    if (others.some(stays)) return host.summaryOf(this.#group.queue)?.areAllVotersBusy === true;
    return !this.departure.isDraining && this.#use.options.copies > 1 && this.#endpoint.worker.running > 0;
  }

  #watchRisk(): void {
    if (this.#isWatchingRisk || !this.#isAtRisk) return;
    this.#isWatchingRisk = true;
    void this.#group.changes
      .until(() => !this.#isAtRisk)
      .then(() => {
        this.#isWatchingRisk = false;
        this.#reviewSoon();
      });
  }

  /** All replicas that see each other name the same first voter first. Groups that begin apart are joined when they meet. */
  #considerFirstStart(host: ReplicaHost, survey: Survey): void {
    const { own, self } = this.#announcements;
    const { process } = self;
    const kin = kinOf(survey);
    const owners = own === undefined || survey.history !== undefined ? [] : kin.filter((one) => !one.isVolunteer);
    this.#firstVoter =
      owners.length === 0 ? undefined : firstVoterFor({ process, firstVoter: this.#firstVoter }, owners);
    if (owners.length === 0 || this.#hooks.isClosing || kin.some(({ firstVoter }) => firstVoter !== process)) return;
    // A process of an earlier release may have the queue's jobs, and can't hand them over.
    const older = OlderProcesses.of(this.#peer, this.#hooks);
    if (!older.isAny) host.send({ type: "bootstrap" });
    else
      this.#stopAwaitingOlder ??= older.onChange(() => {
        this.#stopAwaitingOlder!();
        this.#stopAwaitingOlder = undefined;
        this.#reviewSoon();
      });
  }

  #considerMove(host: ReplicaHost, survey: Survey): void {
    const [group, announcements] = [this.#group, this.#announcements];
    if (this.#move !== undefined || survey.history === undefined || !knowsMost(survey, announcements.own)) return;
    if (directoryLeaderOf(group, host) === undefined) return;
    const move = new Move({
      group,
      host,
      hasRunningJobs: () =>
        announcements.own?.leadership !== undefined && host.summaryOf(group.queue)?.hasRunningJobs === true,
      isOver: () => this.hasStopped || host.survey.hosts[0] !== announcements.own,
      changed: this.#reviewSoon,
    });
    this.#move = move;
    void move.run().then(async (hasMoved) => {
      this.#hasMoved = hasMoved;
      if (!hasMoved) this.#move = undefined;
      this.#reviewSoon();
      if (hasMoved) await group.changes.until(() => this.hasStopped, tellMovedMs);
      this.#hasToldMoved = hasMoved;
      this.#reviewSoon();
    });
  }

  /** Whether a directory has all that this replica has. One of another history may have more, and moves that itself. */
  #isMoveOver(survey: Survey): boolean {
    const { own } = this.#announcements;
    if (this.#hasMoved) return this.#hasToldMoved || survey.hosts.every((one) => one === own);
    if (own === undefined || !kinOf(survey).some(({ hasMoved }) => hasMoved)) return false;
    return !own.hasData || survey.hostOf(own.id) !== undefined;
  }
}
