/** The lifetime of one peer: the first call of a backend starts it, and releasing the last lease drains it. */
import { HearsayError } from "../../../peer/api/errors.ts";
import { createPeer } from "../../../runtime/create-peer.ts";
import type { PeerOptions } from "../../../runtime/peer-options.ts";
import type { PeerLease } from "../lease.ts";
import { Queues } from "../queues.ts";

/** After a forced close, the drain only has to hand back the abandoned jobs. Any that it misses count as stalled. */
const forcedDrainMs = 1_000;

/**
 * Counts the leases on one peer. A run is idle, starting, running, and then over. A failed start makes it idle again.
 */
export class PeerRun {
  readonly #options: PeerOptions;
  /** Resolves when the previous run's peer has closed. Until then, that peer may hold a fixed port. */
  readonly #previousEnd: Promise<void> | undefined;
  readonly #abortStart = new AbortController();
  #leases = 0;
  #starting: Promise<Queues> | undefined;
  #queues: Queues | undefined;
  #ending: Promise<void> | undefined;

  constructor(options: PeerOptions, previousEnd: Promise<void> | undefined) {
    this.#options = options;
    this.#previousEnd = previousEnd;
  }

  /**
   * Whether new leases must come from the next run. That is not yet so during a drain that the application has begun:
   * the drain waits for running jobs, so a `Queue` that such a job creates would wait forever for the next run.
   */
  get isOver(): boolean {
    return this.#ending !== undefined || this.#queues?.hooks.schedule.isEnded === true;
  }

  acquire(): PeerLease {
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

  /** For a run that is over: resolves when its peer has released its port and files. Never rejects. */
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
    this.#queues = new Queues(await createPeer({ ...this.#options, signal: this.#abortStart.signal }), {});
    return this.#queues;
  }

  async #end(isForced: boolean): Promise<void> {
    // No call needs the peer any more, and a start takes seconds if the other peers are unreachable.
    if (this.#queues === undefined) this.#abortStart.abort();
    await Promise.allSettled([this.#starting]);
    try {
      await this.#queues?.peer.drain(isForced ? { timeoutMs: forcedDrainMs } : {});
    } catch (error) {
      if (!(isForced && error instanceof HearsayError && error.code === "timeout")) throw error;
    }
  }
}
