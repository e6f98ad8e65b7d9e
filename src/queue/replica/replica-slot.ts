/** A process has at most one replica of a queue, although a handle, a data directory and a factory may each want one. */
import { HearsayError } from "../../api/errors.js";
import type { Peer } from "../../api/peer.js";
import { placeOf } from "../file/locked-storage.js";
import type { Group } from "../group/group.js";
import type { ReplicaSettings } from "../options.js";
import type { Totals } from "../replication/term.js";
import { Replica } from "./replica.js";

/** A replica as others see it. Only its slot may open or end it. */
export type HostedReplica = Omit<Replica, "open" | "end">;

/** Keeps a replica running. */
export interface ReplicaHold {
  readonly replica: HostedReplica;
  /** Ends the replica, unless another has replaced it. @throws HearsayError `storage` if jobs end with the replica */
  release(): Promise<void>;
}

/** Creates, replaces and ends the replica of one queue in one process. */
export class ReplicaSlot {
  readonly #peer: Peer;
  readonly #group: Group;
  readonly #totals: Totals;
  #replica: Replica | undefined;
  /** The replica that is reading its file. If it is to replace another replica, `#replica` is still that other one. */
  #starting: { readonly replica: Replica; readonly opened: Promise<void> } | undefined;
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
   * Makes this process a replica. If it runs a replica only for other processes, the new one replaces that and keeps
   * its jobs.
   *
   * @param onTaken - marks the new replica as one that runs only for other processes, and is called when it is replaced
   */
  async hold(settings: ReplicaSettings, onTaken?: () => void): Promise<ReplicaHold> {
    while (this.#onTaken !== undefined && this.#starting !== undefined) await this.#starting.opened.catch(() => {});
    const before = this.#replica;
    const giveWay = this.#onTaken;
    if (before !== undefined && giveWay === undefined) {
      throw new HearsayError(
        "bad-option",
        `this peer already stores the queue ${JSON.stringify(this.#group.queue)}: open further handles without store`,
      );
    }
    this.#onTaken = onTaken;
    const { storage } = settings;
    if (before !== undefined && (storage === undefined || placeOf(storage) === placeOf(before.settings.storage))) {
      giveWay!();
      before.configure(settings);
      return this.#holdOf(before);
    }
    const replica = new Replica(this.#group, settings, this.#totals);
    const replace = (): Replica => {
      this.#replica = replica;
      giveWay!();
      return before!;
    };
    this.#replica ??= replica;
    try {
      this.#starting = { replica, opened: replica.open(before && replace) };
      await this.#starting.opened;
    } catch (error) {
      this.#replica = before;
      this.#onTaken = giveWay;
      throw error;
    } finally {
      this.#starting = undefined;
    }
    if (this.#peer.isDraining) this.#peer.onDrain(() => replica.handOver(this.#group.hooks.drainDeadline));
    return this.#holdOf(replica);
  }

  /** Ends the replica, and any that is about to replace it. */
  end(): Promise<unknown> | undefined {
    const successor = this.#starting?.replica === this.#replica ? undefined : this.#starting?.replica;
    return successor === undefined ? this.#replica?.end() : Promise.all([this.#replica?.end(), successor.end()]);
  }

  #holdOf(replica: Replica): ReplicaHold {
    return { replica, release: () => this.#release(replica) };
  }

  async #release(replica: Replica): Promise<void> {
    while (this.#starting !== undefined) await this.#starting.opened.catch(() => {});
    if (this.#replica !== replica) return;
    const closing = this.#replica?.end();
    this.#replica = this.#onTaken = undefined;
    this.#group.announce({ replica: undefined });
    await closing;
  }
}
