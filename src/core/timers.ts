/** The timers of one peer. A part sets a timer by name, and the peer calls that part when it is due. */

/**
 * All timers, in the order in which they run if several are due. Keepalive comes first: it notices if this process was
 * stopped, and then others must not be judged.
 */
export const timerNames = [
  ...["keepalive", "handshake", "shuffle", "recall", "search", "acks", "publish", "registration"],
  ...["refute", "pulse", "check", "sweep", "suspicion", "compare", "doubt", "forget", "stranger", "news"],
  ...["direct", "entries", "tidy", "work-on-entries", "end-copy-search", "expire-flushes"],
  ...["announce", "prune", "fetch", "inquire", "grow", "serve", "gaps", "retention", "past"],
  ...["release-slice", "look-at-watermarks"],
  ...["tend-links", "close-idle-links"],
  ...["tell-interest", "write-held", "ask-all-readers", "dial-partners", "check-partners"],
] as const;

/** The name of a timer. */
export type TimerName = (typeof timerNames)[number];

/**
 * A timer later than this shows that this process was stopped. Answers may then wait unread, so everything overdue gets
 * this much more time.
 */
export const lateMs = 500;

const never = Number.POSITIVE_INFINITY;

/** Times are milliseconds of the core's own clock. A timer at `Infinity` is off. */
export class Timers {
  readonly #times = new Map<TimerName, number>();
  /** Undefined if it must be computed again, because the earliest timer was moved to a later time. */
  #next: number | undefined = never;

  /** When the earliest timer is due. Cached, because it is read after every input. */
  get next(): number {
    if (this.#next === undefined) {
      this.#next = never;
      for (const at of this.#times.values()) if (at < this.#next) this.#next = at;
    }
    return this.#next;
  }

  /** When a timer is due; `Infinity` if it is off. */
  at(name: TimerName): number {
    return this.#times.get(name) ?? never;
  }

  isOn(name: TimerName): boolean {
    return this.at(name) !== never;
  }

  set(name: TimerName, at: number): void {
    const before = this.at(name);
    if (before === at) return;
    this.#times.set(name, at);
    if (this.#next === undefined) return;
    if (at <= this.#next) this.#next = at;
    else if (before === this.#next) this.#next = undefined;
  }

  /** Sets a timer, unless it is due earlier. */
  setBy(name: TimerName, at: number): void {
    if (at < this.at(name)) this.set(name, at);
  }

  clear(name: TimerName): void {
    this.set(name, never);
  }
}
