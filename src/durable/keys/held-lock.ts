/** A lock that this process holds. */

import { HearsayError } from "../../peer/api/errors.ts";
import type { Schedule } from "../../peer/api/scheduling/schedule.ts";
import { titleOf } from "../queue/internal.ts";
import type { StoreClient } from "./store-client.ts";
import type { Lock } from "./types.ts";

/** The holder trusts this part of a lease, which leaves time for late timers and for clocks that run at other rates. */
const trustedShare = 0.9;
/** A renewal that fails has the rest of the lease for its resends, so renewals come early. */
const renewalsPerLease = 8;
/** A release is a courtesy to the next holder. If the store does not answer, the lease runs out anyway. */
const releaseMaxMs = 2_000;

/** What identifies one call of `lock` to the leader. */
export interface Claim {
  readonly name: string;
  readonly claim: string;
  readonly ttlMs: number;
}

/**
 * Frees a lock, or gives up the place in its line. Never rejects. It goes straight to its lane, because a drain fails if
 * a call is unanswered at its timeout.
 */
export async function withdraw({ endpoint }: StoreClient, { name, claim }: Claim): Promise<void> {
  const { schedule } = endpoint.group;
  if (schedule.isEnded) return;
  const { promise, resolve } = Promise.withResolvers<void>();
  const end = (): void => schedule.resuming(resolve)();
  const giveUp = endpoint.client.lanes.change.push("releaseLock", { name, claim }, [], { onResult: end, onEnd: end });
  const cancel = schedule.after(releaseMaxMs, end);
  await promise;
  cancel();
  giveUp();
}

/**
 * Renews a lock until it is released or lost. Its lease counts from when a request was sent, which is before the leader
 * begins to count. It is timed by the peer's clock, which also counts the time in which the machine sleeps.
 */
export class HeldLock implements Lock {
  readonly name: string;
  readonly token: number;
  readonly #client: StoreClient;
  readonly #schedule: Schedule;
  readonly #claim: Claim;
  readonly #controller = new AbortController();
  readonly #closing = new AbortController();
  readonly #onEnd: () => Promise<void>;
  /** Ends the drain's wait for the holder. */
  #endHold: (() => void) | undefined;
  #renewedAt = 0;
  /** They end the timers and the open renewal. */
  #cancels: (() => void)[] = [];
  #ending: Promise<void> | undefined;

  /**
   * @param sentAt - when the request that got the lock was sent, by `schedule.now`
   * @param onEnd - frees the lock
   */
  constructor(client: StoreClient, claim: Claim, token: number, sentAt: number, onEnd: () => Promise<void>) {
    this.name = claim.name;
    this.token = token;
    this.#client = client;
    this.#schedule = client.endpoint.group.schedule;
    this.#claim = claim;
    this.#onEnd = onEnd;
    this.#renewed(sentAt);
  }

  get signal(): AbortSignal {
    this.#checkLease();
    return this.#controller.signal;
  }

  get closingSignal(): AbortSignal {
    this.#checkLease();
    return this.#closing.signal;
  }

  /** Makes a drain wait until the lock is released. */
  holdDrain(): void {
    const advice = "Release a lock when its closingSignal aborts, and before you await drain";
    this.#endHold = this.#client.endpoint.group.hooks.holdDrain({ name: this.#title, advice });
  }

  /** Asks the holder to finish, because its peer drains. The lock stays held. */
  beginClosing(): void {
    this.#closing.abort(new HearsayError("closed", `the peer drains, and waits for ${this.#title}`));
  }

  release(): Promise<void> {
    return this.end(new HearsayError("closed", `${this.#title} has been released`));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** Aborts the signals with this reason, and then frees the lock. */
  end(reason: HearsayError): Promise<void> {
    // A holder that loses its lock during a drain is still at work, and has been asked to release it.
    if (reason.code !== "expired" || !this.#closing.signal.aborted) this.#endHold?.();
    if (this.#ending !== undefined) return this.#ending;
    for (const cancel of this.#cancels) cancel();
    // The command leaves in a microtask, so the signals' listeners run first.
    this.#ending = this.#onEnd();
    this.#closing.abort(reason);
    this.#controller.abort(reason);
    return this.#ending;
  }

  get #title(): string {
    return `the lock ${JSON.stringify(this.name)} of ${titleOf(this.#client.queue.name)}`;
  }

  get #leftMs(): number {
    return this.#renewedAt + trustedShare * this.#claim.ttlMs - this.#schedule.now;
  }

  /** No timer has run if the caller has blocked the event loop, so the signals' getters look at the time themselves. */
  #checkLease(): void {
    if (this.#ending === undefined && !this.#schedule.isEnded && this.#leftMs <= 0) this.#lapse();
  }

  #renewed(sentAt: number): void {
    const schedule = this.#schedule;
    this.#renewedAt = sentAt;
    for (const cancel of this.#cancels) cancel();
    this.#cancels = [
      schedule.after(this.#leftMs, () => this.#lapse()),
      schedule.after(sentAt + this.#claim.ttlMs / renewalsPerLease - schedule.now, () => this.#renew()),
    ];
  }

  /** This is no call of the application, so it goes straight to its lane, and no drain waits for it. */
  #renew(): void {
    const { name, token } = this;
    const sentAt = this.#schedule.now;
    const onResult = ({ value: isHeld }: { readonly value?: unknown }): void => {
      if (isHeld) this.#renewed(sentAt);
      else void this.end(new HearsayError("expired", `${this.#title} is lost: the store no longer has it`));
    };
    this.#cancels.push(this.#client.endpoint.client.lanes.read.push("renewLock", { name, token }, [], { onResult }));
  }

  #lapse(): void {
    const cause = `this process was blocked, or ${this.#client.endpoint.client.explain()}`;
    void this.end(new HearsayError("expired", `${this.#title} could not be renewed in time: ${cause}`));
  }
}
