/** Runs, holds or refuses the calls that reach a host. */
import type { Question } from "../../peer/api/calls/inbound-call.ts";
import { shardOfKey } from "./assignment.ts";
import type { Copy, Result } from "./copy.ts";
import { givenUpRefusal, HeldCalls, isGivenUp, refusal } from "./held-calls.ts";
import type { HostPermit, LeaseState } from "./permit.ts";
import { inbound, readCall } from "./protocol.ts";
import type { Runtime } from "./runtime.ts";
import type { ShardQuestion } from "./types.ts";

/** How many new calls may join one line. Under overload, a line would never end, and no call in it can be shed. */
const followersMax = 1_000;

/** The calls of one shard that have been released, and wait for their turn. */
interface Line {
  length: number;
  followers: number;
}

/** What the router needs from its host. */
export interface RouterSources {
  readonly runtime: Runtime;
  readonly count: number;
  readonly permit: Pick<HostPermit, "shortage">;
  readonly copies: ReadonlyMap<number, Copy>;
  /**
   * Says whether this host may still run shards, and aborts them if not. A process that resumes reads its sockets before
   * its timers fire, so a call could otherwise reach a shard that another host has opened meanwhile.
   */
  catchUp(): LeaseState;
  /** Whether this host should run the shard now. */
  isWanted(shard: number): boolean;
}

/** The calls of one host. Specification: docs/internals/protocol/shards.md, "Calls". */
export class Router {
  readonly #sources: RouterSources;
  readonly #held = new HeldCalls();
  readonly #lines = new Map<number, Line>();

  constructor(sources: RouterSources) {
    this.#sources = sources;
  }

  /** A new call goes behind the held calls of its shard, so that the wait does not change their order. */
  answer(question: Question): Result {
    const { runtime, count, copies, catchUp } = this.#sources;
    const call = readCall(question);
    inbound(call).startClock(runtime.peer.now());
    const shard = shardOfKey(call.key, count);
    if (this.#held.has(shard) && this.#isReady(copies.get(shard), catchUp())) this.#held.release(shard);
    const line = this.#lines.get(shard);
    return line === undefined || ++line.followers > followersMax ? this.#route(shard, call) : this.#lineUp(shard, call);
  }

  /** Routes the held calls again that need not wait any longer. */
  review(): void {
    const { copies, catchUp, isWanted } = this.#sources;
    const lease = catchUp();
    for (const shard of this.#held.shards) {
      const copy = copies.get(shard);
      const hasFailed = copy?.phase === "closed" && copy.failure !== undefined;
      if (this.#isReady(copy, lease) || hasFailed || !isWanted(shard)) this.#held.release(shard);
      else copy?.watchOpening();
    }
  }

  /** The host has ended, so all held calls are refused. */
  end(): void {
    for (const shard of this.#held.shards) this.#held.release(shard);
  }

  /** Whether a call may run on this copy now. */
  #isReady(copy: Copy | undefined, lease: LeaseState): boolean {
    return copy?.phase === "open" && lease === "held";
  }

  #route(shard: number, call: ShardQuestion): Result {
    const { runtime, permit, copies, catchUp, isWanted } = this.#sources;
    const lease = catchUp();
    const copy = copies.get(shard);
    if (this.#isReady(copy, lease)) return copy!.answer(call);
    if (lease === "none" && permit.shortage !== undefined) return refusal(permit.shortage);
    if (!isWanted(shard) || runtime.isClosing) return refusal("the shard is moving");
    if (copy?.phase === "closed" && copy.failure !== undefined) return refusal(copy.failure.error.message);
    copy?.watchOpening();
    return this.#held.hold(shard, call, () => this.#lineUp(shard, call));
  }

  #lineUp(shard: number, call: ShardQuestion): Result {
    const { runtime } = this.#sources;
    const line = this.#lines.getOrInsert(shard, { length: 0, followers: 0 });
    line.length++;
    return runtime.inTurn(() => {
      if (--line.length === 0) this.#lines.delete(shard);
      return isGivenUp(call, runtime.peer.now()) ? givenUpRefusal : this.#route(shard, call);
    });
  }
}
