/**
 * Passes on a replica's seat before a shutdown that may come without a drain. A process that just exits passes nothing
 * on, so a deployment that stops all old machines together would take the majority with them.
 */
import type { Group } from "./group/group.js";
import { followsOlderRules } from "./group/members.js";

/** How long the caller waits for the voters to change. A supervisor may allow only 10 s for the whole shutdown. */
const waitMaxMs = 5_000;
/** A process that still runs after this time is not shutting down, and may vote again. */
const offerMs = 60_000;

/** One replica's offer of its seat. */
export class SeatOffer {
  readonly #group: Group;
  readonly #changed: () => void;
  #cancelExpiry: (() => void) | undefined;

  /** @param changed - is called when {@link isOpen} has changed */
  constructor(group: Group, changed: () => void) {
    this.#group = group;
    this.#changed = changed;
  }

  /** Whether the replica should have no seat that another can take. */
  get isOpen(): boolean {
    return this.#cancelExpiry !== undefined;
  }

  open(): void {
    this.#cancelExpiry?.();
    this.#cancelExpiry = this.#group.schedule.after(offerMs, () => this.withdraw());
    this.#changed();
  }

  withdraw(): void {
    if (!this.isOpen) return;
    this.#cancelExpiry!();
    this.#cancelExpiry = undefined;
    this.#changed();
  }

  /** Resolves when the leader has made all changes that it can, or after a bounded time. */
  async whenTaken(): Promise<void> {
    const { changes } = this.#group;
    let isOver = false;
    void this.#ask(() => isOver).then(() => {
      isOver = true;
      changes.notify();
    });
    await changes.until(() => isOver, waitMaxMs);
    isOver = true;
  }

  async #ask(isOver: () => boolean): Promise<void> {
    const group = this.#group;
    for (let failures = 0; this.isOpen && !isOver(); failures++) {
      const { leader } = group;
      if (leader === undefined || followsOlderRules(leader)) return;
      if ((await group.call(leader, { op: "offer", member: group.self }))?.ok) return;
      await group.backOff(leader, failures);
    }
  }
}
