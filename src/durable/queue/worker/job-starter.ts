/**
 * Starts the handlers of all queues of a peer, one after the other.
 *
 * A replicated write takes several turns of the event loop on each replica. If a whole batch of CPU-bound handlers ran
 * before each of these turns, an `add` would take seconds. So handlers are queued for a time slice one at a time, which
 * lets requests overtake the rest of the batch. A long handler is also followed by a break in which the replicas can
 * write.
 */
import type { DataDirectory } from "../../../peer/api/data-directory.ts";
import type { Schedule } from "../../../peer/api/scheduling/schedule.ts";
import { Queue } from "../../../protocol/core/collections/queue.ts";

/** A shorter handler needs no break: even if one runs before each of ten turns, a write finishes soon enough. */
const longHandlerMs = 50;
/** A break lasts for this share of the handler's time, within which an idle member can send its next request. */
const breakShare = 0.05;
const breakMaxMs = 10;

/** Starts handlers one at a time, with a break after each long one if the peer has a replica. */
export class JobStarter {
  readonly #schedule: Schedule;
  readonly #hasReplica: () => boolean;
  readonly #directory: DataDirectory | undefined;
  readonly #starts = new Queue<() => void>();
  readonly #waits: (() => void)[] = [];
  #state: "idle" | "starting" | "resting" = "idle";

  constructor(schedule: Schedule, hasReplica: () => boolean, directory?: DataDirectory) {
    this.#directory = directory;
    this.#schedule = schedule;
    this.#hasReplica = hasReplica;
  }

  /** @param start - calls a handler, and never throws */
  push(start: () => void): void {
    this.#starts.push(start);
    if (this.#state === "idle") this.#resume();
  }

  /** Resolves when all handlers have started, or the rest must wait for a break. */
  started(): Promise<void> | undefined {
    return this.#state === "starting" ? new Promise((resolve) => this.#waits.push(resolve)) : undefined;
  }

  #resume(): void {
    this.#state = "starting";
    this.#schedule.slices.run(this.#step);
  }

  readonly #step = (): void => {
    const { slices, runner } = this.#schedule;
    const pause = this.#starts.size > 0 ? this.#directory?.pauseBeforeJob?.() : undefined;
    if (pause !== undefined) {
      this.#stop("resting");
      void pause.then(() => this.#schedule.isEnded || this.#resume());
      return;
    }
    const start = this.#starts.shift();
    if (start === undefined) {
      this.#stop("idle");
      return;
    }
    const begunAt = slices.checkedAt;
    runner.isolated(start);
    const tookMs = slices.now - begunAt;
    if (tookMs >= longHandlerMs && this.#hasReplica()) this.#rest(tookMs);
    else slices.run(this.#step);
  };

  #rest(handlerMs: number): void {
    this.#stop("resting");
    this.#schedule.after(Math.min(breakMaxMs, breakShare * handlerMs), () => this.#resume());
  }

  #stop(state: "idle" | "resting"): void {
    this.#state = state;
    for (const resolve of this.#waits.splice(0)) resolve();
  }
}
