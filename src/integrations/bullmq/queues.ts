/** Opens the queues behind BullMQ's objects. */

import type { Queue, QueueOptions } from "../../durable/queue/index.ts";
import {
  Directory,
  type Endpoint,
  type FactoryQueues,
  keepInMemory,
  noteWorker,
  openOnDisk,
  refuseFolder,
  registryOf,
  replicaSettingsOf,
} from "../../durable/queue/internal.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import { type ExtensionHooks, extensionKey } from "../../peer/api/extension.ts";
import { checkNames } from "../../peer/api/options/option-names.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { Clock } from "./clock.ts";
import type { BackendOptions } from "./options.ts";

/**
 * Matches the main script of a sandboxed processor. Such a process runs jobs without a `Worker`, and must count as a
 * worker, or the files of a data directory would move to it.
 */
const sandboxProgram = /[/\\]dist[/\\](?:cjs|esm)[/\\]classes[/\\]main(?:-worker)?\.js$/;

/** An open queue: its public handle, and the endpoint through which the adapter sends commands. */
export interface OpenQueue {
  readonly handle: Queue;
  readonly endpoint: Endpoint;
}

/** Opens the queues of one factory, and decides from its options where this process stores them, if at all. */
export class Queues {
  readonly peer: Peer;
  readonly hooks: ExtensionHooks;
  readonly clock: Clock;
  readonly #handleOptions: QueueOptions;
  /**
   * The factory's replicas in memory, if it has any. No handle owns them, because closing a `Queue` must not drop its jobs.
   */
  readonly #stored: FactoryQueues | undefined;

  /** @param keep - starts the replicas of `store: true`. @throws HearsayError `bad-option` */
  constructor(peer: Peer, options: BackendOptions, keep: typeof keepInMemory = keepInMemory) {
    const hooks: ExtensionHooks = Reflect.get(Object(peer), extensionKey);
    if (hooks === undefined)
      throw new HearsayError("bad-option", "createBackendFactory needs a peer from `await createPeer()`");
    this.peer = peer;
    this.hooks = hooks;
    this.clock = new Clock(hooks.schedule);
    const shared = hooks.dataDirectory?.path;
    refuseFolder(options, shared);
    checkNames(options, { store: true, copies: true, maxJobs: true, maxBytes: true, adoptFrom: true });
    const { store, ...limits } = options;
    const stores = replicaSettingsOf({ ...limits, store }) !== undefined;
    // A process that stores nothing still needs the other processes of its directory to store its queues.
    this.#handleOptions = shared === undefined ? { store: false } : limits;
    if (shared !== undefined && sandboxProgram.test(process.argv[1] ?? "")) noteWorker(peer);
    if (store === false) Directory.optOut(peer);
    if (shared !== undefined || !stores || hooks.schedule.isEnded) return;
    this.#stored = keep(peer, hooks, limits);
  }

  /** @throws HearsayError as a rejection: see `openQueue` */
  async open(name: string): Promise<OpenQueue> {
    const opening = openOnDisk(this.peer, name, this.#handleOptions, "bullmq");
    // Read before the `await`, because the registry drops the endpoint if the peer closes meanwhile.
    const endpoint = registryOf<Endpoint>(this.peer).byName.get(name)!;
    let handle: Queue | undefined;
    try {
      handle = await opening;
      if (this.#stored !== undefined) await endpoint.holdDrain(this.#stored.store(name));
    } catch (error) {
      await handle?.close();
      throw error;
    }
    return { handle, endpoint };
  }

  /**
   * Waits until the stored jobs would survive the end of this process, and warns about those that would not. It is
   * called when the last BullMQ object has closed, because NestJS then kills the process without a drain. The replicas
   * keep running, since the application may create another object.
   *
   * @param isForced - only warn, without waiting
   */
  async secure(isForced: boolean): Promise<void> {
    const stored = this.#stored ?? Directory.of(this.peer)?.queues;
    if (!this.hooks.schedule.isEnded) await Promise.all(stored?.replicas.map((one) => one.secure(isForced)) ?? []);
  }
}
