/**
 * A leader without enough replicas can't learn whether it still leads. Refusing all reads then would hide the queue
 * from whoever runs one or two replicas, or shuts the last one down. So it refuses them only if enough other replicas
 * to continue without it may be running.
 */
import type { Group } from "../group/group.js";
import type { LocalCopy } from "./local-copy.js";

/** What one replica knows of those that it can't see. */
export class Absences {
  readonly #group: Group;
  readonly #copy: LocalCopy;
  /** The other replicas. Undefined before this one has joined. */
  #present: readonly string[] | undefined;
  /** The replicas that have gone unannounced, or that it knows only from its file. */
  #missing = 0;
  /** Those that it has released as their leader. Any other one may have confirmed calls without it, and then left. */
  readonly #released = new Set<string>();

  constructor(group: Group, copy: LocalCopy) {
    this.#group = group;
    this.#copy = copy;
  }

  released(name: string): void {
    this.#released.add(name);
  }

  /** @param hasLed - whether this replica was the elected leader until now */
  membersChanged(hasLed: boolean): void {
    const group = this.#group;
    const { vote } = this.#copy.store;
    if (this.#present === undefined) this.#missing = Math.max(0, vote.replicasMax - 1);
    const before = this.#present ?? [];
    const present = group.replicas.map(({ name }) => name).filter((name) => name !== group.self);
    const gone = before.filter((name) => !present.includes(name));
    const lost = gone.filter((name) => !this.#released.delete(name) && (hasLed || group.isDead(name)));
    const found = present.filter((name) => !before.includes(name));
    this.#missing = Math.max(0, this.#missing + lost.length - found.length);
    this.#present = present;
    const staying = group.replicas.filter(({ replica }) => !replica.isDraining).length;
    if (staying <= vote.replicasMax) return;
    this.#copy.apply({ ...vote, replicasMax: staying });
    this.#copy.flush();
  }

  /** @param isElected - only a replica that has been elected since the others left knows all that they have done */
  mayHaveContinued(isElected: boolean, copies: number): boolean {
    const haveAllLeft = isElected && this.#missing === 0 && this.#present?.length === 0;
    return !haveAllLeft && this.#copy.store.vote.replicasMax - 1 >= copies;
  }
}
