/** The calls that wait at a host until their shard opens there. */
import type { Reply } from "../../peer/api/calls/inbound-call.ts";
import type { Result } from "./copy.ts";
import { inbound, refusedHeader } from "./protocol.ts";
import type { ShardQuestion } from "./types.ts";

/** Limits for the held calls of one host. Further ones are refused, and wait at their callers. */
const callsMax = 10_000;
const callsMaxBytes = 67_108_864;

/** Whether a host has so many waiting calls that it must refuse the next. */
export function isBacklogFull({ calls, bytes }: { readonly calls: number; readonly bytes: number }): boolean {
  return calls >= callsMax || bytes >= callsMaxBytes;
}

/** The reply to a call that has not started, so that its caller sends it again. */
export function refusal(reason: string): Reply {
  return { payload: "", headers: { [refusedHeader]: reason } };
}

/** The reply to a call that {@link isGivenUp}. A caller that still waits, as after a stall of its own, sends it again. */
export const givenUpRefusal: Reply = refusal("it has waited too long at its host");

/**
 * Whether a waiting call must no longer start. Its caller cancels it at the timeout, but that request may be late or
 * lost, so the host also measures the timeout itself.
 */
export function isGivenUp(question: ShardQuestion, now: number): boolean {
  const call = inbound(question);
  return call.isAborted || call.isOverdue(now);
}

/** Holds calls by shard, in their order of arrival. */
export class HeldCalls {
  readonly #byShard = new Map<number, Set<() => void>>();
  readonly #backlog = { calls: 0, bytes: 0 };

  /** The shards that calls wait for. */
  get shards(): number[] {
    return [...this.#byShard.keys()];
  }

  has(shard: number): boolean {
    return this.#byShard.has(shard);
  }

  /** @param resume - handles the call when it is released, its caller has given up, or the peer shuts down */
  hold(shard: number, question: ShardQuestion, resume: () => Result): Result {
    const { signal, drainSignal, payload } = question;
    if (isBacklogFull(this.#backlog)) return refusal("too many calls wait at its host");
    const held = this.#byShard.getOrInsertComputed(shard, () => new Set());
    this.#backlog.calls++;
    this.#backlog.bytes += payload.length;
    return new Promise((resolve) => {
      const release = (): void => {
        signal.removeEventListener("abort", release);
        drainSignal.removeEventListener("abort", release);
        held.delete(release);
        if (held.size === 0) this.#byShard.delete(shard);
        this.#backlog.calls--;
        this.#backlog.bytes -= payload.length;
        resolve(resume());
      };
      held.add(release);
      signal.addEventListener("abort", release);
      drainSignal.addEventListener("abort", release);
    });
  }

  release(shard: number): void {
    for (const release of [...(this.#byShard.get(shard) ?? [])]) release();
  }
}
