/** Runs, holds or refuses the calls that reach a host. */
import type { Question } from "../index.js";
import { shardOfKey } from "./assignment.js";
import type { Audits } from "./audits.js";
import type { Copy, Result } from "./copy.js";
import { HeldCalls, refusal } from "./held-calls.js";
import type { Lease } from "./lease.js";
import { readCall } from "./protocol.js";
import type { Runtime } from "./runtime.js";
import type { ShardQuestion } from "./types.js";

/** What the router needs from its host. */
export interface RouterSources {
  readonly runtime: Runtime;
  readonly count: number;
  readonly atLeast: number;
  readonly copies: ReadonlyMap<number, Copy>;
  readonly audits: Audits;
  readonly lease: Lease;
  /** Whether this host should run the shard now. */
  isWanted(shard: number): boolean;
}

/** The calls of one host. Specification: docs/internals/protocol/shards.md, "Calls". */
export class Router {
  readonly #sources: RouterSources;
  readonly #held = new HeldCalls();

  constructor(sources: RouterSources) {
    this.#sources = sources;
  }

  answer(question: Question): Result {
    const call = readCall(question);
    return this.#route(shardOfKey(call.key, this.#sources.count), call);
  }

  /** Routes the held calls again that need not wait any longer. */
  review(): void {
    const { copies, isWanted } = this.#sources;
    for (const shard of this.#held.shards) {
      const copy = copies.get(shard);
      const hasFailed = copy?.phase === "parked" && copy.failure !== undefined;
      if (this.#isReady(copy, true) || hasFailed || !isWanted(shard)) this.#held.release(shard);
      else copy?.watchOpening();
    }
  }

  /** The host has ended, so all held calls are refused. */
  end(): void {
    for (const shard of this.#held.shards) this.#held.release(shard);
  }

  /** Whether a call may run on this copy now. */
  #isReady(copy: Copy | undefined, isOwnCall: boolean): boolean {
    return copy?.phase === "open" && !this.#sources.audits.delaysCall(copy, isOwnCall);
  }

  #route(shard: number, call: ShardQuestion): Result {
    const { runtime, atLeast, copies, lease, isWanted } = this.#sources;
    const isLeased = lease.check();
    const copy = copies.get(shard);
    if (this.#isReady(copy, call.origin === runtime.peer.id)) return copy!.answer(call);
    if (!isLeased) return refusal(`fewer than ${atLeast} hosts are in contact`);
    if (!isWanted(shard)) return refusal("the shard is moving");
    if (copy?.phase === "parked" && copy.failure !== undefined) return refusal(copy.failure.message);
    copy?.watchOpening();
    // A call whose caller has given up must not start.
    const resume = (): Result => (call.signal.aborted ? refusal("it was canceled") : this.#route(shard, call));
    return this.#held.hold(shard, call, () => runtime.inTurn(resume));
  }
}
