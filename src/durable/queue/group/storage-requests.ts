/**
 * Tells the processes that store queues by themselves which queues are in use. These are the holders of data
 * directories, and BullMQ's factories with `store: true`. Their own code may never open a queue that needs their copy.
 */

import { processName } from "../../../peer/api/data-directory.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Change } from "../../../peer/api/maps/changes.ts";
import type { Presence, Present } from "../../../peer/api/maps/shared-maps.ts";
import { json } from "../../../peer/api/messages/payload.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import type { Writable } from "../../../protocol/core/writable.ts";
import { isStore } from "../model/store-name.ts";
import type { QueueOptions } from "../types.ts";
import { repeatDelayMs } from "./condition.ts";

/** Release 2.0 must not see these requests, because it would create files for them. */
const listName = "\u0001hearsay/requests";
const processKey = "process";
const queueKeyPrefix = "queue/";
/** The symbol is global, because a process may load several copies of this module. */
const requestsKey = Symbol.for("hearsay.queues.requests");

/** The options of a replica that a process can ask another one for. */
export type ReplicaOptions = Pick<QueueOptions, "copies" | "maxJobs" | "maxBytes" | "adoptFrom"> & {
  /** Whether the process runs only to store the queue. */
  readonly isDedicated?: boolean | undefined;
};

/** What a process says about one queue. */
export interface QueueRequest extends ReplicaOptions {
  /**
   * `wanted`: the process has the queue open. `declined`: it has the queue open, but its data directory need not store
   * it.
   */
  readonly use?: "wanted" | "declined" | undefined;
  /** The service of a process that has the queue open. */
  readonly service?: string | undefined;
  readonly isBullmq?: boolean | undefined;
  /** Set if a factory of BullMQ stores the queue. `erased`: the queue has been obliterated, and is still empty. */
  readonly stored?: "serving" | "erased" | undefined;
}

/** What a process with a data directory says about itself. */
export interface ProcessTraits {
  /**
   * Whether the process has ever had a worker. It stays set, so that the directory's lock does not move back and forth
   * between processes.
   */
  readonly hasWorked: boolean;
  /** Whether the process has run for so long that it is unlikely to be a short script. */
  readonly isSettled: boolean;
  /** Whether the process drains, or stores nothing. */
  readonly isLeaving: boolean;
  /** Whether the process has last seen its directory as retiring. */
  readonly isRetiring?: boolean | undefined;
  /** Set while its directory has files that await their upgrade, and no replica announces them yet. */
  readonly hasUnlistedFiles?: boolean | undefined;
  /** The holder from which the process has last taken the lock, because that holder had ended or stalled. */
  readonly replaced?: string | undefined;
  /** The services of its data directory, sorted. */
  readonly services?: readonly string[] | undefined;
}

/** A value with its publisher: the ID of the peer, and the name of its process in a data directory. */
export type Published<Value> = Value & { readonly id: string; readonly process: string };

const keyOfQueue = (queue: string): string => queueKeyPrefix + queue;
const queueOfKey = (key: string): string | undefined =>
  key.startsWith(queueKeyPrefix) ? key.slice(queueKeyPrefix.length) : undefined;

/** Whether a queue's name has a prefix, as those of BullMQ's queues do. A native handle may open such a queue too. */
export function isBullmqName(queue: string): boolean {
  return queue.includes(":") && !isStore(queue);
}

/**
 * Combines the options that several processes ask for. The largest of each limit wins, because a smaller one would
 * refuse jobs that one of the processes expects to fit.
 */
export function mergedOptions(all: readonly ReplicaOptions[]): ReplicaOptions {
  const largest = (name: "copies" | "maxJobs" | "maxBytes"): number | undefined =>
    Math.max(0, ...all.map((options) => options[name] ?? 0)) || undefined;
  const adoptFrom = all.find((options) => options.adoptFrom !== undefined)?.adoptFrom;
  return { copies: largest("copies"), maxJobs: largest("maxJobs"), maxBytes: largest("maxBytes"), adoptFrom };
}

/** The requests of one peer, and its view of all others. */
export class Requests {
  readonly #writable: Writable<Requests> = this;
  /** Whether the requests from before this peer's start are known. */
  readonly isReady: boolean = false;
  readonly processes: readonly Published<ProcessTraits>[] = [];
  readonly #byQueue = new Map<string, readonly Published<QueueRequest>[]>();
  /** The requests of all peers, including this one, by queue. */
  readonly byQueue: ReadonlyMap<string, readonly Published<QueueRequest>[]> = this.#byQueue;
  readonly #hooks: ExtensionHooks;
  readonly #presence: Presence;
  readonly #self: Published<object>;
  /** By queue, what each handle and each stored replica contributes to this peer's request. */
  readonly #own = new Map<string, Map<object, QueueRequest>>();
  /** By key, this peer's entries in JSON. */
  readonly #published = new Map<string, string>();
  /** The keys of this peer's entries that may be outdated. */
  readonly #unpublished = new Set<string>();
  /** The queues whose requests have changed since the listeners were called. A process may have thousands of others. */
  #changed = new Set<string>();
  readonly #listeners: ((queues: ReadonlySet<string>) => void)[] = [];
  readonly #refreshSoon: () => void;
  #traits: ProcessTraits | undefined;
  #hasDirectories = false;
  #failures = 0;

  static of(peer: Peer, hooks: ExtensionHooks): Requests {
    if (!(requestsKey in peer)) Object.defineProperty(peer, requestsKey, { value: new Requests(peer, hooks) });
    return Reflect.get(peer, requestsKey);
  }

  private constructor(peer: Peer, hooks: ExtensionHooks) {
    this.#hooks = hooks;
    this.#self = { id: peer.id, process: processName(hooks.peer(peer.id)!) };
    this.#presence = peer.presence(listName);
    this.#refreshSoon = hooks.schedule.once(() => hooks.schedule.runner.isolated(() => this.#refresh()));
    const updates = this.#presence.changes();
    // `ready` rejects only if the peer closes.
    this.#presence.ready().then(
      () => this.#watch(updates),
      () => {},
    );
  }

  /** Calls the listener after each change, with the queues that it concerns. */
  onChange(listener: (queues: ReadonlySet<string>) => void): void {
    this.#listeners.push(listener);
  }

  /** Sets one part of this peer's request for a queue. Undefined removes it. */
  set(queue: string, owner: object, part: QueueRequest | undefined): void {
    const parts = this.#own.get(queue) ?? new Map<object, QueueRequest>();
    if (JSON.stringify(parts.get(owner)) === JSON.stringify(part)) return;
    if (part === undefined) parts.delete(owner);
    else parts.set(owner, part);
    if (parts.size === 0) this.#own.delete(queue);
    else this.#own.set(queue, parts);
    this.#unpublished.add(keyOfQueue(queue));
    this.#refreshSoon();
  }

  setTraits(traits: ProcessTraits): void {
    if (JSON.stringify(traits) === JSON.stringify(this.#traits)) return;
    this.#traits = traits;
    this.#unpublished.add(processKey);
    this.#refreshSoon();
  }

  /** This peer's request for a queue, which it may not have published yet. */
  own(queue: string): QueueRequest {
    const parts = [...(this.#own.get(queue)?.values() ?? [])];
    const first = <Name extends keyof QueueRequest>(name: Name): QueueRequest[Name] =>
      parts.find((part) => part[name])?.[name];
    const use = parts.some((part) => part.use === "wanted") ? "wanted" : first("use");
    return {
      ...mergedOptions(parts),
      use,
      service: first("service"),
      isDedicated: first("isDedicated"),
      isBullmq: first("isBullmq"),
      stored: first("stored"),
    };
  }

  /** Whether a process with a data directory has a queue open, and so will store it once it has opened its files. */
  isOpening(queue: string): boolean {
    const hasDirectory = (name: string): boolean => this.processes.some(({ process }) => process === name);
    const requests = this.#byQueue.get(queue) ?? [];
    return requests.some(({ use, process }) => use === "wanted" && hasDirectory(process));
  }

  /** Whether this peer has any queue open. */
  get hasOpenQueues(): boolean {
    for (const parts of this.#own.values()) for (const { use } of parts.values()) if (use !== undefined) return true;
    return false;
  }

  async #watch(updates: AsyncIterable<Change<Present>>): Promise<void> {
    for (const entry of this.#presence.list()) this.#take(entry, valueIn(entry));
    this.#writable.isReady = true;
    this.#refreshSoon();
    for await (const { value, before } of updates) {
      const entry = value ?? before;
      if (entry !== undefined) this.#take(entry, value && valueIn(value));
    }
  }

  /**
   * Applies another process's entry. This peer's own entries are skipped, because they are applied when they are
   * published.
   */
  #take({ key, peer }: Present, value: object | undefined): void {
    const process = processName(peer);
    if (process === this.#self.process) return;
    this.#apply(key, { id: peer.id!, process }, value);
    this.#refreshSoon();
  }

  #apply(key: string, publisher: Published<object>, value: object | undefined): void {
    const replace = <Value>(all: readonly Published<Value>[]): Published<Value>[] => [
      ...all.filter(({ process }) => process !== publisher.process),
      ...(value === undefined ? [] : [{ ...value, ...publisher } as Published<Value>]),
    ];
    if (key === processKey) this.#writable.processes = replace(this.processes);
    const queue = queueOfKey(key);
    if (queue === undefined) return;
    const requests = replace(this.#byQueue.get(queue) ?? []);
    if (requests.length === 0) this.#byQueue.delete(queue);
    else this.#byQueue.set(queue, requests);
    this.#changed.add(queue);
  }

  #refresh(): void {
    // Only data directories store native queues automatically, so requests for those queues are not published until the
    // network has one.
    if (!this.#hasDirectories && (this.#traits !== undefined || this.processes.length > 0)) {
      this.#hasDirectories = true;
      for (const queue of this.#own.keys()) this.#unpublished.add(keyOfQueue(queue));
    }
    try {
      for (const key of this.#unpublished) this.#publish(key);
      this.#failures = 0;
    } catch {
      // The entry is refused if the shared maps are full. It is retried silently, because the queues' own announcements
      // are refused too, and they report the error.
      this.#hooks.schedule.after(repeatDelayMs(this.#failures++), this.#refreshSoon);
    }
    const changed = this.#changed;
    this.#changed = new Set();
    if (this.isReady) for (const listener of this.#listeners) listener(changed);
    else this.#changed = changed;
  }

  #ownValue(key: string): object | undefined {
    if (key === processKey) return this.#traits;
    const queue = queueOfKey(key)!;
    return this.#own.has(queue) && (this.#hasDirectories || isBullmqName(queue)) ? this.own(queue) : undefined;
  }

  #publish(key: string): void {
    const value = this.#ownValue(key);
    const text = JSON.stringify(value);
    if (text !== this.#published.get(key)) {
      if (value === undefined) this.#presence.untrack(key);
      else this.#presence.track(key, json(value));
      if (value === undefined) this.#published.delete(key);
      else this.#published.set(key, text);
      this.#apply(key, this.#self, value);
    }
    this.#unpublished.delete(key);
  }
}

/** The value of an entry. Undefined if a later release has written another format. */
function valueIn(entry: Present): object | undefined {
  try {
    return Object(entry.json<object>());
  } catch {
    return undefined;
  }
}
