/** The callers that wait for each lock, so that processes take turns. A new leader learns of them from their polls. */
import type { ServerContext } from "../../deployment/service.ts";
import { type ListedLock, lockPollMs } from "../../queue/protocol/commands.ts";
import { encodeMessage, type Request } from "../../queue/protocol/messages.ts";

/** A waiter that has missed three polls loses its place. */
const silenceMaxMs = 3 * lockPollMs;
/** The interval at which lines without a waiter are forgotten if nobody asks for them. */
const sweepMs = 10_000;

interface Waiter {
  readonly claim: string;
  readonly member: string;
  /** The calls of its process that wait behind it, and itself. */
  readonly callers: number;
  readonly enteredAt: number;
  readonly heardAt: number;
}

type Context = Pick<ServerContext, "monotonicMs" | "statusOf" | "call" | "after">;

/** The lines of one store's locks, during one term. */
export class Lines {
  readonly #context: Context;
  /** By the lock's name and then by claim, in the order of their arrival. */
  readonly #byName = new Map<string, Map<string, Waiter>>();
  #isSweeping = false;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Gives a caller the last place, or keeps the one that it has. */
  enter(name: string, claim: string, member: string, callers = 1): void {
    const heardAt = this.#context.monotonicMs;
    const line = this.#byName.getOrInsertComputed(name, () => new Map());
    line.set(claim, { claim, member, callers, enteredAt: line.get(claim)?.enteredAt ?? heardAt, heardAt });
    this.#sweepLater();
  }

  leave(name: string, claim: string): void {
    this.#byName.get(name)?.delete(claim);
  }

  /** Whether another caller has waited longer. */
  isBehind(name: string, claim: string): boolean {
    return (this.#first(name)?.claim ?? claim) !== claim;
  }

  /** Tells the first waiter that the lock is free. If that message is lost, its next poll finds out. */
  wakeFirst(name: string): void {
    const waiter = this.#first(name);
    const request: Request<"wake"> = { op: "wake", lock: name };
    if (waiter !== undefined) this.#context.call(waiter.member, encodeMessage(request), () => {});
  }

  /** A lock's line, for operators. */
  waitersOf(name: string): ListedLock["waiters"] {
    const now = this.#context.monotonicMs;
    return [...(this.#byName.get(name)?.values() ?? [])]
      .filter((waiter) => this.#isWaiting(waiter))
      .map(({ member, callers, enteredAt }) => ({ member, callers, waitedMs: Math.round(now - enteredAt) }));
  }

  #isWaiting({ member, heardAt }: Waiter): boolean {
    const status = this.#context.statusOf(member);
    return status !== "exited" && status !== "left" && this.#context.monotonicMs - heardAt < silenceMaxMs;
  }

  #first(name: string): Waiter | undefined {
    const line = this.#byName.get(name);
    if (line === undefined) return undefined;
    for (const waiter of line.values()) {
      if (this.#isWaiting(waiter)) return waiter;
      line.delete(waiter.claim);
    }
    this.#byName.delete(name);
    return undefined;
  }

  #sweepLater(): void {
    if (this.#isSweeping) return;
    this.#isSweeping = true;
    this.#context.after(sweepMs, () => {
      this.#isSweeping = false;
      for (const name of this.#byName.keys()) this.#first(name);
      if (this.#byName.size > 0) this.#sweepLater();
    });
  }
}
