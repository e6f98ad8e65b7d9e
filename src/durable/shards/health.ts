/**
 * Makes a host that can open none of its shards stand back, so that the healthy hosts take them.
 *
 * Specification: docs/internals/protocol/shards.md, "Failing hosts".
 */
import { backoffMs } from "../../protocol/core/timing/backoff.ts";
import { type Copy, retryMaxMs } from "./copy.ts";
import type { Reporter } from "./reporter.ts";
import type { View } from "./roster.ts";

/** How often in a row each shard must fail. Once is enough for a host that has just stood back. */
const triesMax = 3;
/** How long a host stands back. That doubles each time, because each return interrupts the shards that it gets. */
const pauseMinMs = 10_000;
const pauseMaxMs = 300_000;

/** Whether one host's shards open. */
export class Health {
  readonly #name: string;
  readonly #reporter: Reporter;
  #isFailing = false;
  /** Since when there has been another host that is not failing. */
  #othersHealthySince = Infinity;
  /** Set while the host stands back. */
  #returnAt: number | undefined;
  /** The last error of a shard before the host stood back, which drops its copies. */
  #lastError = "";
  /** When a failing host that owns no shard counts as healthy again. It has no other way to show that it has recovered. */
  #clearAt = Infinity;
  /** How often it has stood back since a shard last worked. */
  #pauses = 0;
  /** How often it has counted as healthy again since then. Each time, it may get a shard that no host can open. */
  #clearings = 0;

  constructor(name: string, reporter: Reporter) {
    this.#name = name;
    this.#reporter = reporter;
  }

  /** Whether all shards have failed, and none has worked since. Other hosts don't stand back for such a host. */
  get isFailing(): boolean {
    return this.#isFailing;
  }

  get isStandingBack(): boolean {
    return this.#returnAt !== undefined;
  }

  /** Says why this host's shards don't open, for the dashboard. Undefined if none has failed. */
  troubleOf(copies: readonly Copy[], now: number): string | undefined {
    if (this.isStandingBack) return `it leaves its shards to the other hosts, because ${this.#lastError}`;
    const [first, ...more] = copies.filter((copy) => isFailed(copy, now));
    const how = more.length === 0 ? "" : `${more.length + 1} of its shards are failing. For example, `;
    return first && how + first.failure!.error.message;
  }

  /** @param copies - the copies of the shards that this host owns. @returns when to look again */
  review(view: View, copies: readonly Copy[], now: number): number {
    const hasHealthyHost = view.hosts.some(
      ({ peer, count, isLeaving, isFailing }) =>
        !peer.isSelf && !peer.isDraining && count === view.count && !isLeaving && !isFailing,
    );
    this.#othersHealthySince = hasHealthyHost ? Math.min(this.#othersHealthySince, now) : Infinity;
    if (this.#returnAt !== undefined && hasHealthyHost && now < this.#returnAt) return this.#returnAt;
    this.#returnAt = undefined;
    const clearAt = Math.min(this.#clearAt, now + backoffMs(this.#clearings, pauseMinMs, pauseMaxMs));
    this.#clearAt = this.#isFailing && copies.length === 0 ? clearAt : Infinity;
    if (now >= this.#clearAt)
      [this.#isFailing, this.#clearAt, this.#clearings] = [false, Infinity, this.#clearings + 1];
    else if (this.#haveAllFailed(copies, -Infinity, now)) this.#isFailing = true;
    else if (copies.some((copy) => works(copy, now))) [this.#isFailing, this.#pauses, this.#clearings] = [false, 0, 0];
    // Older tries don't count, or the first host to recover from a database's outage would get all shards.
    if (!this.#haveAllFailed(copies, this.#othersHealthySince, now)) {
      const isUnproven = (copy: Copy): boolean => (this.#isFailing ? !works(copy, now) : isFailed(copy, now));
      const tasks = copies.filter((copy) => copy.phase === "opening" && isUnproven(copy));
      return Math.min(this.#clearAt, ...tasks.map(({ openedAt }) => openedAt + retryMaxMs));
    }
    this.#lastError = copies.find(({ failure }) => failure !== undefined)!.failure!.error.message;
    const pauseMs = backoffMs(this.#pauses++, pauseMinMs, pauseMaxMs);
    const what = `this process can open none of its shards of ${JSON.stringify(this.#name)}`;
    this.#reporter.warn("failing", `${what}, so it leaves them to the other hosts for ${pauseMs / 1_000} s`);
    this.#returnAt = now + pauseMs;
    return this.#returnAt;
  }

  /** Whether every copy has failed often enough, the last time in a try that began at `since` or later. */
  #haveAllFailed(copies: readonly Copy[], since: number, now: number): boolean {
    const tries = this.#pauses === 0 ? triesMax : 1;
    const failed = copies.filter(
      (copy) => copy.failure !== undefined && copy.failure.count >= tries && copy.failure.triedAt >= since,
    );
    if (failed.length === 0 || copies.some(({ phase }) => phase === "open")) return false;
    // An `open` that hangs fails only while a call waits for it, so the shards without calls never do.
    if (failed.some(({ failure }) => failure!.error.code === "timeout")) return true;
    return failed.length === copies.length && !copies.some((copy) => works(copy, now));
  }
}

/** Whether a shard has failed, and has not worked since. It may be opening again. */
export function isFailed(copy: Copy, now: number): boolean {
  return copy.failure !== undefined && !works(copy, now);
}

/** A task's `open` stays pending, so it counts as working once it has run for long enough. */
function works({ phase, openedAt }: Copy, now: number): boolean {
  return phase === "open" || (phase === "opening" && now >= openedAt + retryMaxMs);
}
