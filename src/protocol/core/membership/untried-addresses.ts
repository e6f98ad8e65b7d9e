/** The addresses of a long list that a joining peer has yet to dial. */

import type { ComponentContext } from "../component.ts";
import type { Address } from "../model/address.ts";
import { sample } from "../random.ts";

/** The time for a long list, even with a shorter join timeout. A peer that gave up at once would always start alone. */
const searchMinMs = 5_000;

type Sources = Pick<ComponentContext<never>, "random" | "load" | "timers">;

/**
 * The views hold only a few dozen addresses, but a table may have thousands, most of them of processes that have ended.
 * A peer that starts alone owns every key and runs every elected task. So it first dials each listed address once, in
 * random order, until the join times out. The application has named these addresses, so the rate limits for contacts
 * from other peers don't apply.
 */
export class UntriedAddresses {
  readonly #io: Sources;
  readonly #taken = new Set<Address>();
  #untried: Address[] = [];
  #startedAt = 0;
  #joinEndsAt = 0;
  /** When the search gives up. Undefined unless this peer is joining through a long list. */
  #deadline: number | undefined;

  constructor(io: Sources) {
    this.#io = io;
  }

  start(now: number, joinTimeoutMs: number): void {
    this.#startedAt = now;
    this.#joinEndsAt = now + joinTimeoutMs;
  }

  /** Replaces the list. A list that fits into the views needs no help, unless an earlier one did. */
  replace(now: number, listed: readonly Address[], fitsViews: boolean): void {
    if (fitsViews && this.#deadline === undefined) return;
    this.#deadline ??= Math.max(this.#joinEndsAt, now + searchMinMs);
    const untried = [...new Set(listed)].filter((address) => !this.#taken.has(address));
    this.#untried = sample(this.#io.random, untried, untried.length);
  }

  /** Whether an address is untried, and time remains to dial it. */
  isPending(now: number): boolean {
    return this.#untried.length > 0 && !this.isOverdue(now);
  }

  /**
   * Whether the time for a long list is over, and this peer has not joined. A process dials nothing while its event loop
   * is blocked, as by the rest of its startup, so that time does not count. Only a late timer reveals a stall, so
   * the time since a timer became due does not count until that timer has run.
   */
  isOverdue(now: number): boolean {
    if (this.#deadline === undefined) return false;
    const { load, timers } = this.#io;
    return Math.min(now, timers.next) >= this.#deadline + load.stalledMs(this.#startedAt);
  }

  /** The next address to dial. Call it only while {@link isPending}. */
  take(): Address {
    const address = this.#untried.pop()!;
    this.#taken.add(address);
    return address;
  }

  /** Returns an address that could not be dialed yet. */
  putBack(address: Address): void {
    this.#untried.push(address);
  }

  /** This peer has joined, or is alone. */
  end(): void {
    this.#untried = [];
    this.#taken.clear();
    this.#deadline = undefined;
  }
}
