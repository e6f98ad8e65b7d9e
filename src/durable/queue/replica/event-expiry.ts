/**
 * Frees a replica's events when no process has listened for a while. They are only in memory, so each replica does that
 * by itself, and sends nothing.
 */
import type { Group } from "../group/group.ts";
import { isBullmqName } from "../group/storage-requests.ts";
import type { EventLog } from "../model/event-log.ts";

/**
 * Events expire after this time without a listener. It is well above the ten minutes for which a leader keeps logging
 * them for a listener that was declared dead.
 */
const unheardMs = 1_800_000;
/**
 * The bytes of events that survive expiry. On a quiet queue, a listener then misses nothing even after a longer
 * absence. On a busier one, it gets a gap.
 */
const nativeKeptBytes = 65_536;
/** `QueueEvents` may begin at any `lastEventId`. On Redis, it finds this many events by default. */
const bullmqKeptEvents = 10_000;

/** Expires one replica's events. It has a timer only while there are events to free. */
export class EventExpiry {
  readonly #group: Group;
  readonly #events: EventLog;
  readonly #onExpiry: () => void;
  readonly #isBullmq: boolean;
  #isHeard = false;
  #isEnded = false;
  #cancel: (() => void) | undefined;

  constructor(group: Group, events: EventLog, onExpiry: () => void) {
    this.#group = group;
    this.#events = events;
    this.#onExpiry = onExpiry;
    this.#isBullmq = isBullmqName(group.queue);
  }

  membersChanged(): void {
    this.#isHeard = this.#group.members.some(({ listens }) => listens);
    if (this.#isHeard) this.#stop();
    else this.eventsChanged();
  }

  eventsChanged(): void {
    const events = this.#events;
    const hasExcess = this.#isBullmq
      ? events.size > bullmqKeptEvents
      : events.bytes > nativeKeptBytes && events.size > 1;
    if (!hasExcess || this.#isHeard || this.#isEnded) return;
    this.#cancel ??= this.#group.schedule.after(unheardMs, () => this.#expire());
  }

  end(): void {
    this.#isEnded = true;
    this.#stop();
  }

  #expire(): void {
    this.#cancel = undefined;
    if (this.#isBullmq) this.#events.trim(bullmqKeptEvents);
    else this.#events.shrink(nativeKeptBytes);
    this.#onExpiry();
  }

  #stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }
}
