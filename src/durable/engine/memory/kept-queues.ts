/**
 * The queues that a factory of BullMQ keeps in memory. No handle owns them, because closing a `Queue` must not drop its jobs.
 *
 * It keeps each queue that its application opens. An application may open a queue only at its first request, so a
 * rollout would end the last replica before any new process had the jobs. A factory therefore also *volunteers* for the
 * running queues of other processes, with their options, and within these limits:
 *
 * - It never begins a group, because the real one may only be out of reach.
 * - With more than 2 × `copies` − 1 replicas a partition could split the queue, so it joins only up to that number.
 * - A process of another service may stop at any time, so it only makes up the missing copies of a replica that stays.
 */
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { lruSet } from "../../../protocol/core/collections/lru.ts";
import { stays } from "../../deployment/survey.ts";
import { Endpoint } from "../../queue/endpoint/endpoint.ts";
import { memberOf, queuePrefix, replicasOf } from "../../queue/group/members.ts";
import { isBullmqName, Requests } from "../../queue/group/storage-requests.ts";
import { registryOf } from "../../queue/local-queues.ts";
import { hostsIn } from "../announcements.ts";
import { type MemoryHost, type MemoryOptions, memoryPrefix } from "./hosts.ts";
import { MemoryReplica, type MemoryUse } from "./memory-replica.ts";
import { directoriesAmong } from "./move.ts";

/** A factory remembers this many queues that its application has opened. It only volunteers for earlier ones. */
const openedMax = 1_000;

interface Kept {
  readonly endpoint: Endpoint;
  readonly replica: MemoryReplica;
  isVolunteer: boolean;
}

const byAge = (one: MemoryHost, other: MemoryHost): number =>
  one.createdAt - other.createdAt || (one.process < other.process ? -1 : 1);

/** Starts and ends the replicas of one factory. Those of native queues stay where the application has put them. */
export class KeptQueues {
  readonly #peer: Peer;
  readonly #hooks: ExtensionHooks;
  readonly #requests: Requests;
  readonly #options: MemoryOptions;
  readonly #kept = new Map<string, Kept>();
  /** The replicas that are ending. */
  readonly #ending = new Map<string, Promise<void>>();
  /** The application still owns a queue that was obliterated, if a client returns. */
  readonly #opened = new Map<string, true>();
  readonly #changed = new Set<string>();
  readonly #reviewSoon: () => void;

  constructor(peer: Peer, hooks: ExtensionHooks, options: MemoryOptions) {
    this.#peer = peer;
    this.#hooks = hooks;
    this.#options = options;
    this.#requests = Requests.of(peer, hooks);
    this.#reviewSoon = hooks.schedule.once(() => {
      const names = [...this.#changed];
      this.#changed.clear();
      for (const name of names) hooks.schedule.runner.isolated(() => this.#review(name));
    });
    this.#requests.onChange((names) => this.#touch(names));
    void this.#watch();
  }

  get replicas(): MemoryReplica[] {
    return Array.from(this.#kept.values(), ({ replica }) => replica);
  }

  /** Keeps a queue for the application, unless a handle or another factory of this peer does. */
  async store(name: string): Promise<void> {
    lruSet(this.#opened, name, true, openedMax);
    await this.#ending.get(name);
    if (this.#hooks.schedule.isEnded) return;
    const kept = this.#kept.get(name);
    if (kept === undefined) return void this.#start(name, undefined);
    if (kept.isVolunteer && kept.replica.hasStopped) {
      this.#end(name);
      return await this.store(name);
    }
    kept.isVolunteer = false;
    kept.replica.departure.setDraining(this.#hooks.hasDrainBegun);
    this.#touch([name]);
    kept.replica.configure(this.#useOf(name, undefined));
  }

  async #watch(): Promise<void> {
    const presence = this.#peer.presence(`${memoryPrefix}*`);
    const updates = presence.changes();
    this.#touch(presence.list().map(({ map }) => map.slice(memoryPrefix.length)));
    for await (const { map } of updates) this.#touch([map.slice(memoryPrefix.length)]);
  }

  #touch(names: Iterable<string>): void {
    for (const name of names) if (isBullmqName(name)) this.#changed.add(name);
    if (this.#changed.size > 0) this.#reviewSoon();
  }

  #review(name: string): void {
    if (this.#peer.isDraining || this.#hooks.schedule.isEnded || !this.#requests.isReady || this.#ending.has(name))
      return;
    const kept = this.#kept.get(name);
    const hosts = (hostsIn(this.#peer.presence(memoryPrefix + name)) as MemoryHost[]).sort(byAge);
    const others = hosts.filter(({ peer }) => peer !== this.#peer.id);
    if (kept !== undefined) return void this.#reviewKept(name, kept, hosts, others);
    const hasQueue = others.some((one) => one.hasQueue) && !others.some((one) => one.hasMoved);
    if (this.#opened.has(name)) {
      if (hasQueue || (this.#isUsed(name) && !this.#isOnDisk(name))) this.#start(name, undefined);
      return;
    }
    // This peer's own use does not count: another of its factories may be about to store the queue with other options.
    const isAskedFor = (this.#requests.byQueue.get(name) ?? []).some(
      ({ id, isBullmq, use, stored }) =>
        id !== this.#peer.id && isBullmq && (use !== undefined || stored === "serving"),
    );
    if (hasQueue && isAskedFor && !this.#isOnDisk(name) && this.#placeAmong(others, others) === "needed")
      this.#start(name, this.#optionsAmong(others));
  }

  #reviewKept(name: string, kept: Kept, hosts: readonly MemoryHost[], others: readonly MemoryHost[]): void {
    const { replica, isVolunteer } = kept;
    const { survey } = replica;
    // A process whose queue has moved stays a client, also while the data directories restart.
    if (replica.hasStopped && !isVolunteer) return void this.#requests.set(name, this, undefined);
    const own = hosts.find(({ peer }) => peer === this.#peer.id);
    const leader = survey?.leader as MemoryHost | undefined;
    const isUsed = this.#isUsed(name);
    const isErased = !isUsed && leader !== undefined && !leader.hasQueue;
    const isUnborn = own !== undefined && survey?.history === undefined && hosts.every((one) => one.isVolunteer);
    // The leader ends last. Otherwise the others would continue the group.
    if (replica.hasStopped || isUnborn || (isErased && (leader.peer !== this.#peer.id || others.length === 0)))
      return void this.#end(name);
    replica.configure(this.#useOf(name, isVolunteer ? this.#optionsAmong(hosts) : undefined));
    this.#requests.set(name, this, { isBullmq: true, stored: isErased ? "erased" : "serving" });
    if (isVolunteer && own !== undefined) replica.departure.setDraining(this.#placeAmong(hosts, others) === "surplus");
  }

  /**
   * Whether a volunteer has a place. The only replica of another service's queue is `spare`: it would not join, but has
   * nobody to make way for.
   */
  #placeAmong(hosts: readonly MemoryHost[], others: readonly MemoryHost[]): "needed" | "spare" | "surplus" {
    const own = hosts.find((one) => !others.includes(one));
    // Volunteers that have joined at the same moment agree that the later ones leave.
    const ahead = others.filter((one) => stays(one) && (own === undefined || !one.isVolunteer || byAge(one, own) < 0));
    const { copies } = this.#optionsAmong(hosts);
    const isLending = this.#isOfOtherService(hosts);
    if (ahead.length >= (isLending ? copies : 2 * copies - 1)) return "surplus";
    return isLending && ahead.length === 0 ? "spare" : "needed";
  }

  /** The options of the queue's oldest owner. Once all owners are gone, its volunteers pass them on. */
  #optionsAmong(hosts: readonly MemoryHost[]): MemoryOptions {
    return (hosts.find(({ isVolunteer }) => !isVolunteer) ?? hosts[0])?.options ?? this.#options;
  }

  /** A queue belongs to the services that have opened it. Once their processes are gone, its volunteers stand for them. */
  #isOfOtherService(hosts: readonly MemoryHost[]): boolean {
    const own = this.#hooks.serviceNames;
    const owners = hosts.filter(({ isVolunteer }) => !isVolunteer);
    const names = (owners.length > 0 ? owners : hosts).flatMap(({ services }) => services);
    return own.length > 0 && names.length > 0 && !names.some((name) => own.includes(name));
  }

  /** Whether any process has the queue open. */
  #isUsed(name: string): boolean {
    const requests = this.#requests;
    return [requests.own(name), ...(requests.byQueue.get(name) ?? [])].some(({ use }) => use !== undefined);
  }

  #isOnDisk(name: string): boolean {
    const entries = this.#peer.presence(queuePrefix + name).list();
    return directoriesAmong(replicasOf(entries.flatMap((entry) => memberOf(entry) ?? []))).length > 0;
  }

  /** @param borrowed - the options of the queue's owners, if this factory only volunteers */
  #useOf(name: string, borrowed: MemoryOptions | undefined): MemoryUse {
    return {
      options: borrowed ?? this.#options,
      onTaken: borrowed && (() => void this.#forget(name)),
      isUnused: !this.#isUsed(name) || undefined,
      onChange: () => this.#touch([name]),
    };
  }

  #start(name: string, borrowed: MemoryOptions | undefined): void {
    const peer = this.#peer;
    const before = registryOf<Endpoint>(peer).byName.get(name)?.memory as MemoryReplica | undefined;
    if (before !== undefined && (borrowed !== undefined || !before.givesWay)) return;
    const endpoint = Endpoint.acquire(peer, this.#hooks, name);
    const replica = MemoryReplica.hold(peer, endpoint, this.#useOf(name, borrowed));
    this.#kept.set(name, { endpoint, replica, isVolunteer: borrowed !== undefined });
    this.#touch([name]);
  }

  #end(name: string): void {
    // No caller could take an error. A replica emits `storage` for unsaved jobs before it throws.
    const ending = this.#kept
      .get(name)!
      .replica.end()
      .catch(() => {});
    this.#ending.set(
      name,
      ending
        .then(() => this.#forget(name))
        .then(() => {
          this.#ending.delete(name);
          this.#touch([name]);
        }),
    );
  }

  async #forget(name: string): Promise<void> {
    const { endpoint } = this.#kept.get(name)!;
    this.#kept.delete(name);
    this.#requests.set(name, this, undefined);
    // An endpoint reports what goes wrong at its end as an event too.
    await endpoint.release().catch(() => {});
  }
}
