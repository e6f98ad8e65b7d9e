/** The page's connection to the worker that runs the simulator. */
import { scenarioFragment } from "../../src/sim/scenario/fragment.ts";
import { scenarioOfFragment } from "../../src/sim/scenario/fragment-reader.ts";
import type { Fault, Scenario } from "../../src/sim/scenario/scenario.ts";
import type { Frame, WorkerCommand, WorkerReply } from "./frames.ts";

/** Callbacks of the page. */
export interface SessionOwner {
  /** There is a new frame to draw. */
  frame(frame: Frame): void;
  /** The scenario or the error message has changed. */
  changed(): void;
}

/** One worker, and the run that it plays. */
export class Session {
  /** Undefined while a trace is played. */
  scenario: Scenario | undefined;
  name = "";
  failure: string | undefined;
  frame: Frame | undefined;
  readonly #worker: Worker;
  readonly #owner: SessionOwner;

  constructor(worker: Worker, owner: SessionOwner) {
    this.#worker = worker;
    this.#owner = owner;
    worker.addEventListener("message", (event: MessageEvent<WorkerReply>) => this.#onReply(event.data));
    worker.addEventListener("error", () => this.#fail("this browser can't run the simulator"));
  }

  /** @param seekTo - the virtual time at which the run is first shown */
  run(scenario: Scenario, isPlaying: boolean, seekTo?: number): void {
    this.failure = undefined;
    this.command({ type: "run", scenario, isPlaying, ...(seekTo === undefined ? {} : { seekTo }) });
  }

  /** Starts the scenario in the page's URL. Returns false if it is missing or invalid. */
  runAddress(fragment: string): boolean {
    if (!fragment.startsWith("#run=")) return false;
    try {
      this.run(scenarioOfFragment(fragment), true);
      return true;
    } catch (error) {
      this.#fail((error as Error).message);
      return false;
    }
  }

  do(...faults: readonly Fault[]): void {
    this.failure = undefined;
    this.command({ type: "do", faults });
  }

  command(command: WorkerCommand): void {
    this.#worker.postMessage(command);
  }

  #onReply(answer: WorkerReply): void {
    if (answer.type === "frame") {
      this.frame = answer;
      this.#owner.frame(answer);
      return;
    }
    if (answer.type === "failed") {
      this.#fail(answer.message);
      return;
    }
    this.scenario = answer.scenario;
    this.name = answer.name;
    const fragment = answer.scenario === undefined ? "" : `#${scenarioFragment(answer.scenario)}`;
    // The URL always reproduces the current run. It is replaced, so that the Back button still leaves the page.
    history.replaceState(null, "", `${location.pathname}${location.search}${fragment}`);
    this.#owner.changed();
  }

  #fail(message: string): void {
    this.failure = message;
    this.#owner.changed();
  }
}
