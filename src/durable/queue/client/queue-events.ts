/** Events as the listeners of `Queue.listen` get them. */

import type { Group } from "../group/group.ts";
import type { EventHead } from "../model/events.ts";
import { lostResultPrefix } from "../model/job-ending.ts";
import { processOf } from "../model/records.ts";
import type { QueueEvent } from "../types.ts";
import type { Deliver } from "./listeners.ts";
import type { OpenAdd, OpenAdds } from "./open-adds.ts";

/** For this long after an `add` was sent, all events wait for it, so that they keep their order. */
const orderedMs = 100;

/** @returns undefined for the events that only BullMQ has */
function queueEventOf({ type, id = "", key, dueAt, lostResult }: EventHead, data: string): QueueEvent | undefined {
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
      return {
        type,
        id,
        key,
        result: value(),
        ...(lostResult !== undefined && { error: lostResultPrefix + lostResult }),
      };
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

/**
 * Calls an application's listener in time slices. What it throws is reported like an error of a worker. The events of a
 * job follow this process's `add` of it, and those of other jobs overtake them if that call is slow.
 */
export function deliverTo(
  { schedule, hooks, queue, self }: Group,
  openAdds: OpenAdds,
  listener: (event: QueueEvent) => unknown,
): Deliver {
  async function call(event: QueueEvent): Promise<void> {
    try {
      await listener(event);
    } catch (error) {
      const message = `a listener of the queue ${JSON.stringify(queue)} has thrown an error at the event ${event.type}`;
      hooks.emit({ type: "handler-error", kind: "work", topic: queue, origin: processOf(self).id, error, message });
    }
  }
  const run = (event: QueueEvent): void => schedule.slices.run(() => schedule.runner.isolated(() => void call(event)));
  /**
   * Waiting for a turn of the event loop lets the callers of `add` continue first, however many promises they are
   * behind.
   */
  const resumed = (adds: Iterable<OpenAdd>): Promise<void> =>
    openAdds.ended(adds).then(() => schedule.runner.nextTurn());
  /** By job ID: resolves when the last event that is held back has been passed on. */
  const held = new Map<string, Promise<void>>();
  /**
   * The held-back events that end a job. `drained` must come after them, because programs stop listening when it
   * arrives.
   */
  const heldEnds = new Set<Promise<void>>();

  function hold(id: string, adds: readonly OpenAdd[], event: QueueEvent): void {
    const passed = Promise.all([held.get(id), resumed(adds)]).then(() => {
      if (held.get(id) === passed) held.delete(id);
      heldEnds.delete(passed);
      run(event);
    });
    held.set(id, passed);
    if (event.type === "completed" || event.type === "failed") heldEnds.add(passed);
  }

  async function awaitBriefly(adds: ReadonlySet<OpenAdd>): Promise<void> {
    const recent = [...adds].filter(({ sentAt }) => sentAt + orderedMs > schedule.now);
    if (recent.length === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = schedule.after(orderedMs, resolve);
    await Promise.race([promise, openAdds.ended(recent)]);
    cancel();
    await schedule.runner.nextTurn();
  }

  return async (records, hasGap) => {
    if (hasGap) run({ type: "gap" });
    const events = records.flatMap(({ head: text, data }) => {
      const head: EventHead = JSON.parse(text);
      const event = queueEventOf(head, data);
      return event === undefined ? [] : { event, id: head.id ?? "", adds: openAdds.of(head) };
    });
    const awaited = new Set(events.flatMap(({ adds }) => adds));
    if (awaited.size > 0) await awaitBriefly(awaited);
    for (const { event, id, adds } of events) {
      if (held.has(id) || adds.some(({ isOver }) => !isOver)) hold(id, adds, event);
      else if (event.type === "drained" && heldEnds.size > 0) void Promise.all(heldEnds).then(() => run(event));
      else run(event);
    }
    await new Promise<void>((resolve) => schedule.slices.run(resolve));
  };
}
