/**
 * Decides whether a leader without a quorum may answer reads, if its voters are not binding.
 *
 * A leader without enough replicas can't learn whether it still leads. Refusing all reads then would hide the queue
 * from whoever runs one or two replicas, or shuts the last one down. So it refuses them only if enough other replicas
 * to continue without it may be running.
 *
 * For that, each copy has the number of the queue's replicas: the most that have answered a leader at one time. The
 * list of members would not do, because it shows a crashed process next to its successor. The number falls only after a
 * leader has released a replica, because a frozen leader can't tell what the others did before they left.
 */
import type { ReplicaLink } from "./replica-link.ts";
import type { Term } from "./term.ts";

/** A replica that restarts is back within this time. Until then, it may turn up on the other side of a partition. */
const restartMs = 60_000;

/** Raises and lowers the stored number of replicas, for one leader. */
export class ReplicaCount {
  readonly #term: Term;
  readonly #checkLead: () => () => boolean;
  /** The replicas that this leader has released, and that have not left yet. */
  readonly #released = new Set<string>();
  /** When the last replica joined, by `schedule.now`. Undefined once all have answered since. */
  #joinedAt: number | undefined;
  /**
   * Set from a replica's release until the number is lowered. `leads` is set once the replica has stayed away for
   * {@link restartMs}, and checks that this leader still leads.
   */
  #lowering: { cancel(): void; leads?: () => boolean } | undefined;

  constructor(term: Term, checkLead: () => () => boolean) {
    this.#term = term;
    this.#checkLead = checkLead;
  }

  /** Whether enough other replicas to form a queue may be running. */
  get allowsOtherSide(): boolean {
    return this.#stored - 1 >= this.#term.copies;
  }

  released(member: string): void {
    this.#released.add(member);
  }

  /**
   * Lowers the number after released replicas have gone. If a replica has joined, this asks the others whether they are
   * still there.
   */
  linksChanged(before: readonly ReplicaLink[], links: readonly ReplicaLink[]): void {
    const gone = before.filter((link) => !links.includes(link));
    if (gone.length > 0) this.end();
    if (gone.length > 0 && gone.every(({ member }) => this.#released.delete(member.name)))
      this.#lower(links.length + 1);
    if (links.every((link) => before.includes(link))) return;
    this.end();
    this.#joinedAt = this.#term.group.schedule.now;
    for (const link of before) link.greeted();
  }

  /** Updates the number from the replicas' latest replies. */
  advance(links: readonly ReplicaLink[]): void {
    if (this.#lowering?.leads?.()) {
      this.end();
      this.#set(links.length + 1);
    }
    const joinedAt = this.#joinedAt;
    if (joinedAt === undefined) return;
    const answered = links.filter(({ progress }) => progress.grant.sentAt >= joinedAt).length;
    if (answered === links.length) this.#joinedAt = undefined;
    this.raise(1 + answered);
  }

  /** Sets the count to the number of voters in a binding list. Under such a list, other replicas don't matter. */
  fix(voters: number): void {
    this.end();
    if (this.#released.size > 0) this.#released.clear();
    if (voters !== this.#stored) this.#set(voters);
  }

  /** Notes that `count` replicas have run at one time. */
  raise(count: number): void {
    if (count > this.#stored) this.#set(count);
  }

  end(): void {
    this.#lowering?.cancel();
    this.#lowering = undefined;
  }

  /**
   * Lowers the stored number. If fewer than `copies` replicas are left, that happens at once, because the queue is
   * being shut down, and the last replica has every confirmed change. Otherwise the released replica is first given
   * time to restart.
   */
  #lower(count: number): void {
    const { group, copies } = this.#term;
    if (count < copies) this.#set(count);
    else if (count <= copies && this.allowsOtherSide) {
      const cancel = group.schedule.after(restartMs, () => {
        this.#lowering = { cancel, leads: this.#checkLead() };
        this.#term.changed();
      });
      this.#lowering = { cancel };
    }
  }

  get #stored(): number {
    return this.#term.copy.store.replicaCount;
  }

  #set(count: number): void {
    this.#term.write({ type: "replicaCount", count });
  }
}
