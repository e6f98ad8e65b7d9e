/**
 * Decides when a held lock ends.
 *
 * A lease is timed on the leader's monotonic clock, so that no wrong time of day frees a lock early, and a renewal needs
 * no write. A new leader can't know the last renewal. If it always began a whole lease, leaders that each last for less
 * would keep a dead holder's lock for ever. So a leader stores a *checkpoint* of what a silent holder has left, and the
 * next leader begins with that. The holder trusts a whole lease after each answer, so its next renewal is answered only
 * once the log has undone the checkpoint.
 *
 * Specification: docs/internals/protocol/stores.md, "Locks".
 */
import { processName } from "../../../peer/api/data-directory.ts";
import type { ContextOf } from "../../deployment/service.ts";
import { processOf } from "../../queue/model/records.ts";
import type { LeaseChange } from "../machine/changes.ts";
import type { KeyMachine } from "../machine/key-machine.ts";
import { versionsPerMs } from "../machine/store-writer.ts";
import type { LockRow } from "../machine/tables.ts";

/** A holder renews eight times in a lease, so one that has been silent for this part of it has missed a renewal. */
const silentShare = 0.25;
/** A holder that has not been heard in this term may have been silent for long, so its first checkpoint comes early. */
const inheritedSilenceMs = 250;
/** The limit for the leases that one change lists. */
const changesMax = 256;

/** The leader's knowledge of a held lock. Times are on the monotonic clock. */
interface Lease {
  readonly lock: LockRow;
  /** When this leader first saw the lock. */
  readonly seenAt: number;
  /** The last renewal, or else when this leader first saw the lock. */
  heardAt: number;
  endsAt: number;
  /** When the next checkpoint is due. The silence doubles from one to the next, so at least half of it is stored. */
  checkpointAt: number;
  /** Whether it comes from an earlier leader, and has had neither a renewal nor a checkpoint since. */
  isInherited: boolean;
  /** The latest checkpoint that is stored or proposed, until a change that undoes it has been applied. */
  checkpoint: LeaseChange | undefined;
  /** Whether its end is decided. No renewal succeeds after that. */
  isEnding: boolean;
  cancelTimer?: () => void;
}

/** What leases need of their server. */
export interface LeaseHost {
  /** Proposes an upkeep with these changes. `done` learns whether it has been applied. */
  keepUp(changes: readonly LeaseChange[], done: (isApplied: boolean) => void): void;
  /** A lock has been ended. */
  onFree(name: string): void;
}

/** The leases of one store's locks, during one term. The state machine says who holds a lock. */
export class Leases {
  readonly #machine: KeyMachine;
  readonly #context: ContextOf<KeyMachine>;
  readonly #host: LeaseHost;
  readonly #byName = new Map<string, Lease>();
  /** The changes that are yet to be proposed, each with what follows once it has been applied. */
  readonly #unsent: [change: LeaseChange, onApplied?: () => void][] = [];

  constructor(machine: KeyMachine, context: ContextOf<KeyMachine>, host: LeaseHost) {
    this.#machine = machine;
    this.#context = context;
    this.#host = host;
  }

  /** Begins the leases of the stored locks. No earlier leader can renew one any more. */
  start(): void {
    for (const lock of this.#machine.tables.locks(this.#context.resource.id)) this.#begin(lock);
    this.endThoseOfExited();
  }

  /** Ends the locks whose holders have provably stopped. */
  endThoseOfExited(): void {
    for (const lease of this.#byName.values()) if (this.#hasExited(lease)) this.#end(lease);
  }

  /** @returns undefined if the lock is free, or will be once the proposed changes have been applied */
  holderOf(name: string): Pick<LockRow, "claim"> | undefined {
    const lease = this.#leaseOf(name);
    if (lease !== undefined && this.#isOver(lease)) this.#end(lease);
    return lease?.isEnding === false ? lease.lock : undefined;
  }

  /**
   * The process that holds a lock, if nothing is known of it, and a caller with this data directory can find out whether
   * it has exited.
   */
  silentHolderOf(name: string, directory: string | undefined): string | undefined {
    const { lock } = this.#byName.get(name) ?? {};
    if (lock === undefined || lock.directory !== directory) return undefined;
    return this.#context.statusOf(lock.holder) === "silent" ? processName(processOf(lock.holder)) : undefined;
  }

  /**
   * How long a lock has been held, and what its lease has left. A token is the time of its grant, unless the store's
   * versions were ahead of the clock, as after an import. The age then counts from when this leader first saw the lock.
   */
  timesOf({ name, token, leftMs }: LockRow): { ageMs: number; leftMs: number } {
    const { now, monotonicMs } = this.#context;
    const known = this.#byName.get(name);
    const { seenAt = monotonicMs, endsAt = monotonicMs + leftMs } = known?.lock.token === token ? known : {};
    return {
      ageMs: Math.round(Math.max(now - token / versionsPerMs, monotonicMs - seenAt)),
      leftMs: Math.round(Math.max(0, endsAt - monotonicMs)),
    };
  }

  /** Ends the locks of a process that a caller has found to have exited. */
  endThoseOf(process: string, directory: string | undefined): void {
    for (const [name, lease] of this.#byName) if (this.silentHolderOf(name, directory) === process) this.#end(lease);
  }

  /** Notes that a lock has been refused to a caller, who may be the only reason why this leader runs. */
  noteRefusal(name: string): void {
    const lease = this.#byName.get(name);
    if (lease?.isInherited && !lease.isEnding) this.#checkpoint(lease);
  }

  /** Begins a whole lease, because the log has granted a lock or will confirm it. */
  granted(name: string): void {
    const lease = this.#leaseOf(name);
    if (lease !== undefined) this.#extend(lease);
  }

  /**
   * A lease that has just run out is renewed too, as long as its end has not been decided.
   *
   * @returns whether the caller has the lock. Undefined if it must ask again once {@link flush} has been applied
   */
  renew(name: string, token: number): boolean | undefined {
    const lease = this.#leaseOf(name);
    if (lease?.lock.token !== token || lease.isEnding) return false;
    this.#extend(lease);
    const { checkpoint } = lease;
    if (checkpoint === undefined) return true;
    this.#send([name, token, lease.lock.ttlMs], () => {
      if (lease.checkpoint === checkpoint) lease.checkpoint = undefined;
    });
    return undefined;
  }

  /** Proposes the changes that have been decided, so that they precede the next proposal. */
  flush(): void {
    while (this.#unsent.length > 0) {
      const page = this.#unsent.splice(0, changesMax);
      this.#host.keepUp(
        page.map(([change]) => change),
        (isApplied) => {
          if (isApplied) for (const [, onApplied] of page) onApplied?.();
        },
      );
    }
  }

  /** Follows the state machine, which may have freed or granted the lock since the last look. */
  #leaseOf(name: string): Lease | undefined {
    const lock = this.#machine.tables.lock(this.#context.resource.id, name);
    const known = this.#byName.get(name);
    if (known?.lock.token === lock?.token) return known;
    known?.cancelTimer?.();
    this.#byName.delete(name);
    return lock && this.#begin(lock);
  }

  #begin(lock: LockRow): Lease {
    const { name, token, ttlMs, leftMs } = lock;
    const now = this.#context.monotonicMs;
    const lease: Lease = {
      lock,
      seenAt: now,
      heardAt: now,
      endsAt: now + leftMs,
      checkpointAt: now + inheritedSilenceMs,
      isInherited: true,
      checkpoint: leftMs < ttlMs ? [name, token, leftMs] : undefined,
      isEnding: false,
    };
    this.#byName.set(name, lease);
    this.#setTimer(lease);
    return lease;
  }

  /** The timer stays as it is, and sets itself anew when it finds nothing due. */
  #extend(lease: Lease): void {
    const now = this.#context.monotonicMs;
    lease.heardAt = now;
    lease.endsAt = now + lease.lock.ttlMs;
    lease.checkpointAt = now + silentShare * lease.lock.ttlMs;
    lease.isInherited = false;
  }

  #setTimer(lease: Lease): void {
    const context = this.#context;
    lease.cancelTimer = context.after(Math.min(lease.endsAt, lease.checkpointAt) - context.monotonicMs, () => {
      if (this.#isOver(lease)) return this.#end(lease);
      if (context.monotonicMs >= lease.checkpointAt) this.#checkpoint(lease);
      this.#setTimer(lease);
    });
  }

  #isOver(lease: Lease): boolean {
    return this.#context.monotonicMs >= lease.endsAt || this.#hasExited(lease);
  }

  /** A process ends its locks before it says goodbye. Silence proves nothing, since a frozen holder may go on. */
  #hasExited({ lock }: Lease): boolean {
    const status = this.#context.statusOf(lock.holder);
    return status === "exited" || status === "left";
  }

  #checkpoint(lease: Lease): void {
    const now = this.#context.monotonicMs;
    lease.checkpoint = [lease.lock.name, lease.lock.token, Math.max(1, Math.ceil(lease.endsAt - now))];
    lease.checkpointAt = now + Math.max(inheritedSilenceMs, now - lease.heardAt);
    lease.isInherited = false;
    this.#send(lease.checkpoint);
  }

  #end(lease: Lease): void {
    if (lease.isEnding) return;
    const { name, token } = lease.lock;
    lease.isEnding = true;
    lease.cancelTimer?.();
    this.#send([name, token, 0], () => this.#host.onFree(name));
  }

  #send(change: LeaseChange, onApplied?: () => void): void {
    if (this.#unsent.length === 0) this.#context.soon(() => this.flush());
    this.#unsent.push(onApplied === undefined ? [change] : [change, onApplied]);
  }
}
