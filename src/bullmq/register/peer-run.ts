/** One peer from its start to its end, which comes with the release of its last lease. */
import { HearsayError } from "../../api/errors.js";
import { createPeer } from "../../runtime/create-peer.js";
import type { Lease } from "../lease.js";
import { Queues } from "../queues.js";

/** After a forced close, the drain only has to hand the abandoned jobs back. What it misses is treated like a crash. */
const forcedDrainMs = 1_000;

/** It is idle, starting, running, and then over. A start that fails makes it idle again. */
export class PeerRun {
  /** The end of the run before it, which may still hold a fixed port. */
  readonly #previousEnd: Promise<void> | undefined;
  readonly #abortStart = new AbortController();
  #leases = 0;
  #starting: Promise<Queues> | undefined;
  #queues: Queues | undefined;
  #ending: Promise<void> | undefined;

  constructor(previousEnd: Promise<void> | undefined) {
    this.#previousEnd = previousEnd;
  }

  /**
   * Whether it gives no more leases. A drain that the application has begun does not count until it ends: it waits for
   * running jobs, and a `Queue` that one of those makes must not wait for the next run.
   */
  get isOver(): boolean {
    return this.#ending !== undefined || this.#queues?.hooks.schedule.isEnded === true;
  }

  acquire(): Lease {
    this.#leases++;
    return {
      queues: this.#queues,
      start: () => this.#start(),
      release: async (isForced) => {
        if (--this.#leases > 0) return;
        this.#ending = this.#end(isForced);
        await this.#ending;
      },
    };
  }

  /** Once it is over: resolves when it has released its port and files. Never rejects. */
  async ended(): Promise<void> {
    await Promise.allSettled([this.#previousEnd, this.#ending ?? this.#queues?.peer.close()]);
  }

  #start(): Promise<Queues> {
    this.#starting ??= this.#createPeer().catch((error) => {
      this.#starting = undefined;
      throw error;
    });
    return this.#starting;
  }

  async #createPeer(): Promise<Queues> {
    await this.#previousEnd;
    this.#queues = new Queues(await createPeer({ signal: this.#abortStart.signal }), {});
    return this.#queues;
  }

  async #end(isForced: boolean): Promise<void> {
    // No call is left that needs the peer, and one that can't reach the others takes seconds to start.
    if (this.#queues === undefined) this.#abortStart.abort();
    await Promise.allSettled([this.#starting]);
    try {
      await this.#queues?.peer.drain(isForced ? { timeoutMs: forcedDrainMs } : {});
    } catch (error) {
      if (!(isForced && error instanceof HearsayError && error.code === "timeout")) throw error;
    }
  }
}
