/** Decides when a host surveys the others: to take shards, for an audit, or because nobody takes a parked copy. */
import { backoffMs } from "../core/timing/backoff.js";
import type { Audits } from "./audits.js";
import type { Custody, Round } from "./custody.js";
import type { Reporter } from "./reporter.js";
import type { View } from "./roster.js";
import type { Runtime } from "./runtime.js";

/** The pause between two surveys doubles until the view changes. */
const pauseMinMs = 10;
const pauseMaxMs = 500;
/** A parked copy that nobody has taken by then may be a duplicate, which only its own host can resolve. */
const parkedMaxMs = 1_000;
/** A host that can't take its shards for this long tells the logger what it waits for. */
const stallMs = 15_000;

/** What the rounds need from their host. */
export interface RoundSources {
  readonly runtime: Runtime;
  readonly custody: Custody;
  readonly audits: Audits;
  readonly reporter: Reporter;
  /** Whether this host should run the shard now. */
  isWanted(shard: number): boolean;
  /** A round has ended. */
  changed(): void;
}

/** Runs the rounds of one host's custody, one at a time. */
export class Rounds {
  readonly #sources: RoundSources;
  #view: View | undefined;
  #isRunning = false;
  #pauses = 0;
  #nextAt = 0;
  #blockedSince = Infinity;

  constructor(sources: RoundSources) {
    this.#sources = sources;
  }

  /** Starts a round, if one is due. @returns when to look again */
  review(view: View, now: number): number {
    const { custody, audits, isWanted } = this.#sources;
    const { copies } = custody;
    if (view !== this.#view) [this.#view, this.#pauses, this.#nextAt] = [view, 0, 0];
    if (this.#isRunning) return Infinity;
    if (copies.size === 0 && !custody.hasClaims) audits.finish(audits.next, false);
    let dueAt = audits.isDue ? now : Infinity;
    const wanted: number[] = [];
    for (let shard = 0; shard < view.count; shard++) {
      const copy = copies.get(shard);
      if (custody.isClaimed(shard) || (copy !== undefined && copy.phase !== "parked")) continue;
      if (isWanted(shard)) {
        const retryAt = copy?.failure?.retryAt ?? now;
        dueAt = Math.min(dueAt, retryAt);
        if (retryAt <= now) wanted.push(shard);
      } else if (copy !== undefined) dueAt = Math.min(dueAt, copy.parkedAt + parkedMaxMs);
    }
    if (dueAt > now) [this.#pauses, this.#blockedSince] = [0, Infinity];
    if (Math.max(dueAt, this.#nextAt) > now) return Math.max(dueAt, this.#nextAt);
    void this.#run(wanted);
    return Infinity;
  }

  async #run(shards: readonly number[]): Promise<void> {
    const { runtime, custody, audits, reporter, changed } = this.#sources;
    const view = this.#view;
    // A copy that is still on its way here can't be compared with those of the others.
    const audit = custody.hasClaims ? undefined : audits.next;
    this.#isRunning = true;
    const {
      isAudited,
      hasWitness = false,
      blocker,
    } = await custody
      .round(shards)
      .catch((error: Error): Round => ({ isAudited: false, blocker: `a survey (${error.message})` }));
    this.#isRunning = false;
    if (runtime.isEnded) return;
    const now = runtime.peer.now();
    if (view === this.#view) this.#nextAt = now + backoffMs(this.#pauses++, pauseMinMs, pauseMaxMs);
    if (isAudited && audit !== undefined) audits.finish(audit, hasWitness);
    this.#blockedSince = blocker === undefined || shards.length === 0 ? Infinity : Math.min(now, this.#blockedSince);
    if (now - this.#blockedSince >= stallMs)
      reporter.warn("stall", `${reporter.describe(shards)} are still waiting for ${blocker}`);
    changed();
  }
}
