/** Events as the listeners of `Queue.listen` get them. */

import type { Group } from "../group/group.js";
import type { EventHead } from "../model/event-log.js";
import { type EventRecord, processOf } from "../model/records.js";
import type { QueueEvent } from "../types.js";
import type { Deliver } from "./listeners.js";

/** @returns undefined for the events that only BullMQ has */
function queueEventOf({ head, data }: EventRecord): QueueEvent | undefined {
  const { type, id = "", key, dueAt }: EventHead = JSON.parse(head);
  const value = (): unknown => (data === "" ? undefined : JSON.parse(data));
  switch (type) {
    case "added":
    case "waiting":
    case "running":
    case "removed":
      return { type, id, key };
    case "delayed":
      return { type, id, key, dueAt: dueAt! };
    case "progress":
      return { type, id, key, progress: value() };
    case "completed":
      return { type, id, key, result: value() };
    case "failed":
      return { type, id, key, error: data };
    case "paused":
    case "resumed":
    case "drained":
      return { type };
    default:
      return undefined;
  }
}

/** Calls an application's listener in time slices. What it throws is reported like an error of a worker. */
export function deliverTo({ schedule, hooks, queue, self }: Group, listener: (event: QueueEvent) => unknown): Deliver {
  async function call(event: QueueEvent): Promise<void> {
    try {
      await listener(event);
    } catch (error) {
      const message = `a listener of the queue ${JSON.stringify(queue)} has thrown an error at the event ${event.type}`;
      hooks.emit({ type: "handler-error", kind: "work", topic: queue, origin: processOf(self).id, error, message });
    }
  }
  return async (records, hasGap) => {
    const events = records.flatMap((record) => queueEventOf(record) ?? []);
    if (hasGap) events.unshift({ type: "gap" });
    for (const event of events) schedule.slices.run(() => schedule.runner.isolated(() => void call(event)));
    await new Promise<void>((resolve) => schedule.slices.run(resolve));
  };
}
