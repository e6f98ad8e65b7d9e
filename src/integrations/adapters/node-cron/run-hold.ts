/**
 * Follows one run of a task, so that a drain waits for it only while it can finish.
 *
 * `onComplete` alone is not enough. node-cron does not call it for a run that is canceled in its random delay, or whose
 * process ends, and a wrapper of the coordinator may not forward it. The task's own events tell all of that.
 */
import type { ChildProcess } from "node:child_process";
import * as cron from "node-cron";
import type { Peer } from "../../../index.ts";
import { DrainHold } from "../drain.ts";

/** A run without a random delay starts within this time after its announcement, even if its task was stopped. */
const startMaxMs = 20;

/** The length of the time at the end of a run's key. */
export const timeLength = 24;

/** The time at the end of a run's key. NaN if there is none. */
export function plannedAt(key: string): number {
  return Date.parse(/\d{4}-.{18}Z$/.exec(key)?.[0] ?? "");
}

/** The hold of one run. It begins when node-cron asks whether this process may run the task. */
export class RunHold extends DrainHold {
  /** False if no task of node-cron has this key, so that only `onComplete` can tell the run's end. */
  readonly isFollowed: boolean;

  constructor(peer: Peer, key: string) {
    super(peer, `the node-cron run ${key}`);
    const tasks = tasksOf(key);
    this.isFollowed = tasks.length > 0;
    // With several peers in one process, several tasks have this name, and only one of them is this peer's.
    for (const task of tasks) this.#follow(task, plannedAt(key), tasks.length === 1);
  }

  #follow(task: cron.ScheduledTask, atMs: number, isOnlyTask: boolean): void {
    const child = (task as { readonly forkProcess?: ChildProcess }).forkProcess;
    let execution: cron.TaskContext["execution"];
    let wasStopped = false;
    const isThisRun = ({ date }: cron.TaskContext): boolean => date.getTime() === atMs;
    const releaseIfCanceled = (): void => {
      // A background task sends copies of its execution, which don't show whether it has started since.
      if (!wasStopped || execution === undefined || child !== undefined) return;
      setTimeout(() => execution?.startedAt === undefined && this.release(), startMaxMs).unref();
    };
    const ended = (context: cron.TaskContext): void => {
      if (isThisRun(context)) this.release();
    };
    const listeners = Object.entries({
      // This event comes before the random delay.
      "execution:started": (context: cron.TaskContext): void => {
        if (!isThisRun(context)) return;
        execution = context.execution;
        if (execution !== undefined) runWithin(this, task, execution);
        releaseIfCanceled();
      },
      "task:stopped": (): void => {
        wasStopped = true;
        releaseIfCanceled();
      },
      "execution:finished": ended,
      "execution:failed": ended,
      // A wrapper of the coordinator may skip a run that this process was elected for.
      "execution:skipped": (context: cron.TaskContext): void => {
        if (isOnlyTask) ended(context);
      },
    }) as [Parameters<cron.ScheduledTask["on"]>[0], (context: cron.TaskContext) => void][];
    const exited = (): void => {
      if (isOnlyTask || execution !== undefined) this.release();
    };
    for (const [event, listener] of listeners) task.on(event, listener);
    child?.on("exit", exited);
    void this.released.then(() => {
      for (const [event, listener] of listeners) task.off(event, listener);
      child?.off("exit", exited);
    });
  }
}

/** The object that calls a task's function in this process. node-cron leaves it out of its public types. */
interface Runner {
  onMatch?(date: Date, execution: object): unknown;
}

const holdsByExecution = new WeakMap<object, DrainHold>();
const wrappedRunners = new WeakSet<Runner>();

/**
 * Makes node-cron call the task's function in the hold's context, so that it may await the drain. No public hook
 * surrounds that call. A background task has no runner here, and can't await this process's drain.
 */
function runWithin(hold: DrainHold, task: cron.ScheduledTask, execution: object): void {
  const { runner } = task as { readonly runner?: Runner };
  if (runner?.onMatch === undefined) return;
  holdsByExecution.set(execution, hold);
  if (wrappedRunners.has(runner)) return;
  wrappedRunners.add(runner);
  const onMatch = runner.onMatch.bind(runner);
  runner.onMatch = (date, current) => {
    const own = holdsByExecution.get(current);
    return own === undefined ? onMatch(date, current) : own.run(() => onMatch(date, current));
  };
}

/** The tasks with the longest name that matches a run's key. A wrapper of the coordinator may have prefixed the key. */
function tasksOf(key: string): cron.ScheduledTask[] {
  if (Number.isNaN(plannedAt(key))) return [];
  const start = key.slice(0, -timeLength);
  const tasks = [...cron.getTasks().values()].filter(({ name }) => start.endsWith(`${name}:`));
  const longest = Math.max(...tasks.map(({ name = "" }) => name.length));
  return tasks.filter(({ name = "" }) => name.length === longest);
}
