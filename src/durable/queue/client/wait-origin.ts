/** What is known about the code that has begun to wait for a job. A drain decides by it whether to start that job. */
import type { Group } from "../group/group.ts";
import { currentJobContext, type JobContext } from "./job-context.ts";
import type { JobNumbers } from "./job-numbers.ts";

/** The circumstances in which a wait has begun. */
export interface WaitOrigin {
  /** By `schedule.clockMs`. */
  readonly begunAt: number;
  /** Set if the wait belongs to a job that a drain has started. */
  readonly context: JobContext | undefined;
  /** Whether a responder, a worker of `Peer.work` or a listener was running. */
  hadHandlers: boolean;
  /** The number of the last job that this process had added to the queue. */
  readonly lastAdded: number;
}

/** The origin of a wait that the current code begins. */
export function currentWaitOrigin({ schedule, hooks }: Group, numbers: JobNumbers): WaitOrigin {
  const context = currentJobContext(schedule);
  const origin = { begunAt: schedule.clockMs(), context, hadHandlers: true, lastAdded: numbers.last };
  // A listener counts as running only once it has returned its promise.
  schedule.soon(() => {
    origin.hadHandlers = hooks.runningHandlers > 0;
  });
  return origin;
}
