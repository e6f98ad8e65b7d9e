/**
 * The queues that a factory of BullMQ keeps in memory.
 *
 * It stores each queue that its application opens. An application may open a queue only at its first request, so a
 * rollout would end the last replica before any new process had the jobs. A factory therefore also *volunteers* for the
 * running queues of other processes, with their options, and within these limits:
 *
 * - It never creates a queue, because the real one may only be out of reach.
 * - With more than 2 × `copies` − 1 replicas a partition could split the queue, so it joins only up to that number.
 * - It does not join a queue that has had files, whose application expects each confirmed job to be on disk.
 * - A process of another service may stop at any time, so it only makes up the missing copies of a replica that stays.
 */

import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { memberOf, queuePrefix, type ReplicaMember, replicasOf } from "../group/members.ts";
import { isBullmqName, type ReplicaOptions, Requests } from "../group/storage-requests.ts";
import { kinshipOf } from "./kinship.ts";
import { type Interest, needsReplicas, type QueueFacts, type StoragePolicy } from "./storage-policy.ts";
import { StoredQueues } from "./stored-queues.ts";

/** Begins to store BullMQ's queues. The replicas of native queues stay where the application has put them. */
export function storeInMemory(peer: Peer, hooks: ExtensionHooks, options: ReplicaOptions): StoredQueues {
  const context = { peer, hooks, requests: Requests.of(peer, hooks), folder: undefined, isBullmq: true };
  const queues = new StoredQueues(context, new MemoryPolicy(peer, hooks, options));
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

const isVolunteer = ({ replica }: ReplicaMember): boolean => replica.standing === "volunteer";

class MemoryPolicy implements StoragePolicy {
  readonly #peer: Peer;
  readonly #hooks: ExtensionHooks;
  readonly #options: ReplicaOptions;
  /** The running queues that have had a replica with a file, which may only be restarting. */
  readonly #onDisk = new Set<string>();

  constructor(peer: Peer, hooks: ExtensionHooks, options: ReplicaOptions) {
    this.#peer = peer;
    this.#hooks = hooks;
    this.#options = options;
  }

  interestIn(queue: QueueFacts): Interest {
    const { name, requests, standing } = queue;
    const { id, isDraining } = this.#peer;
    if (isDraining || !isBullmqName(name)) return "none";
    if (standing !== "volunteer") return requests.some(needsReplicas) ? "wanted" : "none";
    const replicas = this.#replicasOf(name);
    if (replicas.length === 0) this.#onDisk.delete(name);
    else if (replicas.some(({ replica }) => replica.hasFile)) this.#onDisk.add(name);
    // This peer's own use does not count: another of its factories may be about to store the queue with other options.
    const isUsed = requests.some((one) => needsReplicas(one) && one.isBullmq && one.id !== id);
    if (!isUsed || replicas.length === 0) return "none";
    const place = replicas.findIndex((one) => one.id === id);
    // Volunteers that have joined at the same moment agree that the later ones leave.
    const ahead = replicas.filter(
      (other, index) =>
        !other.replica.isDraining && index !== place && (place < 0 || index < place || !isVolunteer(other)),
    );
    const { copies = 2 } = this.optionsOf(queue);
    const isLending = this.#isOfOtherService(replicas);
    if (this.#onDisk.has(name) || ahead.length >= (isLending ? copies : 2 * copies - 1)) return "declined";
    return isLending && ahead.length === 0 ? "none" : "wanted";
  }

  optionsOf({ name, requests, standing, options }: QueueFacts): ReplicaOptions {
    if (standing !== "volunteer") return this.#options;
    const replicas = this.#replicasOf(name).filter(({ id }) => id !== this.#peer.id);
    const others = requests.filter(({ id, stored }) => id !== this.#peer.id && stored);
    const ofOwner = others.find(({ id }) => replicas.some((one) => one.id === id && !isVolunteer(one)));
    const first = options.copies === undefined ? (others[0] ?? this.#options) : options;
    const { copies = 2, maxJobs, maxBytes } = ofOwner ?? first;
    // A replica that no factory runs publishes no options. Only its `copies` is known, from its announcement.
    const unlisted = replicas.find(({ id }) => !others.some((one) => one.id === id && one.isBullmq));
    return { copies: unlisted?.replica.copies ?? copies, maxJobs, maxBytes };
  }

  #replicasOf(queue: string): ReplicaMember[] {
    if (this.#peer.isDraining) return [];
    const entries = this.#peer.presence(queuePrefix + queue).list();
    return replicasOf(entries.flatMap((entry) => memberOf(entry) ?? []));
  }

  /** A queue belongs to the services that have opened it. Once their processes are gone, its volunteers stand for them. */
  #isOfOtherService(replicas: readonly ReplicaMember[]): boolean {
    const owners = replicas.every(isVolunteer) ? replicas : replicas.filter((one) => !isVolunteer(one));
    const traits = owners.map(({ replica }) => replica);
    return kinshipOf(this.#hooks.serviceNames, traits) === "other";
  }
}
