/** Asks the application's `peers` function for addresses: at the start, while alone, and to find partitions. */

import { WarningLimit } from "../peer/api/events/warning-limit.ts";
import { withoutPasswords } from "../peer/api/messages/redaction.ts";
import type { Schedule } from "../peer/api/scheduling/schedule.ts";
import { quotedUnlessKey } from "../peer/net/security/key-text.ts";
import { type Address, isWildcard, parseConfiguredAddress } from "../protocol/core/model/address.ts";
import { jittered, type Random } from "../protocol/core/random.ts";
import { backoffMs } from "../protocol/core/timing/backoff.ts";

/**
 * Returns the current addresses of other peers, as `ip:port` or `name:port`. The list may be empty, has at most 10,000
 * addresses, and may include this peer and processes that have ended. Each list replaces the one before.
 *
 * `createPeer` calls it at once, and waits for the first list within `joinTimeoutMs`. The peer starts alone only when it
 * has dialed every address, or that time is over. Further calls come:
 *
 * - After half a second and then with doubling pauses, at the start and after the last neighbor is lost.
 * - About every 4 seconds while the peer is alone.
 * - Otherwise about every 15 seconds, to find partitions. Above 30 peers, the whole network makes about two a second.
 *
 * The peer warns at most once a minute about each kind of failure:
 *
 * - The function throws, or returns no list. The last list stays in use.
 * - An entry is no address, or is on another machine while the peer has no secret. The other entries are used.
 * - A call takes more than 5 seconds. Its answer counts until `signal` fires, after 30 seconds or when the peer closes.
 *
 * Of more than four host names, only one or two are resolved at a time, so that slow ones don't hold up the
 * application's own lookups. Node.js gives lookups half of `UV_THREADPOOL_SIZE`, and a long list leaves one of those
 * threads to the application.
 */
export type PeersFunction = (context: {
  readonly signal: AbortSignal;
}) => readonly string[] | PromiseLike<readonly string[]>;

/** What {@link PeerDiscovery} needs from its peer. */
export interface DiscoverySources {
  readonly schedule: Schedule;
  readonly random: Random;
  /** @throws if this peer must not dial the address */
  checkAddress(address: Address): void;
  /** Gives the core a new list. Undefined means that a call has failed, so the last list stays in use. */
  use(addresses: readonly Address[] | undefined): void;
  warn(message: string): void;
}

/** A call that takes longer is reported, and no longer delays the join or the next call. Its answer still counts. */
const overdueMs = 5_000;
/** A call is aborted after this long. */
const abortMs = 30_000;
/** The first pause between two calls. It doubles, because peers that start together register within seconds. */
const pauseMinMs = 500;
const alonePauseMaxMs = 4_000;
const joinedPauseMaxMs = 15_000;
/** In a large network the pause grows by this much per member, so that all of them together call twice a second. */
const pausePerMemberMs = 500;
const addressesMax = 10_000;

/**
 * Calls one `peers` function until its peer ends. No outcome of a call stops the next one.
 *
 * Specification: docs/internals/protocol/membership.md, "Discovered addresses".
 */
export class PeerDiscovery {
  readonly #find: PeersFunction;
  readonly #sources: DiscoverySources;
  readonly #warnings = new WarningLimit();
  readonly #running = new Set<AbortController>();
  #calls = 0;
  /** The number of the newest call that has answered. An older answer is outdated. */
  #answered = 0;
  /** The calls since the start, or since this peer lost its last neighbor. */
  #round = 0;
  /** Set during the pause between two calls. */
  #cancelPause: (() => void) | undefined;

  constructor(find: PeersFunction, sources: DiscoverySources) {
    this.#find = find;
    this.#sources = sources;
  }

  /** Makes the first call. The core must have started. */
  start(): void {
    this.#sources.schedule.whenEnded(() => {
      for (const call of this.#running) call.abort();
    });
    if (!this.#sources.schedule.isEnded) this.#ask();
  }

  /** A link has closed. If it was the last one, the next call comes soon. Safe to call during a core input. */
  onUnlinked(): void {
    this.#sources.schedule.soon(() => {
      if (this.#hasNeighbors) return;
      this.#round = 0;
      if (this.#cancelPause !== undefined) this.#pause();
    });
  }

  get #hasNeighbors(): boolean {
    return this.#sources.schedule.runner.call((core) => core.neighbors().length > 0);
  }

  #ask(): void {
    const { schedule, use } = this.#sources;
    const [number, call] = [++this.#calls, new AbortController()];
    this.#cancelPause = undefined;
    this.#running.add(call);
    let isAwaited = true;
    const proceed = (addresses: readonly Address[] | undefined): void => {
      const isNews = addresses !== undefined && number > this.#answered;
      if (isNews) this.#answered = number;
      if (isNews || isAwaited) use(addresses);
      if (isAwaited) this.#pause();
      isAwaited = false;
    };
    const timers = [
      schedule.after(overdueMs, () => {
        this.#warn("overdue", `has not answered within ${overdueMs / 1_000} s`);
        proceed(undefined);
      }),
      schedule.after(abortMs, () => {
        this.#running.delete(call);
        call.abort();
      }),
    ];
    void this.#call(call.signal).then((addresses) => {
      for (const cancel of timers) cancel();
      this.#running.delete(call);
      if (!call.signal.aborted) proceed(addresses);
    });
  }

  /** Calls the function once. Resolves with undefined if that has failed. */
  async #call(signal: AbortSignal): Promise<Address[] | undefined> {
    // The function belongs to the application, so it must not get this object as `this`.
    const [find, { runner }] = [this.#find, this.#sources.schedule];
    try {
      const answer = await new Promise<unknown>((resolve) => runner.isolated(() => resolve(find({ signal }))));
      return signal.aborted ? undefined : this.#read(answer);
    } catch (error) {
      if (!signal.aborted) this.#warn("failed", `has failed: ${textOf(error)}`);
      return undefined;
    }
  }

  #pause(): void {
    const { schedule, random } = this.#sources;
    const members = schedule.runner.call((core) => core.present);
    const maxMs = this.#hasNeighbors ? Math.max(joinedPauseMaxMs, members * pausePerMemberMs) : alonePauseMaxMs;
    this.#cancelPause?.();
    const pauseMs = jittered(random, backoffMs(this.#round++, pauseMinMs, maxMs));
    this.#cancelPause = schedule.after(pauseMs, () => this.#ask());
  }

  /** The usable addresses of an answer. One bad row of a table must not hide the others. Undefined if it is no list. */
  #read(answer: unknown): Address[] | undefined {
    if (!Array.isArray(answer) || answer.length > addressesMax) {
      const what = Array.isArray(answer) ? `${answer.length} entries` : kindOf(answer);
      this.#warn("invalid", `has returned ${what}, instead of a list of up to ${addressesMax} addresses`);
      return undefined;
    }
    const addresses: Address[] = [];
    const faults: unknown[] = [];
    for (const entry of answer) {
      try {
        addresses.push(this.#addressOf(entry));
      } catch (error) {
        faults.push(error);
      }
    }
    const share = `${faults.length} of ${answer.length}`;
    if (faults.length > 0)
      this.#warn("entry", `has returned entries that are skipped (${share}): ${textOf(faults[0])}`);
    return addresses;
  }

  #addressOf(entry: unknown): Address {
    const address = typeof entry === "string" ? parseConfiguredAddress(entry) : undefined;
    if (address === undefined || isWildcard(address)) {
      const what = typeof entry === "string" ? quotedUnlessKey(entry.slice(0, 300)) : kindOf(entry);
      throw new Error(`${what} is not an address: write ip:port or name:port`);
    }
    this.#sources.checkAddress(address);
    return address;
  }

  #warn(subject: string, what: string): void {
    const describe = (): string => `the peers function ${what}. It will be asked again`;
    const warning = this.#warnings.admit(subject, this.#sources.schedule.now, describe);
    if (warning !== undefined) this.#sources.warn(warning);
  }
}

function kindOf(value: unknown): string {
  if (value === null || value === undefined) return String(value);
  return typeof value === "object" ? "an object" : `a ${typeof value}`;
}

/** A function may throw anything, even an object that can't be converted to a string. */
function textOf(error: unknown): string {
  try {
    // The `AggregateError` of a refused connection has only a code.
    const { message, code } = Object(error) as { message?: unknown; code?: unknown };
    return withoutPasswords(String(message || code || error)).slice(0, 1_000);
  } catch {
    return kindOf(error);
  }
}
