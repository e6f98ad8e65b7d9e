/** Processes with data directories in virtual time. */

import { Endpoint } from "../../../../src/durable/queue/endpoint/endpoint.ts";
import { openQueue } from "../../../../src/durable/queue/entry/open-queue.ts";
import { localQueues } from "../../../../src/durable/queue/local-queues.ts";
import type { Queue, QueueOptions } from "../../../../src/durable/queue/types.ts";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import type { Outage } from "../../../../tools/checker/common/plan.ts";
import { DirectoryCluster } from "../../../../tools/checker/directories/cluster.ts";
import { tenuresOf } from "../../../../tools/checker/directories/conditions.ts";
import { hooksOf } from "./world.ts";

const processesMax = 12;
const untilLimitMs = 120_000;

/** One process of a {@link DirectoryWorld}. */
export interface DirectoryProcess {
  /** From 1, in the order of the start. */
  readonly number: number;
  readonly slot: number;
  readonly peer: Peer;
  /** The messages of its `storage` events. */
  readonly warnings: readonly string[];
  open(name?: string, options?: QueueOptions): Promise<Queue>;
  /** The queues of which it is a replica. */
  stored(): string[];
  kill(): void;
}

/** One machine, or several whose processes are given each other's addresses. */
export class DirectoryWorld {
  readonly #cluster: DirectoryCluster;
  readonly #unusedSlots: number[];
  readonly #started = new Set<Peer>();
  #outages: readonly Outage[] = [];

  /** How many machines the deployment has so far. A process names them all, and a first start waits for them. */
  #named: number;

  /**
   * @param syncMs - how long a sync takes on each disk
   * @param first - how many of the machines take part in the first start. The others are added later, or never
   */
  constructor(machines = 1, { syncMs = 1, first = machines } = {}) {
    const slots = Array.from({ length: machines * processesMax }, (_none, slot) => ({
      concurrency: 0,
      directory: slot % machines,
    }));
    const directories = Array.from({ length: machines }, () => syncMs);
    this.#named = first;
    const named = () => (machines === 1 ? 0 : this.#named);
    this.#unusedSlots = [...slots.keys()];
    this.#cluster = new DirectoryCluster(
      {
        randomSeed: 1,
        latencyMaxMs: 1,
        seeds: 0,
        get contacts() {
          return named();
        },
        directories,
        slots,
        steps: [],
      },
      (peer) => {
        this.#started.add(peer);
        return { execute() {} };
      },
    );
  }

  get now(): number {
    return this.#cluster.now;
  }

  /** Resolves when `createPeer` would. */
  async start(directory = 0): Promise<DirectoryProcess> {
    const cluster = this.#cluster;
    const index = this.#unusedSlots.findIndex((slot) => slot % cluster.volumes.length === directory);
    const slot = this.#unusedSlots.splice(index, 1)[0]!;
    this.#named = Math.max(this.#named, directory + 1);
    cluster.spawn(slot, slot);
    const { number, virtual } = cluster.hosts.at(-1)!;
    const { peer } = virtual;
    const warnings: string[] = [];
    peer.on("storage", ({ message }) => warnings.push(message));
    peer.on("queue-trouble", () => {});
    await this.#waitFor(() => this.#started.has(peer));
    return {
      number,
      slot,
      peer,
      warnings,
      open: (name = "mail", options = {}) => this.until(openQueue(peer, name, options)),
      stored: () => localQueues(peer).flatMap(({ name, role }) => (role === "client" ? [] : name)),
      kill: () => cluster.kill(number),
    };
  }

  /** Starts a process at the address of one that has ended. */
  restart({ slot }: DirectoryProcess): Promise<DirectoryProcess> {
    this.#unusedSlots.unshift(slot);
    return this.start(slot % this.#cluster.volumes.length);
  }

  async advance(forMs: number): Promise<void> {
    await this.#cluster.advance(forMs);
    const [failure] = this.#cluster.history.failures;
    if (failure !== undefined) throw new Error(failure.text);
  }

  /** Lets time pass until a promise has settled. */
  async until<Value>(promise: Promise<Value>): Promise<Value> {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => {
      isSettled = true;
    });
    await this.#waitFor(() => isSettled);
    return await promise;
  }

  /** Changes how long the reads and syncs of a disk take that begin from now on. */
  setDiskMs(syncMs: number, directory = 0): void {
    Object.assign(this.#cluster.volumes[directory]!, { syncMs });
  }

  volume(directory = 0) {
    return this.#cluster.volumes[directory]!;
  }

  /** The numbers of the processes that have held a directory, in order. */
  holders(directory = 0): number[] {
    return tenuresOf(this.#cluster.history, directory).map(({ holder }) => holder.number);
  }

  /**
   * Starts an outage of a process or its machine. A partition separates it from all other machines. @returns a function
   * that ends it
   */
  disturb(
    { slot }: DirectoryProcess,
    kind: "freeze" | "full-disk" | "delete" | "reset-pipes" | "partition",
  ): () => void {
    const others = [...this.#cluster.volumes.keys()];
    const outage: Outage = kind === "partition" ? { slot, forMs: 0, do: kind, others } : { slot, forMs: 0, do: kind };
    const set = (outages: readonly Outage[]): void => {
      this.#outages = outages;
      this.#cluster.setOutages(outages);
    };
    this.#cluster.record(0, { event: "outage", outage });
    set([...this.#outages, outage]);
    return () => set(this.#outages.filter((one) => one !== outage));
  }

  /** What BullMQ's `obliterate` does. The process then closes the queue. */
  async obliterate({ peer }: DirectoryProcess, queue: Queue): Promise<void> {
    const endpoint = Endpoint.acquire(peer, hooksOf(peer), queue.name);
    await this.until(queue.pause());
    await this.until(endpoint.client.command(this, "erase", { evenRunning: true }));
    await this.until(endpoint.release());
    await this.until(queue.close());
  }

  async #waitFor(isMet: () => boolean): Promise<void> {
    for (const endMs = this.now + untilLimitMs; !isMet(); await this.advance(5))
      if (this.now > endMs) throw new Error(`nothing has happened within ${untilLimitMs} virtual ms`);
  }
}
