/** A process has at most one replica of a queue, although a handle and several factories of BullMQ may each want one. */
import { HearsayError } from "../../../peer/api/errors.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import type { Group } from "../group/group.ts";
import type { ReplicaSettings } from "../options.ts";
import type { Totals } from "../replication/term.ts";
import { Replica } from "./replica.ts";

/** A replica as others see it. Only its slot may open or end it. */
export type HostedReplica = Omit<Replica, "open" | "end">;

/** A replica as its endpoint sees it during a handover. */
export function leaving(
  replica: HostedReplica | undefined,
): { readonly isStranded: boolean; handOver(deadline: number): Promise<void> } | undefined {
  return (
    replica && {
      get isStranded(): boolean {
        return replica.leader?.isStranded === true;
      },
      handOver: (deadline) => replica.handOver(deadline),
    }
  );
}

/** Keeps a replica running. */
export interface ReplicaHold {
  readonly replica: HostedReplica;
  /** Ends the replica, unless it has ended. @throws HearsayError `storage` if jobs end with the replica */
  release(): Promise<void>;
}

/** Creates and ends the replica of one queue in one process. */
export class ReplicaSlot {
  readonly #peer: Peer;
  readonly #group: Group;
  readonly #totals: Totals;
  #replica: Replica | undefined;
  /** Set while the replica is reading its file. */
  #opening: Promise<void> | undefined;
  #onTaken: (() => void) | undefined;

  constructor(peer: Peer, group: Group, totals: Totals) {
    this.#peer = peer;
    this.#group = group;
    this.#totals = totals;
  }

  get replica(): HostedReplica | undefined {
    return this.#replica;
  }

  /** Whether the replica runs only for other processes, and so gives way to the next {@link hold}. */
  get givesWay(): boolean {
    return this.#onTaken !== undefined;
  }

  /** Notes that this process needs the replica itself, so that it no longer gives way. */
  keep(): void {
    this.#onTaken = undefined;
  }

  /**
   * Makes this process a replica. If it runs a replica only for other processes, the caller takes that one over, with
   * its jobs.
   *
   * @param onTaken - marks the new replica as one that runs only for other processes, and is called when it is taken over
   */
  async hold(settings: ReplicaSettings, onTaken?: () => void): Promise<ReplicaHold> {
    while (this.#onTaken !== undefined && this.#opening !== undefined) await this.#opening.catch(() => {});
    const before = this.#replica;
    const giveWay = this.#onTaken;
    if (before !== undefined && giveWay === undefined) {
      throw new HearsayError(
        "bad-option",
        `this peer already stores the queue ${JSON.stringify(this.#group.queue)}: open further handles without store`,
      );
    }
    this.#onTaken = onTaken;
    if (before !== undefined) {
      giveWay!();
      before.configure(settings);
      return this.#holdOf(before);
    }
    const replica = new Replica(this.#group, settings, this.#totals);
    this.#replica = replica;
    try {
      this.#opening = replica.open();
      await this.#opening;
    } catch (error) {
      this.#replica = this.#onTaken = undefined;
      throw error;
    } finally {
      this.#opening = undefined;
    }
    if (this.#peer.isDraining) this.#peer.onDrain(() => replica.handOver(this.#group.hooks.drainDeadline));
    return this.#holdOf(replica);
  }

  /** Ends the replica, whoever holds it. */
  end(): Promise<void> | undefined {
    return this.#replica?.end();
  }

  /** Like {@link end}, for a process that stays a member: it also tells the others that it is no replica any more. */
  withdraw(): Promise<void> | undefined {
    return this.#replica && this.#release(this.#replica);
  }

  #holdOf(replica: Replica): ReplicaHold {
    return { replica, release: () => this.#release(replica) };
  }

  async #release(replica: Replica): Promise<void> {
    while (this.#opening !== undefined) await this.#opening.catch(() => {});
    if (this.#replica !== replica) return;
    const closing = this.#replica?.end();
    this.#replica = this.#onTaken = undefined;
    this.#group.announce({ replica: undefined });
    await closing;
  }
}
