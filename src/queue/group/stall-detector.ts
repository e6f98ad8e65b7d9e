/** Finds the replicas that this one should report as stalled. `stalled-replicas.ts` says what follows from a report. */
import type { ExtensionHooks } from "../../api/extension.js";
import type { Peer } from "../../api/peer.js";
import { type Member, type ReplicaMember, replicasOf, type StallReports } from "./members.js";
import { canContinueWithout, isReportedStalled } from "./stalled-replicas.js";

/** A peer that is accused by mistake has refuted within this time, and a killed one has been declared dead. */
const suspectMs = 1_000;

/** One suspicion of a replica that the queue could do without. A new rank shows that it has run since, and so ends the suspicion. */
interface Suspicion {
  readonly rank: number;
  isLasting: boolean;
  readonly cancel: () => void;
}

/** The detector of one process. It does nothing unless that is a replica, and another replica may pause. */
export class StallDetector {
  readonly #peer: Peer;
  readonly #hooks: ExtensionHooks;
  readonly #self: string;
  readonly #onChange: () => void;
  /** By member name. */
  readonly #suspicions = new Map<string, Suspicion>();
  #unsubscribes: (() => void)[] = [];

  /** @param onChange - is called when {@link review} may have another result, although the members are the same */
  constructor(peer: Peer, hooks: ExtensionHooks, self: string, onChange: () => void) {
    this.#peer = peer;
    this.#hooks = hooks;
    this.#self = self;
    this.#onChange = onChange;
  }

  /**
   * A report stays until its replica has taken a new rank or is gone. If it ended with the suspicion, a leader that runs
   * long jobs would take the lead back between any two of them.
   *
   * @param reported - what this process has announced so far
   * @returns what it should announce, or undefined if that is nothing
   */
  review(members: readonly Member[], reported: StallReports | undefined): StallReports | undefined {
    const replicas = replicasOf(members);
    const others = replicas.filter(({ name }) => name !== this.#self);
    const isWatching = others.length < replicas.length && others.some(({ replica }) => replica.mayPause);
    if (!isWatching) {
      this.end();
      return undefined;
    }
    if (this.#unsubscribes.length === 0)
      this.#unsubscribes = [this.#peer.on("suspect", this.#onChange), this.#peer.on("alive", this.#onChange)];
    const suspects = others.filter(({ id }) => this.#hooks.peer(id)?.status === "suspect");
    // Replicas on one machine stall and resume together, but the news of each comes at another moment.
    const absent = others.filter((one) => suspects.includes(one) || isReportedStalled(one, members));
    this.#track(canContinueWithout(absent, members) ? suspects.filter(({ replica }) => replica.mayPause) : []);
    const stalled = others.filter(
      ({ name, replica }) => reported?.[name] === replica.rank || this.#suspicions.get(name)?.isLasting,
    );
    if (stalled.length === 0) return undefined;
    return Object.fromEntries(stalled.map(({ name, replica }) => [name, replica.rank]));
  }

  /** Stops watching, until the next {@link review}. */
  end(): void {
    for (const unsubscribe of this.#unsubscribes.splice(0)) unsubscribe();
    this.#track([]);
  }

  #track(suspects: readonly ReplicaMember[]): void {
    for (const [name, { rank, cancel }] of this.#suspicions) {
      if (suspects.some((one) => one.name === name && one.replica.rank === rank)) continue;
      cancel();
      this.#suspicions.delete(name);
    }
    for (const { name, replica } of suspects) {
      if (this.#suspicions.has(name)) continue;
      const cancel = this.#hooks.schedule.after(suspectMs, () => {
        suspicion.isLasting = true;
        this.#onChange();
      });
      const suspicion: Suspicion = { rank: replica.rank, isLasting: false, cancel };
      this.#suspicions.set(name, suspicion);
    }
  }
}
