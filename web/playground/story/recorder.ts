import type { Scenario } from "../../../src/sim/scenario/scenario.ts";
import type { RecordCommand, Recorded, Recording } from "../recording.ts";

/** Requests recordings of scenarios from the worker, and caches them. */
export class Recorder {
  readonly #worker: Worker;
  readonly #made = new Map<string, Promise<Recording>>();
  readonly #waiting = new Map<number, (recording: Recording) => void>();

  /** @param failed - called if this browser can't run the simulator */
  constructor(worker: Worker, failed: () => void) {
    this.#worker = worker;
    worker.addEventListener("error", failed);
    worker.addEventListener("message", ({ data: { ticket, recording } }: MessageEvent<Recorded>) => {
      this.#waiting.get(ticket)?.(recording);
      this.#waiting.delete(ticket);
    });
  }

  /** The recording of a scenario, up to a virtual time in milliseconds. */
  of(scenario: Scenario, toMs: number): Promise<Recording> {
    const key = JSON.stringify([scenario, toMs]);
    const made = this.#made.get(key);
    if (made !== undefined) return made;
    const ticket = this.#made.size;
    const recording = new Promise<Recording>((resolve) => this.#waiting.set(ticket, resolve));
    this.#made.set(key, recording);
    this.#worker.postMessage({ type: "record", ticket, scenario, toMs } satisfies RecordCommand);
    return recording;
  }
}
