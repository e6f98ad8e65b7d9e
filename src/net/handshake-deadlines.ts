/**
 * Deadlines for a step of a handshake, which grow while this process is overloaded.
 *
 * A process that runs late can't tell a silent remote from one whose bytes are still unread, or that waits for the same
 * cores. If it closed the connection, the remote would dial again, and add to the load.
 */
import { Deadlines } from "./deadlines.js";

/** A timer that is this late shows overload. Garbage collection and ordinary handlers stay below it. */
const overloadedMs = 100;
/** Extensions end at about this age. It outlasts a burst of load, and still frees the socket of a dead remote. */
const ageMaxMs = 30_000;

/** When this process was last overloaded. */
export class Overload {
  #seenAt = Number.NEGATIVE_INFINITY;

  /** Records that a timer has fired `lateByMs` after its time. */
  timerFired(now: number, lateByMs: number): void {
    if (lateByMs > overloadedMs) this.#seenAt = now;
  }

  wasSeenSince(time: number): boolean {
    return this.#seenAt > time;
  }
}

/** {@link Deadlines} that give another time span to a thing whose last span saw overload. */
export class HandshakeDeadlines<Thing> extends Deadlines<Thing> {
  readonly #spanMs: number;
  readonly #overload: Overload;
  readonly #isAwaited: (thing: Thing) => boolean;
  /** Oldest first. An extension changes `spanAt`, and keeps the order. */
  readonly #starts = new Map<Thing, { readonly at: number; spanAt: number }>();

  /** @param isAwaited - whether a thing gets more time without overload too, because it has another deadline */
  constructor(spanMs: number, overload: Overload, isAwaited: (thing: Thing) => boolean = () => false) {
    super(spanMs);
    this.#isAwaited = isAwaited;
    this.#spanMs = spanMs;
    this.#overload = overload;
  }

  /** The thing that has waited longest. */
  override get first(): Thing | undefined {
    return this.#starts.keys().next().value;
  }

  override start(thing: Thing, now: number): void {
    super.start(thing, now);
    this.#starts.delete(thing);
    this.#starts.set(thing, { at: now, spanAt: now });
  }

  override stop(thing: Thing): void {
    super.stop(thing);
    this.#starts.delete(thing);
  }

  override takeDue(now: number): Thing[] {
    const due: Thing[] = [];
    for (const thing of super.takeDue(now)) {
      const start = this.#starts.get(thing)!;
      // Rounded, because each span has ended a little late.
      const hasRoom = now + this.#spanMs / 2 < start.at + ageMaxMs;
      if (hasRoom && (this.#overload.wasSeenSince(start.spanAt) || this.#isAwaited(thing))) {
        start.spanAt = now;
        super.start(thing, now);
      } else {
        this.#starts.delete(thing);
        due.push(thing);
      }
    }
    return due;
  }

  override clear(): void {
    super.clear();
    this.#starts.clear();
  }
}
