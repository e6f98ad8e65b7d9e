/**
 * Serves dispatchers of release 0.3 at a worker. They know no credits: they push jobs until one is refused as `full`,
 * and then ask for `room`. Such a ticket waits in the worker's line like any demand.
 */

import type { InboundCall } from "../../api/calls/inbound-call.js";
import type { WorkerSlots } from "../../api/jobs/worker-slots.js";
import type { Schedule } from "../../api/scheduling/schedule.js";

/** Slots are kept this long for a dispatcher that was told of them. It does not say if it has no job left. */
const promiseMs = 100;

/** The tickets at one peer's workers. */
export class RoomTickets {
  readonly #schedule: Schedule;
  readonly #answer: (ticket: InboundCall, slots: number) => void;
  /** Functions that end a promise, by dispatcher and topic. */
  readonly #promises = new Map<string, () => void>();

  constructor(schedule: Schedule, answer: (ticket: InboundCall, slots: number) => void) {
    this.#schedule = schedule;
    this.#answer = answer;
  }

  /** Whether a job without a credit gets a slot. */
  hasCapacity(job: InboundCall, worker: WorkerSlots): boolean {
    this.#promises.get(keyOf(job, worker))?.();
    return worker.free > 0;
  }

  /** A dispatcher asks for room. */
  wait(ticket: InboundCall, worker: WorkerSlots): void {
    const key = keyOf(ticket, worker);
    let isAnswered = false;
    this.#promises.get(key)?.();
    worker.register({
      dispatcher: ticket.process,
      jobs: worker.concurrency,
      isIsolated: false,
      credit: (count, settle) => {
        if (count === 0) return settle(worker.concurrency);
        if (isAnswered) return settle(0);
        isAnswered = true;
        const end = (): void => {
          stopTimer();
          this.#promises.delete(key);
          settle(0);
        };
        const stopTimer = this.#schedule.after(promiseMs, end);
        this.#promises.set(key, end);
        this.#answer(ticket, count);
      },
      end: () => void (isAnswered || this.#answer(ticket, 0)),
    });
  }
}

function keyOf({ process }: InboundCall, { topic }: WorkerSlots): string {
  return `${process} ${topic}`;
}
