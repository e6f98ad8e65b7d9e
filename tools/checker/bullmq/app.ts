/** The application of the workload `bullmq`: a `Queue` and a `Worker` of BullMQ, on the real `hearsay/bullmq`. */
import type { BackendFactory, Job, Queue } from "bullmq";
import { localQueues } from "../../../src/durable/queue/index.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { type ExtensionHooks, extensionKey } from "../../../src/peer/api/extension.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { type Application, type Command, type Host, nameOf, rejectionOf } from "../common/host.ts";
import type { Stages } from "../common/plan.ts";
import { storageOptionsOf } from "../queues/app.ts";
import { FlowApp, flowQueues } from "./flow-app.ts";
import type { BullCall, BullPlan, BullSlot } from "./plan.ts";
import { Recorder } from "./recorder.ts";
import { loadBullmq, type VirtualBullmq } from "./virtual-bullmq.ts";

const queueName = "jobs";

/** The data of a job. Its script stalls it only a limited number of times, so that every job can finish. */
type Data = BullCall & { readonly label: string };

/** What one process is given. */
export interface BullAppOptions {
  readonly plan: BullPlan;
  readonly slot: BullSlot;
  /** What the clocks showed at the start of the history. */
  readonly originMs: number;
}

/** Produces, stores and runs jobs, as configured by its slot. */
export class BullApp implements Application {
  readonly #peer: Peer;
  readonly #host: Host;
  readonly #bullmq: VirtualBullmq;
  readonly #queue: Promise<Queue>;
  /** Numbers the labels of jobs, and the results of processors. */
  #count = 0;
  #isStopped = false;
  #flows: FlowApp | undefined;

  /** Call it when the peer has joined. */
  constructor(peer: Peer, host: Host, options: BullAppOptions) {
    const { schedule }: ExtensionHooks = Reflect.get(peer, extensionKey);
    this.#peer = peer;
    this.#host = host;
    this.#bullmq = loadBullmq(host, schedule.clockMs);
    host.record({ event: "started", name: nameOf(peer.peers().find(({ isSelf }) => isSelf)!), address: peer.address });
    for (const event of ["join", "alive", "dead", "leave"] as const)
      peer.on(event, (change) => host.record({ event, subject: nameOf(change.peer) }));
    peer.on("storage", ({ message, lost }) =>
      host.record({ event: "storage", text: message, unsaved: lost?.keys ?? [] }),
    );
    this.#queue = this.#start(options);
  }

  execute(command: Command): void {
    if (command.do === "report") this.#report();
    else if (command.do === "calls") void this.#run(command.stages);
    else void this.#shutDown(command.do);
  }

  async #start({ plan, slot, originMs }: BullAppOptions): Promise<Queue> {
    const { Queue, Worker } = this.#bullmq;
    const { concurrency, skipLockRenewal = false } = slot;
    const create = createBackendFactory(this.#peer, storageOptionsOf(slot, plan.queue));
    const recorder = new Recorder(this.#host, originMs);
    const factory: BackendFactory = function (this: unknown, ...args) {
      return plan.bullmq.hasFlows ? create.apply(this, args) : recorder.watch(create.apply(this, args));
    };
    // A stack trace has the paths of this machine, and its size would change the run.
    const defaultJobOptions = { stackTraceLimit: 0 };
    const queue = new Queue(queueName, { connection: {}, defaultJobOptions }, factory) as unknown as Queue;
    const options = { connection: {}, ...plan.bullmq.worker, concurrency, skipLockRenewal };
    const flows = plan.bullmq.hasFlows ? new FlowApp(this.#host, this.#bullmq, factory) : undefined;
    this.#flows = flows;
    const workers = (concurrency === 0 ? [] : flows ? flowQueues : [queueName]).map(
      (name) => new Worker(name, (job) => (flows ? flows.process(job) : this.#process(job)), options, factory),
    );
    // These repeat the errors of the backend, which are in the history already.
    for (const emitter of [queue, ...workers, ...(flows?.emitters ?? [])] as NodeJS.EventEmitter[])
      emitter.on("error", () => {});
    await queue.waitUntilReady();
    this.#host.record({ event: "ready" });
    for (const call of plan.bullmq.atStart) void this.#call(queue, call);
    return queue;
  }

  async #run(stages: Stages): Promise<void> {
    const queue = await this.#queue;
    for (const stage of stages)
      if (!this.#isStopped) await Promise.all(stage.map((call) => this.#call(queue, call as BullCall)));
  }

  /** An error with a code comes from the backend, and is in the history already. */
  async #call(queue: Queue, call: BullCall): Promise<void> {
    try {
      await this.#invoke(queue, call);
    } catch (error) {
      const { code, text } = rejectionOf(error);
      if (code === "unknown") this.#host.record({ event: "failure", text });
    }
  }

  #invoke(queue: Queue, call: BullCall): Promise<unknown> {
    const { kind, key, delayMs: delay = 0, attempts = 1, backoffMs, everyMs, removeOnComplete = false } = call;
    const job = (): Job => new this.#bullmq.Job(queue, key, {}, {}, key);
    switch (kind) {
      case "add": {
        const data: Data = { ...call, label: this.#nextName() };
        const backoff = backoffMs && { backoff: { type: "exponential", delay: backoffMs } };
        return queue.add(key, data, { jobId: key, delay, attempts, removeOnComplete, ...backoff });
      }
      case "get":
        return queue.getJob(key);
      case "changeDelay":
        return job().changeDelay(delay);
      case "promote":
        return job().promote();
      case "retry":
        return job().retry();
      case "remove":
        return queue.remove(key);
      case "schedule": {
        const repeat = call.isCron ? { pattern: `*/${everyMs! / 1_000} * * * * *`, tz: "UTC" } : { every: everyMs! };
        return queue.upsertJobScheduler(key, repeat, { data: { ...call, label: key }, opts: { removeOnComplete } });
      }
      case "unschedule":
        return queue.removeJobScheduler(key);
      case "scheduler":
        return queue.getJobScheduler(key);
      case "addFlow":
        return this.#flows!.add(call.flow!);
      case "readFlow":
        return this.#flows!.read(call.flow!);
    }
  }

  async #process({ data, stalledCounter, attemptsMade }: Job<Data>): Promise<string> {
    const { waitMs, abandons, throws = 0 } = data;
    // The second processor is slow too, so the first one's result can come while another token has the lock.
    if (stalledCounter < 2 && waitMs) await this.#host.sleep(waitMs);
    // With this error, a processor tells BullMQ that it has moved the job itself.
    if (stalledCounter === 0 && abandons) throw new this.#bullmq.WaitingError();
    if (attemptsMade < throws) throw new Error("scripted error");
    return this.#nextName();
  }

  #nextName(): string {
    return `${this.#host.number}/${++this.#count}`;
  }

  async #shutDown(how: "drain" | "close"): Promise<void> {
    this.#isStopped = true;
    await this.#queue;
    const outcome = await this.#peer[how]().then(() => ({ code: "resolved" }), rejectionOf);
    this.#host.record({ event: "closed", ...outcome });
    this.#host.exit();
  }

  /** The report sends nothing, because traffic could wake a stalled queue. */
  #report(): void {
    const unused = { members: [], owner: undefined, latest: {}, presence: [], presenceByChanges: [], inUse: {} };
    const queue = localQueues(this.#peer).find(({ name }) => name === `bull:${queueName}`);
    this.#host.record({ event: "state", ...unused, queue });
  }
}
