/** Opens the queues behind BullMQ's objects. */

import { HearsayError } from "../api/errors.js";
import { type ExtensionHooks, extensionKey } from "../api/extension.js";
import { checkNames } from "../api/options/option-names.js";
import type { Peer } from "../api/peer.js";
import type { Queue, QueueOptions } from "../queue/index.js";
import {
  badOption,
  DirectoryStorage,
  DiskFile,
  type Endpoint,
  factoryFilesAt,
  leadsTo,
  measureHeap,
  noteWorker,
  openOnDisk,
  registryOf,
  replicaSettingsOf,
  type StoredQueues,
  storeForFactory,
} from "../queue/internal.js";
import { Clock } from "./clock.js";
import type { BackendOptions } from "./options.js";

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
   * The factory's own replicas, if it has any. No handle owns them, because closing a `Queue` must not drop its jobs.
   */
  readonly #stored: StoredQueues | undefined;

  /** @throws HearsayError `bad-option` */
  constructor(peer: Peer, options: BackendOptions) {
    const hooks: ExtensionHooks = Reflect.get(Object(peer), extensionKey);
    if (hooks === undefined)
      throw new HearsayError("bad-option", "createBackendFactory needs a peer from `await createPeer()`");
    this.peer = peer;
    this.hooks = hooks;
    this.clock = new Clock(hooks.schedule);
    checkNames(options, { store: true, copies: true, dataDir: true, maxJobs: true, maxBytes: true, adoptFrom: true });
    const { dataDir, store, ...limits } = options;
    if (dataDir !== undefined && (typeof dataDir !== "string" || dataDir === ""))
      throw badOption("dataDir", "the path of a directory", dataDir);
    const stores = replicaSettingsOf({ ...limits, store, file: dataDir }, (path) => new DiskFile(path)) !== undefined;
    const shared = hooks.dataDirectory?.path;
    // The path of a test peer's virtual directory is only a name, and is not resolved.
    const namesShared = dataDir === undefined || dataDir === shared || leadsTo(dataDir, shared);
    const usesShared = shared !== undefined && store !== false && namesShared;
    // A process that stores nothing still needs the other processes of its directory to store its queues.
    this.#handleOptions = usesShared || (shared !== undefined && store === false) ? limits : { store: false };
    if (shared !== undefined && sandboxProgram.test(process.argv[1] ?? "")) noteWorker(peer);
    if (store === false) DirectoryStorage.optOut(peer);
    if (usesShared || !stores || hooks.schedule.isEnded) return;
    const files = dataDir === undefined ? undefined : factoryFilesAt(peer, dataDir);
    measureHeap(peer);
    this.#stored = storeForFactory(peer, hooks, files, limits);
  }

  /** @throws HearsayError as a rejection: see `openQueue` */
  async open(name: string): Promise<OpenQueue> {
    const withdraw = this.#stored?.announceOpening(name);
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
    } finally {
      withdraw?.();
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
    const stored = this.#stored ?? DirectoryStorage.of(this.peer)?.queues;
    if (!this.hooks.schedule.isEnded) await Promise.all(stored?.replicas.map((one) => one.secure(isForced)) ?? []);
  }
}
