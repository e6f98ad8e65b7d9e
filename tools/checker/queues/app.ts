/** The application of plans with a durable queue, on both back ends. Apart from claims, it uses the public API. */

import type { LocalQueue, Queue, QueueOptions } from "../../../src/durable/queue/types.ts";
import { type ExtensionHooks, extensionKey } from "../../../src/peer/api/extension.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { type Application, type Command, type Host, nameOf, rejectionOf } from "../common/host.ts";
import type { Snapshot } from "../common/lines.ts";
import type { Plan, Slot } from "../common/plan.ts";
import { type Attempt, ClaimingWorker } from "./claiming-worker.ts";
import { QueueClient } from "./client.ts";
import { jobLabelOf } from "./labels.ts";
import { JobWaiter } from "./waits.ts";
import { watchTraffic } from "./watch-traffic.ts";

/** The `copies` of a data directory that has seeds or peers, unless the application passes another number. */
const defaultCopies = 2;

/** What the application needs of `hearsay/queue`. */
export interface QueueLibrary {
  openQueue(peer: Peer, name: string, options: QueueOptions): Promise<Queue>;
  localQueues(peer: Peer): LocalQueue[];
}

/** The options of the queue, and what the application needs of its plan. */
export interface QueueAppSettings extends Pick<QueueOptions, "copies" | "maxJobs"> {
  readonly features?: Plan["features"];
  readonly waits?: Plan["waits"];
  /** The time since the start of the history. Only a slot with `opensAtMs` needs it. */
  readonly nowMs?: number;
}

/** The options with which the process of a slot opens its queue. A directory passes only what is no default. */
export function storageOptionsOf(
  { store, queue }: Slot,
  limits: Pick<QueueOptions, "copies" | "maxJobs">,
): Pick<QueueOptions, "copies" | "maxJobs" | "store"> {
  const { copies, ...others } = { ...limits, ...queue };
  if (store === "directory") return copies === defaultCopies ? others : { ...others, copies };
  return store === "memory" ? { ...others, copies, store: true } : {};
}

/** Adds, stores and runs jobs. The process's slot says which of these it does. */
export class QueueApp implements Application {
  readonly #peer: Peer;
  readonly #host: Host;
  readonly #local: () => LocalQueue | undefined;
  /** Undefined for a bystander. */
  readonly #client: Promise<QueueClient | undefined>;
  readonly #drainMs: number | undefined;
  #runs = 0;
  /** In the simulator, the current microtasks still run after a kill. */
  #isKilled = false;

  /** The peer must have joined its network. */
  constructor(
    peer: Peer,
    host: Host,
    slot: Slot,
    { features, waits, nowMs = 0, ...limits }: QueueAppSettings,
    library: QueueLibrary,
  ) {
    this.#peer = peer;
    this.#host = host;
    this.#drainMs = slot.drainMs;
    this.#local = () => (slot.isBystander ? undefined : library.localQueues(peer).find(({ name }) => name === "jobs"));
    host.record({ event: "started", name: nameOf(peer.peers().find(({ isSelf }) => isSelf)!), address: peer.address });
    for (const event of ["join", "alive", "dead", "leave"] as const)
      peer.on(event, (change) => host.record({ event, subject: nameOf(change.peer) }));
    const open = async (): Promise<QueueClient | undefined> => {
      if (slot.isBystander) return this.#strayFrom(slot, () => library.openQueue(peer, "jobs", { copies: 1 }));
      peer.on("storage", ({ code, message, lost }) =>
        host.record({ event: "storage", code, text: message, unsaved: lost?.keys ?? [] }),
      );
      // The script's errors are expected, and are in the history already.
      peer.on("handler-error", () => {});
      const options = storageOptionsOf(slot, limits);
      if (slot.opensAtMs !== undefined) {
        const opening = host.sleep(Math.max(0, slot.opensAtMs - nowMs));
        await Promise.all([opening, library.openQueue(peer, "older", options)]);
      }
      if (slot.store) watchTraffic(peer, host);
      const queue = await library.openQueue(peer, "jobs", options);
      let stop: (() => void) | undefined;
      const replaceWorker = (): void => {
        stop?.();
        if (slot.concurrency > 0 && !features?.claims)
          stop = queue.work((job) => this.#handle(job), { concurrency: slot.concurrency });
      };
      replaceWorker();
      if (features?.claims)
        new ClaimingWorker(peer, host, features.settings, (job) => this.#handle(job)).start(slot.concurrency);
      return new QueueClient(queue, host, {
        replaceWorker,
        waiter: new JobWaiter(host, { features, waits }),
        settings: features?.settings ?? {},
        clockMs: () => this.#clockMs,
      });
    };
    this.#client = open();
    void this.#client.then(() => host.record({ event: "ready" }));
  }

  execute(command: Command): void {
    if (command.do === "report") this.#host.record({ event: "state", ...this.#snapshot() });
    else if (command.do === "calls") void this.#client.then((client) => client?.run(command.stages));
    else void this.#shutDown(command.do);
  }

  /**
   * A foreign bystander leaves a paused queue with one job on its volume. A bystander that mounts such a volume tries
   * to open the file, and records `adopted` if that succeeds.
   */
  async #strayFrom({ isForeign, volume }: Slot, open: () => Promise<Queue>): Promise<undefined> {
    if (isForeign) {
      const queue = await open();
      await queue.add("from another network");
      await queue.pause();
    } else if (volume !== undefined) {
      const outcome = await open().then(() => undefined, rejectionOf);
      if (outcome === undefined) this.#host.record({ event: "adopted" });
      else if (outcome.code !== "storage") this.#host.record({ event: "failure", text: outcome.text });
    }
    return undefined;
  }

  async #shutDown(how: "drain" | "close"): Promise<void> {
    (await this.#client)?.stop();
    const closing = how === "drain" ? this.#peer.drain({ timeoutMs: this.#drainMs }) : this.#peer.close();
    const outcome = await closing.then(() => ({ code: "resolved" }), rejectionOf);
    this.#host.record({ event: "closed", ...outcome });
    this.#host.exit();
  }

  /** @returns the id of the handler run */
  async #handle(job: Attempt): Promise<string> {
    const host = this.#host;
    const { attempt, signal } = job;
    const { id: call, writer, computeMs = 0, waitMs, crashes, throws = 0, refuses } = jobLabelOf(host, job);
    const run = `${host.number}/${++this.#runs}`;
    if (this.#isKilled) return run;
    host.record({
      event: "began",
      call,
      run,
      reader: "worker",
      job: job.id,
      attempt,
      ...(writer !== call && { writer }),
      ...this.#dueOf(job),
    });
    host.compute(computeMs);
    if (waitMs && !signal.aborted)
      await Promise.race([host.sleep(waitMs), new Promise((resolve) => signal.addEventListener("abort", resolve))]);
    if (crashes && !signal.aborted && !this.#isKilled) {
      this.#isKilled = true;
      host.record({ event: "ending", how: "poison" });
      host.kill();
    }
    if (this.#isKilled) return new Promise(() => {});
    if (signal.aborted) host.record({ event: "threw", run, isAborted: true });
    else host.record({ event: attempt <= throws || refuses ? "threw" : "returned", run });
    signal.throwIfAborted();
    // A job's stack is stored with it. A real stack has file paths, which would make histories differ between machines.
    const stack = "Error\n    at handler";
    if (attempt <= throws) throw Object.assign(new Error(`error of run ${run}`), { stack });
    if (refuses) throw Object.assign(new host.AnswerError(`error of run ${run}`), { stack });
    return run;
  }

  #dueOf({ key }: Attempt): { due?: { at: number; agoMs: number } } {
    if (!key?.startsWith("repeat:")) return {};
    const at = Number(key.split(":")[2]);
    return { due: { at, agoMs: this.#clockMs - at } };
  }

  get #clockMs(): number {
    const { schedule }: ExtensionHooks = Reflect.get(this.#peer, extensionKey);
    return schedule.clockMs();
  }

  /** Reads only local state, because a request could wake a queue that has stalled, and so hide the bug. */
  #snapshot(): Snapshot {
    const owner = this.#peer.owner("leader");
    return {
      members: this.#peer.peers({ where: { status: ["alive", "suspect"] } }).map(nameOf),
      owner: owner && nameOf(owner),
      latest: {},
      presence: [],
      presenceByChanges: [],
      inUse: {},
      queue: this.#local(),
    };
  }
}
