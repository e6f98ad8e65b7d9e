/** Warns about a worker's failed and stalled jobs. BullMQ only emits events for them, which may have no listener. */

import {
  framesOf,
  type Group,
  hasQueueListener,
  type JobView,
  messageOf,
  nameOf,
  repeatedCrashes,
  warnOfUnheard,
} from "../../durable/queue/internal.ts";
import { redactPayload, withoutPasswords } from "../../peer/api/messages/redaction.ts";
import type { Connection } from "./connection.ts";

/** What the warnings need of a `Worker`. */
export interface WatchedWorker {
  isRunning(): boolean;
  listenerCount(event: string): number;
}

/** What BullMQ stores of a failed attempt. */
export interface Failure {
  readonly failedReason?: unknown;
  /** The stacks of the job's attempts, as a JSON array. */
  readonly stacktrace?: string;
}

/** The warnings of one `Worker`. */
export class FailureWarnings {
  readonly #connection: Connection;
  readonly #worker: WatchedWorker | undefined;

  constructor(connection: Connection, worker: WatchedWorker | undefined) {
    this.#connection = connection;
    this.#worker = worker;
  }

  /** Called when an attempt has failed, and another will follow. Only a job's first attempt warns. */
  retrying({ record, state }: JobView, failure: Failure): void {
    const group = state?.attempts === 1 ? this.#groupIfUnheard("failed") : undefined;
    if (group === undefined) return;
    const describe = (): string => {
      const text = redactPayload(messageOf(failure.failedReason, withoutPasswords), record.payload);
      return `${this.#title(nameOf(record))} has failed and will be retried: ${text}. To see every failure, listen with worker.on("failed")`;
    };
    warnOfUnheard(group, "retry", describe, () => lastFramesOf(failure));
  }

  /** Called when a job has used up its attempts. */
  failed(id: string, data: unknown, failure: Failure): void {
    const group = this.#groupIfUnheard("failed");
    if (group === undefined) return;
    const describe = (): string => {
      const text = withoutData(messageOf(failure.failedReason, withoutPasswords), data);
      return `${this.#title(id)} has failed and will not be retried: ${text}. To see every failure, listen with worker.on("failed")`;
    };
    warnOfUnheard(group, "failure", describe, () => lastFramesOf(failure));
  }

  /** Called before a job runs. @returns whether it has warned */
  starting({ record, state }: JobView): boolean {
    const crashes = state?.crashes ?? 0;
    const group = crashes < repeatedCrashes ? undefined : this.#groupIfUnheard("stalled");
    if (group === undefined) return false;
    const advice =
      'so it may be crashing or blocking its process. To see every stall, listen with worker.on("stalled")';
    return warnOfUnheard(
      group,
      "crash",
      () => `${this.#title(nameOf(record))} has stalled ${crashes} times, ${advice}`,
    );
  }

  /**
   * The queue's group, if a warning about this event is needed. None is needed if the event has a listener or the queue
   * a `QueueEvents`, if the application fetches jobs manually and so sees their outcome, or in unit tests, which fail
   * jobs on purpose.
   */
  #groupIfUnheard(event: string): Group | undefined {
    const { lease, queue } = this.#connection;
    const isUnheard = this.#worker?.isRunning() && this.#worker.listenerCount(event) === 0;
    const group = isUnheard && lease.testClock === undefined ? queue?.endpoint.group : undefined;
    return group === undefined || hasQueueListener(group) ? undefined : group;
  }

  #title(id: string): string {
    return `the job ${JSON.stringify(id)} in the queue ${JSON.stringify(this.#connection.name)}`;
  }
}

function lastFramesOf({ failedReason, stacktrace = "[]" }: Failure): string[] {
  return framesOf({ message: failedReason, stack: JSON.parse(stacktrace)?.at(-1) });
}

function withoutData(message: string, data: unknown): string {
  try {
    return redactPayload(message, JSON.stringify(data) ?? "");
  } catch {
    // The processor has put something into `job.data` that is not JSON.
    return "[withheld: the message may quote the job's data]";
  }
}
