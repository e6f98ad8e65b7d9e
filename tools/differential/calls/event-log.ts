/** Collects the events of one side. */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { type IQueueBackend, QueueEvents, QueueEventsProducer } from "bullmq";
import type { Side } from "../side.ts";

/** An event of `QueueEvents` with its fields, or an `error` of any object. */
export interface QueueEvent {
  readonly type: string;
  readonly [field: string]: unknown;
}

const types = [
  ...(["added", "waiting", "delayed", "active", "progress", "completed", "failed", "retries-exhausted"] as const),
  ...(["removed", "duplicated", "deduplicated", "paused", "resumed", "cleaned", "drained", "stalled"] as const),
  "waiting-children" as const,
];
const firstResendMs = 100;

/** A `QueueEvents` whose events can be taken after each call. */
export class EventLog {
  readonly #side: Side;
  readonly #listener: QueueEvents<unknown, IQueueBackend>;
  readonly #producer: QueueEventsProducer<IQueueBackend>;
  readonly #events: QueueEvent[] = [];
  #marks = 0;

  constructor(side: Side) {
    this.#side = side;
    this.#listener = new QueueEvents(side.name, side.options, side.backend.factory).on("error", side.onError);
    this.#producer = new QueueEventsProducer(side.name, side.options, () => side.queue.getBackend());
    for (const type of types)
      this.#listener.on(type, (fields: unknown) =>
        this.#events.push({ type, ...(typeof fields === "object" && fields) }),
      );
  }

  /**
   * The events since the last call. A custom event that has come through the stream shows that no other is under way.
   * It is repeated, because a listener misses what is published before its first read.
   */
  async take(): Promise<QueueEvent[]> {
    const eventName = `mark${++this.#marks}`;
    const arrived = once(this.#listener, eventName).then(() => true);
    for (let waitMs = firstResendMs; ; waitMs *= 2) {
      await this.#producer.publishEvent({ eventName });
      if (await Promise.race([arrived, sleep(waitMs, false)])) break;
    }
    const errors = this.#side.errors.splice(0).map((message) => ({ type: "error", message }));
    return [...this.#events.splice(0), ...errors];
  }

  close(): Promise<void> {
    return this.#listener.close();
  }
}
