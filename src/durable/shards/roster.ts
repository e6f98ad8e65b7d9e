/** The hosts of one set of shards, and the owner of each shard, as this process sees them. */

import type { Presence, Present } from "../../peer/api/maps/shared-maps.ts";
import { json } from "../../peer/api/messages/payload.ts";
import type { PeerState } from "../../protocol/core/model/record.ts";
import { assign } from "./assignment.ts";
import { countMax, internalName, processOf } from "./protocol.ts";
import type { Runtime } from "./runtime.ts";
import { Stalls } from "./stalls.ts";

/** What a host says about its condition. */
interface Condition {
  /** Whether the host takes no shards, because it drains or stands back. */
  readonly isLeaving: boolean;
  /** See `Health.isFailing`. */
  readonly isFailing?: boolean | undefined;
  /** Whether a store checks each of its writes, and nothing else needs its shards to stay while it stalls. */
  readonly isFenced?: boolean | undefined;
  /** Whether such a host has recently resumed from a long stall. */
  readonly isRecovering?: boolean | undefined;
}

/** What a host says about itself. */
interface Entry extends Condition {
  readonly count: number;
  /** Orders the counts by the time since when they have been hosted. */
  readonly since: number;
}

/** A live process that has an entry. */
export interface Member extends Entry {
  readonly peer: PeerState;
  /** Selects this process in a request. */
  readonly where: (peer: PeerState) => boolean;
}

/** The state of the network at one moment. */
export interface View {
  /** The member list, by id. */
  readonly peers: ReadonlyMap<string, PeerState>;
  readonly hosts: readonly Member[];
  /** The ruling count. Without hosts, it is this process's own. */
  readonly count: number;
  /** The owner of each shard. Empty if no host can take shards. */
  readonly owners: readonly Member[];
  /** Whether the shards of a host that stalls would move to another host. */
  readonly hasFailover: boolean;
  /** The processes of the hosts that have lost their shards in that way, and have not resumed. */
  readonly stalled: ReadonlySet<string>;
}

/** Whether a process is alive or suspect. */
export function isLive(peer: PeerState | undefined): peer is PeerState {
  return peer?.status === "alive" || peer?.status === "suspect";
}

/** Computes the view when it is read, and keeps it until the member list or an entry changes. */
export class Roster {
  readonly #runtime: Runtime;
  readonly #name: string;
  readonly #count: number;
  readonly #list: Presence;
  readonly #stalls: Stalls;
  readonly #listeners = new Set<() => void>();
  #view: View | undefined;
  /** The last assignment, because most changes of the member list don't concern hosts. */
  #assigned = { input: "", owners: [] as number[] };
  #written: string | undefined;
  #isKnown: boolean | undefined;
  #warnedCount: number | undefined;

  constructor(runtime: Runtime, name: string, count: number) {
    const { peer } = runtime;
    this.#runtime = runtime;
    this.#name = name;
    this.#count = count;
    this.#list = peer.presence(internalName(name));
    this.#stalls = new Stalls(runtime, () => this.invalidate());
    peer.on("suspect", (event) => this.#suspected(event.peer));
    peer.on("alive", (event) => this.#stalls.forget(processOf(event.peer)));
    for (const type of ["ownership", "join", "alive", "dead", "leave"] as const) peer.on(type, () => this.invalidate());
    void this.#follow();
  }

  get view(): View {
    this.#view ??= this.#read();
    return this.#view;
  }

  /** @returns a function that removes the listener */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  invalidate(): void {
    this.#view = undefined;
    for (const listener of this.#listeners) listener();
  }

  /** Resolves when the entries from before this peer's start have arrived. */
  ready(): Promise<void> {
    return this.#list.ready();
  }

  /** Whether the view has the entries from before this peer's start, or never will. The view changes when it does. */
  get isKnown(): boolean {
    const know = (): void => {
      this.#isKnown = true;
      this.invalidate();
    };
    if (this.#isKnown === undefined) this.ready().then(know, know);
    this.#isKnown ??= false;
    return this.#isKnown;
  }

  /** Writes this host's entry, if it has changed. */
  enter(condition: Condition): void {
    const { hosts } = this.view;
    const count = this.#count;
    const alike = hosts.filter((host) => host.count === count).map(({ since }) => since);
    // A new count must not overtake the ruling one because this machine's clock is behind.
    const newest = Math.max(Math.floor(this.#runtime.peer.now()), ...hosts.map(({ since }) => since + 1));
    const entry: Entry = { count, since: Math.min(newest, ...alike), ...condition };
    if (JSON.stringify(entry) === this.#written) return;
    this.#list.track("host", json(entry));
    this.#written = JSON.stringify(entry);
    this.invalidate();
  }

  /** Removes this host's entry. */
  exit(): void {
    this.#written = undefined;
    this.#list.untrack("host");
    this.invalidate();
  }

  async #follow(): Promise<void> {
    for await (const _ of this.#list.changes()) this.invalidate();
  }

  /** Reading the view starts the host's time, which must not wait for this process's next call. */
  #suspected({ id }: PeerState): void {
    if (this.#runtime.isEnded || !this.#list.list().some(({ peer }) => peer.id === id)) return;
    this.invalidate();
    this.#view ??= this.#read();
  }

  #read(): View {
    const all = this.#runtime.peer.peers();
    const peers = new Map(all.flatMap((peer) => (peer.id === undefined ? [] : [[peer.id as string, peer] as const])));
    const hosts = this.#list
      .list()
      .flatMap((present) => memberOf(present, peers.get(present.peer.id!)) ?? [])
      .sort((one, other) => one.since - other.since || one.count - other.count);
    const count = hosts[0]?.count ?? this.#count;
    this.#checkCount(count);
    const byName = new Map<string, Member>();
    for (const host of hosts) {
      if (host.count !== count || host.isLeaving || host.peer.isDraining) continue;
      const name = host.peer.stableName ?? host.peer.id!;
      const other = byName.get(name)?.peer;
      // Of two processes with one stable name, the older one has been killed or is about to go.
      const isNewer = !other || (host.peer.epoch - other.epoch || (host.peer.id! < other.id! ? 1 : -1)) > 0;
      if (isNewer) byName.set(name, host);
    }
    const hasFailover = hosts.every(({ isFenced }) => isFenced) && byName.values().some(isAlive);
    const suspects = this.#stalls.update(hosts.flatMap(({ peer, isFenced }) => (isFenced ? peer : [])));
    const stalled = hasFailover ? suspects : new Set<string>();
    const running = [...byName].filter(([, { peer }]) => !stalled.has(processOf(peer)));
    const steady = running.filter(([, { isRecovering }]) => !(hasFailover && isRecovering));
    const names = (steady.length > 0 ? steady : running).map(([name]) => name).sort();
    const input = JSON.stringify([count, names]);
    if (input !== this.#assigned.input) this.#assigned = { input, owners: assign(this.#name, count, names) };
    const owners = this.#assigned.owners.map((index) => byName.get(names[index]!)!);
    return { peers, hosts, count, owners, hasFailover, stalled };
  }

  #checkCount(count: number): void {
    if (count === this.#count || count === this.#warnedCount) return;
    this.#warnedCount = count;
    this.#runtime.warn(
      `the shards ${JSON.stringify(this.#name)} are hosted with count ${count}, but this process has count ${this.#count}. Until those hosts have gone, it hosts no shard, and its calls follow their count`,
    );
  }
}

const isAlive = ({ peer }: Member): boolean => peer.status === "alive";

/** Undefined if the entry's process has ended, or the entry is not valid. */
function memberOf(present: Present, peer: PeerState | undefined): Member | undefined {
  if (!isLive(peer) || processOf(peer) !== processOf(present.peer)) return undefined;
  try {
    const { count, since, isLeaving, isFailing, isFenced, isRecovering } = present.json<Entry>();
    if (!(Number.isInteger(count) && count >= 1 && count <= countMax && Number.isFinite(since))) return undefined;
    const where = ({ id, epoch }: PeerState): boolean => id === peer.id && epoch === peer.epoch;
    return { peer, count, since, isLeaving, isFailing, isFenced, isRecovering, where };
  } catch {
    return undefined;
  }
}
