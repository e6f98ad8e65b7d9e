/** Opens the queues behind BullMQ's objects. */
import { join } from "node:path";
import { HearsayError } from "../api/errors.js";
import { type ExtensionHooks, extensionKey } from "../api/extension.js";
import { checkNames } from "../api/options/option-names.js";
import type { Peer } from "../api/peer.js";
import type { Endpoint } from "../queue/endpoint.js";
import { DiskFile } from "../queue/file/disk-file.js";
import { openQueue, type Queue, type QueueOptions } from "../queue/index.js";
import { registryOf } from "../queue/local-queues.js";
import { badOption, replicaSettingsOf } from "../queue/options.js";
import { Clock } from "./clock.js";
import type { BackendOptions } from "./options.js";

/** A handle, and the engine behind it. */
export interface OpenQueue {
  readonly handle: Queue;
  readonly endpoint: Endpoint;
}

/** Names may contain slashes, and characters that Windows forbids. */
function fileNameOf(queue: string): string {
  return `${encodeURIComponent(queue).replaceAll("*", "%2A")}.queue`;
}

/** The queues of one factory. */
export class Queues {
  readonly peer: Peer;
  readonly hooks: ExtensionHooks;
  readonly clock: Clock;
  readonly #options: BackendOptions;
  readonly #stores: boolean;
  /** Closing a `Queue` of BullMQ must not drop its jobs, so these stay open until the peer closes. */
  readonly #replicas = new Map<string, Promise<unknown>>();

  /** @throws HearsayError `bad-option` */
  constructor(peer: Peer, options: BackendOptions) {
    this.peer = peer;
    this.hooks = Reflect.get(Object(peer), extensionKey);
    if (this.hooks === undefined)
      throw new HearsayError("bad-option", "createBackendFactory needs a peer from `await createPeer()`");
    this.clock = new Clock(this.hooks.schedule);
    checkNames(options, { store: true, copies: true, dataDir: true, maxJobs: true, maxBytes: true, adoptFrom: true });
    const { dataDir } = options;
    if (dataDir !== undefined && (typeof dataDir !== "string" || dataDir === ""))
      throw badOption("dataDir", "the path of a directory", dataDir);
    this.#options = { ...options };
    this.#stores = replicaSettingsOf(this.#optionsOf("queue"), (path) => new DiskFile(path)) !== undefined;
  }

  /** @throws HearsayError as a rejection: see `openQueue` */
  async open(name: string): Promise<OpenQueue> {
    const { byName } = registryOf<Endpoint>(this.peer);
    if (this.#stores && !byName.get(name)?.hasReplica)
      this.#replicas.set(name, openQueue(this.peer, name, this.#optionsOf(name)));
    await this.#replicas.get(name);
    return { handle: await openQueue(this.peer, name), endpoint: byName.get(name)! };
  }

  #optionsOf(name: string): QueueOptions {
    const { dataDir, ...options } = this.#options;
    return { ...options, file: dataDir === undefined ? undefined : join(dataDir, fileNameOf(name)) };
  }
}
