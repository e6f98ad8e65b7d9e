/**
 * Freezes the processes of a test network between two turns of their event loop.
 *
 * A test may freeze a peer right after a call, whose promises have yet to run. Those can't be held back, and would find
 * the process frozen and throw. So the process finishes them, at the same virtual time and without taking any input. The
 * test's own next statement comes before them, and does find it frozen.
 */
import type { VirtualProcess } from "./process.ts";

type Process = Pick<VirtualProcess<unknown>, "freeze" | "thaw" | "frozen">;

/** The freezes of one network. */
export class Freezes {
  /** The processes that were frozen in this turn. */
  readonly #finishing = new Set<Process>();
  #hasPendingWork = false;

  /** Call it before a process queues a microtask. The one that is queued here then runs first. */
  noteActivity(process: Process | undefined): void {
    // This is a call that the test has made after the freeze. It may reach the core only in a microtask, and must throw.
    if (process?.frozen) this.#finishing.delete(process);
    if (this.#hasPendingWork) return;
    this.#hasPendingWork = true;
    void Promise.resolve().then(() => {
      this.#hasPendingWork = false;
      for (const process of this.#finishing) process.thaw();
    });
  }

  freeze(process: Process): void {
    if (this.#hasPendingWork && !process.frozen) this.#finishing.add(process);
    process.freeze();
  }

  thaw(process: Process): void {
    this.#finishing.delete(process);
    process.thaw();
  }

  /** Call it when no microtask is left, before time passes. */
  endTurn(): void {
    for (const process of this.#finishing) process.freeze();
    this.#finishing.clear();
  }
}
