/** One process of a story: the program of its service, on the public API of a build. */
import type { BackendFactory, Worker } from "bullmq";
import type {
  localQueues,
  openQueue,
  recoverQueue,
  reinstateDirectory,
  retireDirectory,
} from "../../../src/durable/queue/index.ts";
import type { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { type ExtensionHooks, extensionKey } from "../../../src/peer/api/extension.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import type { createTestNetwork, TestNetwork } from "../../../src/sim/test-network.ts";
import { loadBullmq, type VirtualBullmq } from "../bullmq/virtual-bullmq.ts";
import type { Program, Service } from "./story.ts";

/** What a story takes from a build. */
export interface StoryLibrary {
  readonly createTestNetwork: typeof createTestNetwork;
  readonly openQueue: typeof openQueue;
  readonly recoverQueue: typeof recoverQueue;
  readonly localQueues: typeof localQueues;
  readonly createBackendFactory: typeof createBackendFactory;
  readonly retireDirectory: typeof retireDirectory;
  readonly reinstateDirectory: typeof reinstateDirectory;
}

/** What the processes of a story share. */
export interface World {
  readonly library: StoryLibrary;
  readonly network: TestNetwork;
}

/** An open queue of either API. Its jobs are not due before the story ends. */
export interface StoryQueue {
  add(): Promise<unknown>;
  count(): Promise<number>;
}

const delayMs = 1e9;

/** Starts a peer, and opens queues on request. */
export class StoryApp {
  readonly peer: Peer;
  readonly #world: World;
  readonly #service: Service;
  readonly #program: Omit<Program, "opensQueues">;
  readonly #bullmq: (VirtualBullmq & { readonly factory: BackendFactory }) | undefined;
  readonly #queues = new Map<string, Promise<StoryQueue>>();
  readonly #workers: Pick<Worker, "close">[] = [];

  constructor(world: World, service: Service, machine: string, program?: Program) {
    this.#program = program ?? { works: service.shutdown === "exit", shutdown: service.shutdown };
    this.#world = world;
    this.#service = service;
    this.peer = world.network.addPeer({
      ...(service.storage === "directory" && { dataDir: machine }),
      ...(service.isDedicated && { observer: true }),
      ...(service.isNamed && { service: service.name }),
    });
    this.#bullmq = service.api === "bullmq" ? { ...this.#loadBullmq(), factory: this.#createFactory() } : undefined;
  }

  /** Opens a queue, unless it is open. */
  open(name: string): Promise<StoryQueue> {
    if (!this.#queues.has(name)) this.#queues.set(name, this.#bullmq ? this.#openBullmq(name) : this.#openNative(name));
    return this.#queues.get(name)!;
  }

  /** Ends the process gracefully, in the way of its service. */
  async stop(): Promise<void> {
    const { shutdown } = this.#program;
    if (shutdown === "exit") await Promise.all(this.#workers.map((worker) => worker.close()));
    else await this.peer[shutdown]();
    this.kill();
  }

  async retire(): Promise<void> {
    await this.#world.library.retireDirectory(this.peer);
  }

  async reinstate(): Promise<void> {
    await this.#world.library.reinstateDirectory(this.peer);
  }

  /** Does what `hearsay queue recover` does. */
  async recover(name: string): Promise<void> {
    const { openQueue, recoverQueue } = this.#world.library;
    const queue = await openQueue(this.peer, this.#bullmq ? `bull:${name}` : name);
    await recoverQueue(queue);
    await queue.close();
  }

  kill(): void {
    this.#world.network.crash(this.peer);
    // A worker outlives its peer, and would keep polling in real time.
    for (const worker of this.#workers) worker.close(true).catch(() => {});
  }

  async #openNative(name: string): Promise<StoryQueue> {
    const options = this.#service.isDedicated ? { store: true } : {};
    const queue = await this.#world.library.openQueue(this.peer, name, options);
    if (this.#program.works) queue.work(() => {});
    return { add: () => queue.add("job", { delayMs }), count: () => queue.count("delayed") };
  }

  async #openBullmq(name: string): Promise<StoryQueue> {
    const { Queue, Worker, factory } = this.#bullmq!;
    const queue = new Queue(name, { connection: {} }, factory);
    // BullMQ throws an error event that has no listener. The story judges by the results of its calls.
    queue.on("error", () => {});
    if (this.#program.works) {
      const worker = new Worker(name, async () => {}, { connection: {} }, factory);
      worker.on("error", () => {});
      this.#workers.push(worker);
    }
    await queue.waitUntilReady();
    return { add: () => queue.add("job", {}, { delay: delayMs }), count: () => queue.getDelayedCount() };
  }

  #createFactory(): BackendFactory {
    const { storage, copies } = this.#service;
    return this.#world.library.createBackendFactory(this.peer, {
      ...(copies !== undefined && { copies }),
      ...(storage === "memory" && { store: true }),
    });
  }

  #loadBullmq(): VirtualBullmq {
    const { network } = this.#world;
    const { schedule }: ExtensionHooks = Reflect.get(this.peer, extensionKey);
    const sleep = (forMs: number): Promise<void> =>
      new Promise((resolve) => void (schedule.isEnded || schedule.after(forMs, resolve)));
    return loadBullmq({ number: network.peers.length, sleep }, () => network.now);
  }
}
