/**
 * Separates lasting troubles from passing ones. Every rollout leaves a queue without a copy or a worker for a moment,
 * and a queue near a threshold crosses it all the time. So a trouble begins and ends only after a grace period.
 */
import type { Trouble } from "./troubles.ts";

interface Episode<Cause extends string> {
  trouble: Trouble<Cause>;
  isLasting: boolean;
  /** Since when the samples have contradicted `isLasting`. Undefined while they agree. */
  changedAt: number | undefined;
}

/** The troubles of one queue over time. */
export class LastingTroubles<Cause extends string> {
  readonly #graceMs: number;
  readonly #episodes = new Map<Cause, Episode<Cause>>();

  constructor(graceMs: number) {
    this.#graceMs = graceMs;
  }

  /** Whether a grace period is running, so that another sample is needed even if nothing changes. */
  get isUndecided(): boolean {
    return [...this.#episodes.values()].some(({ changedAt }) => changedAt !== undefined);
  }

  isLasting(cause: Cause): boolean {
    return this.#episodes.get(cause)?.isLasting === true;
  }

  /** Ends the grace period of a trouble of the latest sample, because it is known to have begun earlier. */
  confirm(cause: Cause): void {
    const episode = this.#episodes.get(cause);
    if (episode === undefined) return;
    episode.isLasting = true;
    episode.changedAt = undefined;
  }

  /** Takes a sample. @returns the troubles that have become lasting, or have ended */
  update(troubles: readonly Trouble<Cause>[], now: number): Trouble<Cause>[] {
    for (const trouble of troubles) {
      const episode = this.#episodes.get(trouble.cause);
      if (episode === undefined) this.#episodes.set(trouble.cause, { trouble, isLasting: false, changedAt: now });
      else episode.trouble = trouble;
    }
    const changed: Trouble<Cause>[] = [];
    for (const [cause, episode] of this.#episodes) {
      const isPresent = troubles.some((trouble) => trouble.cause === cause);
      episode.changedAt = isPresent === episode.isLasting ? undefined : (episode.changedAt ?? now);
      if (episode.changedAt !== undefined && now - episode.changedAt >= this.#graceMs) {
        episode.isLasting = isPresent;
        episode.changedAt = undefined;
        changed.push(episode.trouble);
      }
      if (!isPresent && !episode.isLasting) this.#episodes.delete(cause);
    }
    return changed;
  }
}
