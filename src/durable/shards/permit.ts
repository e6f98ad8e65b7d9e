/**
 * What allows a host to have shards: the answers of `atLeast` hosts, a lock of the store, or nothing on one machine.
 *
 * Specification: docs/internals/protocol/shards.md, "Leases".
 */
import { KeptLock } from "../../peer/api/membership/kept-lock.ts";
import type { LeaseState } from "../../peer/api/membership/lease.ts";
import { type Pong, Quorum } from "../../peer/api/membership/quorum.ts";
import type { Contacts } from "./contacts.ts";
import { HostRegistry } from "./host-registry.ts";
import { type Memory, processOf } from "./protocol.ts";
import type { Runtime } from "./runtime.ts";

export type { LeaseState };

/** A lease outlasts a few lost pings. After a crash, the host's shards stay closed for this long. */
const leaseMs = 5_000;
/** How long a host that answers a ping holds back other hosts. The margin is for late timers and drifting clocks. */
export const grantMs = leaseMs + 500;

/**
 * Whether a cut-off host may have a lease that none of these hosts knows of. A host that ends takes the record of its
 * answers with it, and its replacement completes a majority. So only a majority of older hosts rules such a lease out.
 */
export function mayHideLease(hosts: readonly Memory[], atLeast: number): boolean {
  if (atLeast === 1 || !hosts.some(({ hasDeadContact }) => hasDeadContact)) return false;
  return hosts.filter(({ isNew }) => !isNew).length < atLeast;
}

/** The settings of a host that decide what it needs. */
export interface PermitSettings {
  readonly name: string;
  readonly atLeast: number;
  /** Whether the host takes a lock on several machines, as `Shards.host` does without the option `atLeast`. */
  readonly mayLock?: boolean;
}

/** The lease of one host. While it is `lapsed`, the host keeps its copies but must not use them. */
export class HostPermit {
  readonly #runtime: Runtime;
  readonly #contacts: Contacts;
  readonly #settings: PermitSettings;
  readonly #changed: (state: LeaseState) => void;
  #permit: Quorum | KeptLock | undefined;
  #registry: HostRegistry | undefined;
  /** What waits for a lapsed lease to be renewed or to end. */
  readonly #waiting: (() => void)[] = [];
  #isStopped = false;
  #stopWatching = (): void => {};

  /** @param changed - called as soon as anything finds that the state has changed */
  constructor(runtime: Runtime, contacts: Contacts, settings: PermitSettings, changed: (state: LeaseState) => void) {
    const { schedule, exclusion } = runtime;
    const { atLeast, mayLock } = settings;
    this.#runtime = runtime;
    this.#contacts = contacts;
    this.#settings = settings;
    this.#changed = (state) => {
      changed(state);
      for (const resolve of this.#waiting.splice(0)) resolve();
    };
    if (atLeast > 1) {
      const sources = { atLeast, leaseMs, contacts: () => [...contacts.all.keys()], changed: this.#changed };
      this.#permit = new Quorum(schedule, { ...sources, ping: (process) => this.#ping(process) });
    } else if (mayLock && exclusion.usesStore) this.#takeLock(false);
    else if (mayLock) this.#stopWatching = exclusion.onChange(() => this.#takeLock(true));
  }

  /** Why the state is `none`. Undefined if the host needs nothing. */
  get shortage(): string | undefined {
    if (this.#permit === undefined) return undefined;
    if (this.#registry === undefined) return `fewer than ${this.#settings.atLeast} hosts are in contact`;
    return "the host has no lock, which needs a majority of the data directories";
  }

  /** Whether the host waits for its lock. Others may have theirs, so they must get its share of the shards. */
  get lacksLock(): boolean {
    return this.#registry !== undefined && this.check() === "none";
  }

  /** Whether the lease has ended only because the peer closes. */
  get isReleased(): boolean {
    return this.#permit instanceof KeptLock && this.#permit.isOver;
  }

  check(): LeaseState {
    return this.#permit?.check() ?? "held";
  }

  /** If the lease has lapsed, returns a promise that resolves when it has been renewed or has ended. */
  awaitDecision(): Promise<void> | undefined {
    if (this.#isStopped || this.check() !== "lapsed") return undefined;
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** The hosts that may hold a lock, whatever gossip says. Undefined if the store does not answer. */
  async registered(): Promise<readonly string[] | undefined> {
    return this.#registry === undefined ? [] : this.#registry.list();
  }

  /** Call it when the host knows its contacts, and when it gains one. */
  renew(): void {
    if (this.#permit instanceof Quorum) this.#permit.renew();
    else this.#runtime.exclusion.invalidate();
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopWatching();
    this.#permit?.stop();
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** @param isActing - whether the host has begun on one machine, and the network has grown since */
  #takeLock(isActing: boolean): void {
    const { schedule, exclusion } = this.#runtime;
    this.#stopWatching();
    this.#stopWatching = exclusion.watchCompetitors((peer) => this.#contacts.all.has(processOf(peer)));
    this.#registry = new HostRegistry(this.#runtime, this.#settings.name, this.#contacts);
    this.#permit = new KeptLock(schedule, exclusion, { ...this.#registry.ownLock, changed: this.#changed }, isActing);
  }

  async #ping(process: string): Promise<Pong | undefined> {
    const sentAt = this.#runtime.peer.now();
    const token = await this.#contacts.ping(process, leaseMs);
    return token === undefined ? undefined : { sentAt, token };
  }
}
