/**
 * The queues that a factory of BullMQ stores, in memory or in a directory that no other process uses.
 *
 * It also *volunteers* for the queues of other processes, which may belong to another service with replicas and limits of
 * its own. A volunteer must not weaken such a queue when it comes to lead it:
 *
 * - With more than 2 × `copies` − 1 replicas a partition could split the queue, so it fills only the places up to that.
 * - Without files it would confirm jobs that are not on disk, so it then stays out of a queue that has had files.
 * - It takes the options of the replicas that are there.
 */

import type { ExtensionHooks } from "../../api/extension.js";
import type { Peer } from "../../api/peer.js";
import type { QueueFolder } from "../file/queue-folder.js";
import { memberOf, queuePrefix, type ReplicaMember, replicasOf } from "../group/members.js";
import { isBullmqName, type ReplicaOptions, Requests } from "./requests.js";
import { type Interest, needsReplicas, type QueueFacts, type StoragePolicy, StoredQueues } from "./stored-queues.js";

/** Begins to store BullMQ's queues. The replicas of native queues stay where the application has put them. */
export function storeForFactory(
  peer: Peer,
  hooks: ExtensionHooks,
  folder: QueueFolder | undefined,
  options: ReplicaOptions,
): StoredQueues {
  const context = { peer, hooks, requests: Requests.of(peer, hooks), folder, isBullmq: true };
  const queues = new StoredQueues(context, new FactoryPolicy(peer, options, folder !== undefined));
  queues.start();
  // A replica that begins to drain frees a place for a volunteer, and announces that only in its queue's presence list.
  const changed = new Set<string>();
  const reviewSoon = hooks.schedule.once(() => {
    const names = [...changed];
    changed.clear();
    if (!peer.isDraining) queues.changed(names);
  });
  void (async () => {
    for await (const { map } of peer.presence(`${queuePrefix}*`).changes()) {
      changed.add(map.slice(queuePrefix.length));
      reviewSoon();
    }
  })();
  return queues;
}

class FactoryPolicy implements StoragePolicy {
  readonly #peer: Peer;
  readonly #options: ReplicaOptions;
  readonly #hasFiles: boolean;
  /** The queues of other processes that have had a replica with a file, which may only be restarting. */
  readonly #onDisk = new Set<string>();

  constructor(peer: Peer, options: ReplicaOptions, hasFiles: boolean) {
    this.#peer = peer;
    this.#options = options;
    this.#hasFiles = hasFiles;
  }

  interestIn(queue: QueueFacts): Interest {
    const { name, requests, isOwn } = queue;
    const { id, isDraining } = this.#peer;
    // Another factory of this peer may be about to store the queue with other options.
    const isUsed = requests.some((one) => needsReplicas(one) && (isOwn || (one.isBullmq && one.id !== id)));
    if (isDraining || !isUsed) return "none";
    if (isOwn) return "wanted";
    const replicas = this.#replicasOf(name);
    if (!this.#hasFiles && replicas.some(({ replica }) => replica.hasFile)) this.#onDisk.add(name);
    const place = replicas.findIndex((one) => one.id === id);
    const isVolunteer = (other: ReplicaMember): boolean =>
      requests.some((one) => one.id === other.id && one.isVolunteer);
    // Volunteers that have joined at the same moment agree that the later ones leave.
    const ahead = replicas.filter(
      (other, index) =>
        !other.replica.isDraining && index !== place && (place < 0 || index < place || !isVolunteer(other)),
    );
    const { copies = 2 } = this.optionsOf(queue);
    return this.#onDisk.has(name) || ahead.length >= 2 * copies - 1 ? "declined" : "wanted";
  }

  optionsOf({ name, requests, isOwn, options }: QueueFacts): ReplicaOptions {
    if (isOwn) return this.#options;
    const { id } = this.#peer;
    const others = requests.filter((one) => one.id !== id && one.stored);
    const first = options.copies === undefined ? (others[0] ?? this.#options) : options;
    const { copies = 2, maxJobs, maxBytes } = others.find(({ isVolunteer }) => !isVolunteer) ?? first;
    // A replica that no factory of this release runs publishes no options. Only its `copies` is known, from its
    // announcement.
    const unlisted = this.#replicasOf(name).find(
      (one) => one.id !== id && !others.some((other) => other.id === one.id && other.isBullmq),
    );
    return { copies: unlisted?.replica.copies ?? copies, maxJobs, maxBytes, adoptFrom: this.#options.adoptFrom };
  }

  /**
   * Only BullMQ's files are opened, because the application may keep the files of native queues in the same directory.
   */
  opensFileOf(queue: string): boolean {
    return isBullmqName(queue);
  }

  #replicasOf(queue: string): ReplicaMember[] {
    if (this.#peer.isDraining) return [];
    return replicasOf(
      this.#peer
        .presence(queuePrefix + queue)
        .list()
        .flatMap((entry) => memberOf(entry) ?? []),
    );
  }
}
