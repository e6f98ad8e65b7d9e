/** The listeners of one process, which share one stream from the leader. */

import type { Group } from "../group/group.ts";
import type { EventRecord } from "../model/records.ts";
import type { Reply, Request } from "../protocol/messages.ts";

/**
 * Takes the next events, and never rejects. The stream waits for it, so a slow listener needs no buffer.
 *
 * @param hasGap - whether events before these are missing
 */
export type Deliver = (events: readonly EventRecord[], hasGap: boolean) => void | Promise<void>;

interface Listener {
  /** The ID of the last event that the listener has received. */
  after: number;
  readonly deliver: Deliver;
}

/** Passes each page of events to the listeners of one queue, and tracks how far each has got. */
export class Listeners {
  readonly #group: Group;
  readonly #all = new Set<Listener>();

  constructor(group: Group) {
    this.#group = group;
  }

  /** Delivers the events that follow an ID. @returns a function that stops the delivery */
  add(after: number, deliver: Deliver): () => void {
    const listener = { after, deliver };
    this.#all.add(listener);
    if (this.#all.size === 1) this.#group.announce({ listens: true });
    void this.#group.greet();
    return () => {
      if (this.#all.delete(listener) && this.#all.size === 0) this.#group.announce({ listens: undefined });
    };
  }

  /** Takes a page from the leader, and says where the next one must begin. */
  async respond({ after = 0, records = [] }: Request<"events">): Promise<Reply<"events">> {
    for (const listener of this.#all) {
      // The listener was added while this page was on its way, and needs earlier events first.
      if (listener.after < after) continue;
      const events = (records as EventRecord[]).filter(({ id }) => id > listener.after);
      if (events.length === 0) continue;
      const hasGap = events[0]!.previousId > listener.after;
      listener.after = events.at(-1)!.id;
      await listener.deliver(events, hasGap);
    }
    const positions = Array.from(this.#all, (listener) => listener.after);
    return { ok: true, after: positions.length === 0 ? undefined : Math.min(...positions) };
  }
}
