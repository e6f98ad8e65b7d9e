/**
 * The events that parts have emitted, until their owner handles them. So no handler runs in the middle of a part's
 * work. The model is the outbox in iroh-gossip's `proto/topic.rs`.
 *
 * Events come out in their order, but each one's consequences come before the next event. For example, a batch reaches
 * the sequencer before the history takes the next one.
 */
export class EventOutbox<Event> {
  /** Only this class changes it. */
  size = 0;
  /** Up to `#stacked` a stack, with the next event on top. After that the new events, oldest first. It never shrinks. */
  readonly #events: (Event | undefined)[] = [];
  #stacked = 0;

  put(event: Event): void {
    this.#events[this.size++] = event;
  }

  /** Removes the next event; undefined if there is none. Whatever was put since the last call goes first. */
  take(): Event | undefined {
    if (this.size === 0) return undefined;
    const events = this.#events;
    for (let low = this.#stacked, high = this.size - 1; low < high; low++, high--) {
      const event = events[low];
      events[low] = events[high];
      events[high] = event;
    }
    this.#stacked = --this.size;
    const next = events[this.size];
    events[this.size] = undefined;
    return next;
  }
}
