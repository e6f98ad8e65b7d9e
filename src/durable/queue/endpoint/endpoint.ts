/** Everything that one peer has for one queue: the client, the replica and the worker, which all its handles share. */

import { HearsayError } from "../../../peer/api/errors.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { Client } from "../client/client.ts";
import { runInJobContext } from "../client/job-context.ts";
import { JobWaits } from "../client/job-waits.ts";
import { Listeners } from "../client/listeners.ts";
import { OpenAdds } from "../client/open-adds.ts";
import { keepSender, takeSender } from "../client/sender.ts";
import { Group, type GroupListener } from "../group/group.ts";
import { Requests } from "../group/storage-requests.ts";
import { reportCrash } from "../group/unheard-failures.ts";
import { TroubleWatch } from "../health/trouble-watch.ts";
import { storedJobsOf } from "../health/troubles.ts";
import { noteWorker, registryOf } from "../local-queues.ts";
import { titleOf } from "../model/store-name.ts";
import { type Reply, type Request, refusal } from "../protocol/messages.ts";
import type { JobHandler, LocalQueue, QueueStatus } from "../types.ts";
import { AwaitedWork } from "../worker/awaited-work.ts";
import { JobStarter } from "../worker/job-starter.ts";
import { Worker } from "../worker/worker.ts";
import type { HeldReplica, HostedName, LeavingReplica } from "./hosted-name.ts";
import { describeOpenWork } from "./open-work.ts";

/** The queues of a peer share its event loop, so they share one {@link JobStarter}. */
const starters = new WeakMap<Peer, JobStarter>();

/** A call of `work` that the application has not stopped. A shutdown stops its worker, and may start it again. */
interface WorkCall {
  readonly owner: object;
  readonly handler: JobHandler;
  readonly slots: number;
  stop: () => void;
}

/** The locks that a handle of a store holds, or waits for. */
export interface LockUser {
  /** The lock with this name may have become free. Default: any lock, as when the leader has changed. */
  wake(name?: string): void;
  /** Releases the locks while the endpoint still works, because the peer closes. */
  releaseAll(): Promise<void>;
}

/** Routes requests to the roles of one peer in one queue. It ends with its last handle, or with the peer. */
export class Endpoint implements GroupListener {
  readonly group: Group;
  readonly client: Client;
  readonly worker: Worker;
  readonly listeners: Listeners;
  readonly waits: JobWaits;
  readonly awaitedWork: AwaitedWork;
  readonly openAdds: OpenAdds;
  readonly lockUsers: Set<LockUser> = new Set();
  /** Set while the replica of this process has the queue. */
  hosted: HostedName | undefined;
  /** Set while this process stores the queue with `store: true`. */
  memory: HeldReplica | undefined;
  readonly #peer: Peer;
  readonly #isObserver: boolean;
  readonly #troubles: TroubleWatch;
  readonly #cleanUps: (() => void)[];
  #workCall: WorkCall | undefined;
  #handles = 0;

  /** The endpoint for one more handle, which must call {@link release}. */
  static acquire(peer: Peer, hooks: ExtensionHooks, queue: string): Endpoint {
    const { byName } = registryOf<Endpoint>(peer);
    if (!byName.has(queue)) byName.set(queue, new Endpoint(peer, hooks, queue));
    const endpoint = byName.get(queue)!;
    endpoint.#handles++;
    return endpoint;
  }

  static #starterOf(peer: Peer, { schedule, dataDirectory }: ExtensionHooks): JobStarter {
    const { byName } = registryOf<Endpoint>(peer);
    const hasReplica = (): boolean => byName.values().some(({ hosted }) => hosted !== undefined);
    if (!starters.has(peer)) starters.set(peer, new JobStarter(schedule, hasReplica, dataDirectory));
    return starters.get(peer)!;
  }

  private constructor(peer: Peer, hooks: ExtensionHooks, queue: string) {
    const registry = registryOf<Endpoint>(peer);
    const { epoch, isObserver } = hooks.peer(peer.id)!;
    const sender = takeSender(
      peer,
      queue,
      () => `${peer.id}-${epoch.toString(36)}-${(++registry.opened).toString(36)}`,
    );
    this.#peer = peer;
    this.#isObserver = isObserver === true;
    this.group = new Group(peer, hooks, { queue, self: sender.name }, this);
    this.client = new Client(this.group, sender);
    this.listeners = new Listeners(this.group);
    this.waits = new JobWaits(this.group, this.client, sender.jobNumbers);
    this.openAdds = new OpenAdds(sender.name, () => hooks.schedule.now);
    this.worker = new Worker(this.group, this.client, Endpoint.#starterOf(peer, hooks), {
      expectsReplica: () => this.#expectsReplica(),
      onAwaitedJob: (job, isRunning) => this.awaitedWork.holdDrain(job, isRunning),
      onOvertaking: () => this.awaitedWork.warnOfOvertaking(),
    });
    this.awaitedWork = new AwaitedWork({
      peer,
      group: this.group,
      waits: this.waits,
      numbers: sender.jobNumbers,
      worker: this.worker,
      others: () => [...registry.byName.values()].flatMap((one) => (one === this ? [] : one.worker)),
    });
    this.#troubles = new TroubleWatch(peer, this.group, () => this.#status());
    this.#cleanUps = [
      () => this.#troubles.end(),
      () => registry.byName.delete(queue),
      () => {
        // A name that was announced is not reused, because the leader ties its sessions to member names.
        if (!this.group.hasAnnounced) keepSender(peer, queue, sender);
      },
      peer.onDrain(() => this.#drain()),
      hooks.explainDrain(() => {
        const work = describeOpenWork(this);
        return work === "" ? undefined : `${titleOf(queue)} (${work})`;
      }),
      hooks.onClose(() => this.#close()),
      hooks.schedule.whenEnded(() => void this.#end()),
    ];
  }

  async release(): Promise<void> {
    if (--this.#handles === 0) await this.#end();
  }

  /** @returns a function that stops the worker */
  startWorker(owner: object, handler: JobHandler, slots: number): () => void {
    if (this.#isObserver) throw new HearsayError("bad-option", "an observer can't run a worker");
    if (this.#peer.isDraining) return () => {};
    this.group.hooks.pause.declare();
    const call: WorkCall = { owner, handler, slots, stop: this.worker.start(handler, slots) };
    this.#workCall = call;
    return () => {
      if (this.#workCall === call) this.#workCall = undefined;
      call.stop();
      if (this.#peer.isDraining) this.group.changes.notify();
    };
  }

  /** Makes a drain that has already begun wait for a call. */
  track<Value>(call: Promise<Value>): Promise<Value> {
    if (this.#peer.isDraining) this.#peer.onDrain(() => Promise.allSettled([call]));
    return call;
  }

  /** Makes any drain wait while a queue opens, so that the calls which await the queue are still made. */
  async holdDrain(opening: Promise<void>): Promise<void> {
    const stop = this.#peer.onDrain(() => Promise.allSettled([opening]));
    await opening.finally(stop);
  }

  respond(request: Request, from: string): Reply | Promise<Reply> {
    const isFromLeader = from === this.group.leader?.id;
    switch (request.op) {
      case "attach":
      case "run":
      case "dismiss":
        return isFromLeader ? this.worker.respond(request) : refusal;
      case "events":
        return isFromLeader ? this.listeners.respond(request) : refusal;
      case "crashes":
        if (from !== this.#peer.id) return refusal;
        for (const crash of request.crashes) reportCrash(this.group, crash);
        return { ok: true };
      case "wake":
        if (request.lock === undefined) this.#wake();
        else for (const user of this.lockUsers) user.wake(request.lock);
        return { ok: true };
      case "check":
        this.hosted?.doubt();
        return { ok: true };
      case "recover":
        return this.hosted?.recover(request) ?? refusal;
      default:
        return refusal;
    }
  }

  membersChanged(hasNewLeader: boolean): void {
    if (hasNewLeader) this.worker.leaderChanged();
    this.hosted?.membersChanged();
    this.memory?.membersChanged();
    if (hasNewLeader) this.#wake();
    this.#troubles.changed();
    if (this.group.members.some(({ name, worker }) => worker && name === this.group.self)) noteWorker(this.#peer);
  }

  #wake(): void {
    this.waits.fetch();
    for (const user of this.lockUsers) user.wake();
  }

  /** The replica of this process has a new summary of the queue. */
  statusChanged(): void {
    this.#troubles.changed();
  }

  /** Undefined unless the clients of the queue call this process. */
  #status(): QueueStatus | undefined {
    return this.group.leader?.name === this.group.self ? (this.hosted?.summary()?.status as QueueStatus) : undefined;
  }

  snapshot(): LocalQueue {
    const { hosted, group } = this;
    const status = hosted?.summary()?.status as QueueStatus | undefined;
    const isFirst = group.leader?.name === group.self;
    return {
      name: group.queue,
      role: hosted === undefined ? "client" : isFirst ? "leader" : hosted.role,
      leader: group.leader?.id,
      storedJobs: status === undefined ? 0 : storedJobsOf(status) + status.completedJobs,
      runningJobs: this.worker.running,
      totals: status?.totals ?? { added: 0, completed: 0, retried: 0, failed: 0 },
      evicted: status?.evicted ?? { completed: 0, failed: 0 },
      fileError: hosted?.error,
      status: isFirst ? status : undefined,
    };
  }

  /** Waits for the work of a handle or of the whole peer, and hands the replica over. */
  async finish({
    owner,
    replica,
    works,
    deadline,
  }: {
    owner?: object;
    replica: LeavingReplica | undefined;
    works: boolean;
    deadline: number;
  }): Promise<void> {
    const call = owner === undefined || this.#workCall?.owner === owner ? this.#workCall : undefined;
    call?.stop();
    const worker = owner === undefined ? this.awaitedWork : this.worker;
    // The handover begins at once, because a slow job may use up all the time.
    await Promise.all([replica && this.#handOver(replica, deadline, call), works && worker.finished()]);
    await this.group.changes.until(() => !this.client.isBusy(owner));
    if (this.waits.isBusy(owner)) await this.waits.takeLastEndings();
    // The handover is repeated, because the replicas that took over may have left in the meantime.
    if (replica !== undefined) await this.#handOver(replica, deadline, call);
  }

  /**
   * Hands the replica over. While no other replica takes the jobs and no file keeps them, this process's worker runs as
   * many as it can.
   */
  async #handOver(replica: LeavingReplica, deadline: number, call: WorkCall | undefined): Promise<void> {
    const { changes } = this.group;
    let isOver = false;
    const mayWork = (): boolean => call !== undefined && call === this.#workCall;
    const handover = replica.handOver(deadline, mayWork).finally(() => {
      isOver = true;
      changes.notify();
    });
    const isNeeded = (): boolean => !isOver && replica.isStranded && mayWork();
    const mayResume = (): boolean => isNeeded() && !this.worker.isActive;
    while (call !== undefined && (await changes.until(() => isOver || mayResume())) && !isOver) {
      if (!mayResume()) continue;
      call.stop = this.worker.start(call.handler, call.slots);
      await changes.until(() => !isNeeded());
      call.stop();
      await this.worker.finished();
    }
    await handover;
  }

  /** Whether a process is about to serve the queue. A draining worker then keeps its results until its timeout. */
  #expectsReplica(): boolean {
    const { queue, hooks } = this.group;
    return Requests.of(this.#peer, hooks).isOpening(queue) || registryOf(this.#peer).holdsDatabase?.() === true;
  }

  async #drain(): Promise<void> {
    this.awaitedWork.beginDrain();
    this.worker.claims.stop();
    const call = this.#workCall;
    const finishing = this.finish({
      replica: this.memory,
      works: true,
      deadline: this.group.hooks.drainDeadline,
    });
    if (call !== undefined) this.#serveAwaited(call);
    this.#stayForAwaited();
    await finishing;
  }

  /** Lets a worker that the drain has stopped run awaited jobs, unless the application stops it too. */
  #serveAwaited(call: WorkCall): void {
    const handler: JobHandler = (job) => runInJobContext(this.group.schedule, () => call.handler(job));
    void this.awaitedWork.serve({
      resume: () => this.worker.startForAwaited(handler, call.slots),
      isOver: () => call !== this.#workCall,
    });
  }

  /**
   * Keeps a draining leader running while another draining process needs it for awaited jobs. That work is not this
   * process's own, so it is a task, which does not make the drain fail.
   */
  #stayForAwaited(): void {
    const task = { name: `the jobs of ${titleOf(this.group.queue)} that another process awaits` };
    this.#peer.onDrain({
      tasks: () => (this.hosted?.summary()?.servesAwaitedJobs ? [task] : []),
    });
  }

  /** The worker stops first, because it needs the group, and perhaps this process's replica, to report its jobs. */
  async #close(): Promise<void> {
    this.#workCall = undefined;
    this.worker.claims.stop();
    if (this.worker.hasOpenWork) await this.worker.leave({ isGraceful: this.group.hooks.hasDrainBegun });
    if (this.lockUsers.size > 0) await this.#releaseLocks();
    await this.#end();
  }

  /** Locks expire anyway, so a closing peer does not wait for a store that can't take a write. */
  async #releaseLocks(): Promise<void> {
    const { group } = this;
    let isOver = false;
    const releasing = Promise.all(Array.from(this.lockUsers, (user) => user.releaseAll())).then(() => (isOver = true));
    // In a test network whose time nobody advances, only the sole replica gets an answer.
    if (group.hasEnoughReplicas && group.replicas.length === 1 && group.leader?.name === group.self) await releasing;
    else await group.schedule.runner.settle(() => isOver || !group.hasEnoughReplicas, Number.POSITIVE_INFINITY);
  }

  async #end(): Promise<void> {
    if (this.group.changes.isEnded) return;
    for (const cleanUp of this.#cleanUps) cleanUp();
    const ending = this.memory?.end();
    this.group.end();
    this.client.abort();
    this.waits.abort();
    this.worker.claims.stop();
    this.worker.abort();
    try {
      this.worker.reportUnsaved();
    } finally {
      await ending;
    }
  }
}
