/** The application of the workload `directories`. It gives its queues no options. */

import { openQueue } from "../../../src/durable/queue/entry/open-queue.ts";
import { localQueues } from "../../../src/durable/queue/local-queues.ts";
import type { Job, Queue } from "../../../src/durable/queue/types.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { type Application, type Command, type Host, nameOf, rejectionOf } from "../common/host.ts";
import type { Result } from "../common/lines.ts";
import type { Call, Plan, Stages } from "../common/plan.ts";
import { JobWaiter } from "../queues/waits.ts";
import type { DirectorySlot } from "./plan.ts";

/** A job with a key stays for the whole run, so that the key acts as a register. */
const parkedMs = 86_400_000;
/** High enough that no series of kills moves a job to the failed list. */
const maxCrashes = 1_000;

/** The name of the queue that a call uses. */
export function queueOf({ topic = "mail" }: Call): string {
  return topic;
}

/** Adds, reads, removes and runs jobs. The process's slot says which of these it does. */
export class DirectoryApp implements Application {
  readonly #peer: Peer;
  readonly #host: Host;
  readonly #waiter: JobWaiter;
  readonly #queues = new Map<string, Promise<Queue>>();
  readonly #working = new Set<string>();
  /** Resolves when the queues are open, and a script has made its calls. */
  readonly #started: Promise<void>;
  #count = 0;
  #isStopped = false;

  /** The peer must have joined its network. */
  constructor(peer: Peer, host: Host, slot: DirectorySlot, plan: Pick<Plan, "waits"> = {}) {
    this.#waiter = new JobWaiter(host, plan);
    this.#peer = peer;
    this.#host = host;
    host.record({ event: "started", name: nameOf(peer.peers().find(({ isSelf }) => isSelf)!), address: peer.address });
    for (const event of ["join", "alive", "dead", "leave"] as const)
      peer.on(event, (change) => host.record({ event, subject: nameOf(change.peer) }));
    peer.on("storage", ({ message, lost }) =>
      host.record({ event: "storage", text: message, unsaved: lost?.keys ?? [] }),
    );
    peer.on("queue-trouble", ({ message }) => host.record({ event: "storage", text: message, unsaved: [] }));
    for (const event of ["handler-error", "attempt-failed"] as const) peer.on(event, () => {});
    this.#started = this.#start(slot).catch((error) =>
      host.record({ event: "failure", text: `openQueue has failed: ${rejectionOf(error).text}` }),
    );
  }

  execute(command: Command): void {
    if (command.do === "report") this.#report();
    else if (command.do === "calls") void this.#run(command.stages);
    else void this.#shutDown(command.do);
  }

  async #start({ queues = [], concurrency, script = [] }: DirectorySlot): Promise<void> {
    await Promise.all(queues.map((name) => (concurrency > 0 ? this.#work(name, concurrency) : this.#open(name))));
    this.#host.record({ event: "ready" });
    for (const call of script) await this.#call(call);
  }

  #open(name: string): Promise<Queue> {
    if (!this.#queues.has(name)) this.#queues.set(name, openQueue(this.#peer, name));
    return this.#queues.get(name)!;
  }

  async #work(name: string, concurrency: number): Promise<void> {
    const queue = await this.#open(name);
    if (!this.#working.has(name)) queue.work((job) => this.#handle(job), { concurrency });
    this.#working.add(name);
  }

  async #run(stages: Stages): Promise<void> {
    for (const stage of stages) if (!this.#isStopped) await Promise.all(stage.map((call) => this.#call(call)));
  }

  async #call(plan: Call): Promise<void> {
    const call = this.#nextName();
    this.#host.record({ event: "called", call, plan });
    const outcome = await this.#invoke(plan, call).then((result) => ({ code: "resolved", ...result }), rejectionOf);
    this.#host.record({ event: "settled", call, ...outcome });
  }

  /** `reload` starts a worker for the queue, unless the process has one. */
  async #invoke(plan: Call, call: string): Promise<Result> {
    const { kind, key, delayMs, waitMs = 0 } = plan;
    if (kind === "reload") return await this.#work(queueOf(plan), 4).then(() => ({}));
    const queue = await this.#open(queueOf(plan));
    if (kind === "remove") return { isFound: await queue.remove({ key: key! }) };
    if (kind === "add") {
      const options = key === undefined ? { delayMs, maxCrashes } : { key, replace: true, delayMs: parkedMs };
      const job = await queue.add(`${call} ${waitMs}`, { ...options, ...this.#waiter.optionsFor(plan) });
      this.#waiter.begin(queue, call, job);
      return { job };
    }
    const job = await queue.get({ key: key! });
    if (job === undefined) return {};
    const writer = job.text().split(" ")[0]!;
    return { sighting: { job: job.id, call: writer, writer, state: job.state, priority: job.priority } };
  }

  /** @returns the id of the handler run */
  async #handle(job: Job): Promise<string> {
    const { id, attempt, signal } = job;
    const [call, waitMs] = job.text().split(" ");
    const run = this.#nextName();
    this.#host.record({ event: "began", call: call!, run, reader: "worker", job: id, attempt });
    if (waitMs !== "0" && !signal.aborted) {
      const aborted = new Promise((resolve) => signal.addEventListener("abort", resolve));
      await Promise.race([this.#host.sleep(Number(waitMs)), aborted]);
    }
    this.#host.record(signal.aborted ? { event: "threw", run, isAborted: true } : { event: "returned", run });
    signal.throwIfAborted();
    return run;
  }

  #nextName(): string {
    return `${this.#host.number}/${++this.#count}`;
  }

  async #shutDown(how: "drain" | "close"): Promise<void> {
    this.#isStopped = true;
    await this.#started;
    await Promise.allSettled(this.#queues.values());
    const outcome = await this.#peer[how]().then(() => ({ code: "resolved" }), rejectionOf);
    this.#host.record({ event: "closed", ...outcome });
    this.#host.exit();
  }

  /** Reads only local state, because a request could wake a queue that has stalled, and so hide the bug. */
  #report(): void {
    const unused = { members: [], owner: undefined, latest: {}, presence: [], presenceByChanges: [], inUse: {} };
    this.#host.record({ event: "state", ...unused, queues: localQueues(this.#peer) });
  }
}
