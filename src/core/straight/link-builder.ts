/**
 * Builds a publisher's links to its readers, while trees carry what these would. No message waits for such a dial, so
 * the dials pause while queues are long. They go on under a light overload, because that ends with them: a tree costs
 * each peer a signature check for each batch.
 */
import type { Keepalive } from "../links/keepalive.js";
import { jittered } from "../random.js";
import type { Sessions } from "../session/sessions.js";
import { never, type Timer } from "../timing/timers.js";

/**
 * The pause between two dials grows by this for each reader. A handshake takes some 3 ms of processor time, so a whole
 * network that builds its links at once needs about half of a core for that, whatever its size.
 */
const pausePerReaderMs = 6;
/**
 * All publishers hear of a newcomer at once. They spread their dials, so that it gets about one in this time. A busy
 * process accepts one connection in each turn of its event loop, and a dial that somebody waits for queues behind them.
 */
const acceptPauseMs = 150;
/** A peer that joins later gets this time to catch up. One that publishes builds its links meanwhile, at its own pace. */
const newcomerMs = 15_000;
/** A publisher builds links for this long after a batch that some reader did not get straight. */
const buildMs = 20_000;

/** The dials of one publisher that nothing waits for. */
export class LinkBuilder {
  readonly #sessions: Sessions;
  readonly #timer: Timer;
  readonly #keepalive: Pick<Keepalive, "hasLongQueues">;
  #until = -never;
  #firstLookAt = never;

  constructor(sessions: Sessions, keepalive: Pick<Keepalive, "hasLongQueues">) {
    this.#keepalive = keepalive;
    this.#sessions = sessions;
    this.#timer = sessions.context.io.timers.add("build-links", (now) => this.#dialNext(now));
  }

  /** A batch has taken a tree to some readers, for lack of links. */
  published(now: number): void {
    this.#until = now + buildMs;
    if (!this.#timer.isOn) this.#timer.set(this.#nextAt(now));
  }

  #dialNext(now: number): void {
    if (now > this.#until) return;
    const { table, dialer, context } = this.#sessions;
    const { timers } = context.io;
    // A slow handshake is waited for. More of them would only make it slower.
    if (dialer.isDialing || this.#keepalive.hasLongQueues(now)) {
      this.#timer.set(timers.coalesced(this.#nextAt(now)));
      return;
    }
    const all = table.present(now);
    const unlinked = all.filter((one) => !dialer.isLinked(now, one));
    if (unlinked.length === 0) return;
    this.#firstLookAt = Math.min(this.#firstLookAt, now);
    const firstAt = now + (now < this.#firstLookAt + newcomerMs ? 0 : newcomerMs);
    for (const one of unlinked) one.buildAt ??= firstAt + context.io.random.below(acceptPauseMs * all.length);
    const next = unlinked.find((one) => now >= one.buildAt! && dialer.mayBuild(now, one));
    if (next !== undefined) dialer.build(now, next);
    this.#timer.set(this.#nextAt(now));
  }

  #nextAt(now: number): number {
    const { table, context } = this.#sessions;
    return now + jittered(context.io.random, pausePerReaderMs * table.present(now).length);
  }
}
