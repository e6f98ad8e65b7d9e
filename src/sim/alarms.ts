/**
 * The wake-up times of all processes.
 *
 * Nearly every input of a process delays its next wake-up. Taking the event out of the queue each time costs more than
 * letting it come too early, and checking then whether it is due. The times of all processes lie side by side in
 * arrays, because reading the process object would often miss the CPU cache.
 */
import { never } from "../protocol/core/timing/timers.ts";
import { type Endpoint, SimEvent } from "./link-ends.ts";
import type { EventQueue } from "./queue.ts";

/** The wake-ups of all processes in a network, by process number. Times use the event queue's clock. */
export class Alarms<Message> {
  readonly #queue: EventQueue<SimEvent<Message>>;
  /** The valid event of each process. Other events in the queue are stale. */
  readonly #events: (SimEvent<Message> | undefined)[] = [];
  /** When each process's valid event is due. That may be before the time in `#wantedAt`. */
  readonly #dueAt: number[] = [];
  readonly #wantedAt: number[] = [];

  constructor(queue: EventQueue<SimEvent<Message>>) {
    this.#queue = queue;
  }

  /** Adds a process without a wake-up. Processes are added in the order of their numbers, from 1. */
  add(process: number): void {
    while (this.#events.length <= process) {
      this.#events.push(undefined);
      this.#dueAt.push(never);
      this.#wantedAt.push(never);
    }
  }

  /** Sets the next wake-up of a process. Infinity means none. */
  want(process: number, owner: Endpoint<Message>, at: number): void {
    this.#wantedAt[process] = at;
    if (at >= this.#dueAt[process]!) return;
    const event = new SimEvent<Message>("wake", owner);
    event.process = process;
    this.#schedule(event, at);
  }

  /** Handles a due event. Most come too early, because their process has had inputs since, and are scheduled again. */
  dispatch(event: SimEvent<Message>): void {
    const { process } = event;
    if (this.#events[process] !== event) return;
    const wantedAt = this.#wantedAt[process]!;
    if (wantedAt <= this.#queue.now) event.owner.input(event);
    else if (wantedAt === never) this.clear(process);
    else this.#schedule(event, wantedAt);
  }

  /** Confirms that the process gets this wake-up. Returns false if another event has replaced it. */
  take(event: SimEvent<Message>): boolean {
    const { process } = event;
    if (this.#events[process] !== event) return false;
    this.clear(process);
    return true;
  }

  /** Removes the wake-up of a process, so that a crashed process can be freed from memory. */
  clear(process: number): void {
    this.#events[process] = undefined;
    this.#dueAt[process] = never;
  }

  #schedule(event: SimEvent<Message>, at: number): void {
    this.#events[event.process] = event;
    this.#dueAt[event.process] = at;
    this.#queue.schedule(event, at);
  }
}
