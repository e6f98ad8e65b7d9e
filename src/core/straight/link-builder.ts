/**
 * Builds a publisher's links to its readers, while trees carry what these would. No message waits for such a dial, so
 * the dials take only the processor time that is left over.
 */
import type { PartIo } from "../part.js";
import { jittered } from "../random.js";
import { never, type Timer } from "../timers.js";
import type { Partners } from "./partners.js";

/**
 * The pause between two dials grows by this for each reader. A handshake takes some 3 ms of processor time, so a whole
 * network that builds its links at once needs about half of a core for that, whatever its size.
 */
const pausePerReaderMs = 6;
/** The pause is this many times as long while this process is busy. */
const busyFactor = 4;
/** A publisher builds links for this long after a batch that some reader did not get straight. */
const buildMs = 20_000;

/** The dials of one publisher that nothing waits for. */
export class LinkBuilder {
  readonly #partners: Partners;
  readonly #io: Pick<PartIo<never>, "timers" | "random">;
  readonly #timer: Timer;
  #until = -never;

  constructor(partners: Partners, io: Pick<PartIo<never>, "timers" | "random">) {
    this.#partners = partners;
    this.#io = io;
    this.#timer = io.timers.add("build-links", (now) => this.#dialNext(now));
  }

  /** A batch has taken a tree to some readers, for lack of links. */
  published(now: number): void {
    this.#until = now + buildMs;
    if (!this.#timer.isOn) this.#pause(now);
  }

  stop(): void {
    this.#timer.clear();
  }

  #dialNext(now: number): void {
    this.#timer.clear();
    if (now > this.#until) return;
    const unlinked = this.#partners.present(now).filter((one) => !this.#partners.isLinked(now, one));
    if (unlinked.length === 0) return;
    const next = unlinked.find(({ dialAt, reach }) => now >= dialAt && reach !== "legacy");
    // A slow handshake is waited for. More of them would only make it slower.
    const hasRoom = !this.#partners.isDialing && !this.#io.timers.isOverloaded;
    if (next !== undefined && hasRoom) this.#partners.build(now, next);
    this.#pause(now);
  }

  #pause(now: number): void {
    const { random, timers } = this.#io;
    const pauseMs = pausePerReaderMs * this.#partners.present(now).length * (timers.isBusy ? busyFactor : 1);
    this.#timer.set(now + jittered(random, pauseMs));
  }
}
