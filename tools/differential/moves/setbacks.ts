/** What keeps a move from finishing at once, apart from a kill. After each, no queue may be left paused. */
import type { IQueueBackend } from "bullmq";
import { moveQueue } from "../../../src/integrations/bullmq/index.ts";
import { HearsayError } from "../../../src/peer/api/errors.ts";
import type { Difference } from "../compare.ts";
import { firstDifference } from "../compare.ts";
import type { Side } from "../side.ts";
import { killMove, moveOptions } from "./killed-move.ts";

/** One request is lost after `count` others, or the target is full after `count` more jobs. */
export type Setback = readonly [kind: "error" | "full", count: number];

/** Makes a move with a setback. @returns how the queues differ from running as before */
export async function setBack(
  source: Side,
  target: Side,
  [kind, count]: Setback,
): Promise<Omit<Difference, "after"> | undefined> {
  const pauses = () => Promise.all([source.queue.isPaused(), target.queue.isPaused()]);
  const before = await pauses();
  await (kind === "error" ? killMove(source, target, count, true) : moveIntoFull(source, target, count));
  return firstDifference(before, await pauses(), "paused");
}

/** A queue's real capacity is in bytes too, and would differ between the backends. So this one counts jobs. */
async function moveIntoFull(source: Side, target: Side, space: number): Promise<void> {
  const real = target.queue.getBackend();
  const pending = () => target.queue.count();
  const capacity = (await pending()) + space;
  const addJobs: IQueueBackend["addJobs"] = async (entries, ...rest) => {
    if ((await pending()) + entries.length > capacity) throw new HearsayError("busy", "the queue is full");
    return real.addJobs(entries, ...rest);
  };
  const full: IQueueBackend = new Proxy(real, {
    get: (_, name) => (name === "addJobs" ? addJobs : Reflect.get(real, name)),
  });
  await moveQueue(source.queue, Object.assign(Object.create(target.queue), { getBackend: () => full }), moveOptions);
}
