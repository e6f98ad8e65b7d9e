/**
 * Tells a process of a data directory that one of its calls is late. An idle directory sends no heartbeats, and the failure
 * detector needs seconds, so that is the first sign that the holder has stalled.
 */
import type { ExtensionHooks } from "../../peer/api/extension.ts";

/** A timer for each call would cost more than the call. So a call is late at every second tick of one timer. */
const tickMs = 250;
/** The symbol is global, because a process may load several copies of this module. */
const lateCallsKey = Symbol.for("hearsay.queues.late-calls");

/** The unanswered calls of one peer's lanes. It has a timer only while there are any. */
export class LateCalls {
  /** Set while another process is the holder. It is called every half second while a call waits. */
  onLate: (() => void) | undefined;
  readonly #hooks: ExtensionHooks;
  /** How many ticks each lane has waited for. */
  readonly #ticks = new Map<object, number>();
  #isTicking = false;

  static of(hooks: ExtensionHooks): LateCalls {
    if (!(lateCallsKey in hooks)) Object.defineProperty(hooks, lateCallsKey, { value: new LateCalls(hooks) });
    return Reflect.get(hooks, lateCallsKey);
  }

  private constructor(hooks: ExtensionHooks) {
    this.#hooks = hooks;
  }

  /** A lane sends a call. The wait of a resent one continues. */
  begin(lane: object): void {
    if (this.onLate === undefined || this.#hooks.schedule.isEnded) return;
    this.#ticks.getOrInsert(lane, 0);
    if (!this.#isTicking) this.#tickLater();
  }

  end(lane: object): void {
    this.#ticks.delete(lane);
  }

  #tickLater(): void {
    this.#isTicking = true;
    this.#hooks.schedule.after(tickMs, () => {
      this.#isTicking = false;
      for (const [lane, ticks] of this.#ticks) this.#ticks.set(lane, ticks + 1);
      if (this.#ticks.size > 0) this.#tickLater();
      if (this.#ticks.values().some((ticks) => ticks % 2 === 0)) this.onLate?.();
    });
  }
}
