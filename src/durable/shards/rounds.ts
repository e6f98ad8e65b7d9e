/** Decides when a host surveys the others, to take its shards. */
import { backoffMs } from "../../protocol/core/timing/backoff.ts";
import type { Custody } from "./custody.ts";
import type { Reporter } from "./reporter.ts";
import type { View } from "./roster.ts";
import type { Runtime } from "./runtime.ts";

/** The pause between two surveys doubles until the view changes. */
const pauseMinMs = 10;
const pauseMaxMs = 500;
/** A host that can't take its shards for this long tells the logger what it waits for. */
const stallMs = 15_000;
/** The dashboard is told sooner, but not of the waits that every move has. */
const shownStallMs = 3_000;

/** What the rounds need from their host. */
export interface RoundSources {
  readonly runtime: Runtime;
  readonly custody: Custody;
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
  #blocker: string | undefined;

  constructor(sources: RoundSources) {
    this.#sources = sources;
  }

  /** Says what has kept this host from taking its shards for some time, if anything has. */
  troubleAt(now: number): string | undefined {
    return now - this.#blockedSince >= shownStallMs ? `its new shards are waiting for ${this.#blocker}` : undefined;
  }

  /** Starts a round, if one is due. @returns when to look again */
  review(view: View, now: number): number {
    const { custody, isWanted } = this.#sources;
    if (view !== this.#view) [this.#view, this.#pauses, this.#nextAt] = [view, 0, 0];
    if (this.#isRunning) return Infinity;
    let dueAt = Infinity;
    const wanted: number[] = [];
    for (let shard = 0; shard < view.count; shard++) {
      const copy = custody.copies.get(shard);
      if ((copy !== undefined && copy.phase !== "closed") || !isWanted(shard)) continue;
      const retryAt = copy?.failure?.retryAt ?? now;
      dueAt = Math.min(dueAt, retryAt);
      if (retryAt <= now) wanted.push(shard);
    }
    if (dueAt > now) [this.#pauses, this.#blockedSince] = [0, Infinity];
    if (Math.max(dueAt, this.#nextAt) > now) return Math.max(dueAt, this.#nextAt);
    void this.#run(wanted);
    return Infinity;
  }

  async #run(shards: readonly number[]): Promise<void> {
    const { runtime, custody, reporter, changed } = this.#sources;
    const view = this.#view;
    this.#isRunning = true;
    const blocker = await custody.round(shards).catch((error: Error) => `a survey (${error.message})`);
    this.#isRunning = false;
    if (runtime.isEnded) return;
    const now = runtime.peer.now();
    if (view === this.#view) this.#nextAt = now + backoffMs(this.#pauses++, pauseMinMs, pauseMaxMs);
    this.#blocker = blocker;
    this.#blockedSince = blocker === undefined ? Infinity : Math.min(now, this.#blockedSince);
    if (now - this.#blockedSince >= stallMs)
      reporter.warn("stall", `${reporter.describe(shards)} are still waiting for ${blocker}`);
    changed();
  }
}
