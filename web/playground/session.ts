/** The page's connection to the worker that runs the simulator. */
import { scenarioFragment } from "../../src/sim/scenario/fragment.ts";
import { scenarioOfFragment } from "../../src/sim/scenario/fragment-reader.ts";
import { type ScenarioParts, withDefaults } from "../../src/sim/scenario/parts.ts";
import type { Fault, Scenario, Step } from "../../src/sim/scenario/scenario.ts";
import type { Frame, Numbered, WorkerCommand, WorkerReply } from "./frames.ts";
import { sceneOf } from "./scenes.ts";

/** Callbacks of the page. */
export interface SessionOwner {
  /** There is a new frame to draw. */
  frame(frame: Frame): void;
  /** The scenario, the position or the error message has changed. */
  changed(): void;
}

/** A value that the page has asked for, and the number of the command that asks. */
type Request<Value> = Numbered<{ readonly value: Value }>;

/**
 * One worker, and the run that it plays. The worker may take seconds to answer. Until then, {@link scenario} and
 * {@link position} are what the user has asked for, so that no control jumps back, and a second change keeps the first.
 */
export class Session {
  name = "";
  failure: string | undefined;
  frame: Frame | undefined;
  readonly #worker: Worker;
  readonly #owner: SessionOwner;
  #commandNumber = 0;
  #played: Scenario | undefined;
  #requestedScenario: Request<Scenario> | undefined;
  #requestedPosition: Request<number> | undefined;
  /** The steps of the played scenario without the user's actions. */
  #plannedSteps: readonly Step[] = [];
  #requestedPlan: Request<readonly Step[]> | undefined;

  constructor(worker: Worker, owner: SessionOwner) {
    this.#worker = worker;
    this.#owner = owner;
    worker.addEventListener("message", (event: MessageEvent<Numbered<WorkerReply>>) => this.#onReply(event.data));
    worker.addEventListener("error", () => this.#fail("this browser can't run the simulator"));
  }

  /** Undefined while a trace is played. */
  get scenario(): Scenario | undefined {
    return this.#requestedScenario?.value ?? this.#played;
  }

  /** The virtual time that the run is at, or is going to. */
  get position(): number {
    return this.#requestedPosition?.value ?? this.frame?.seekTo ?? this.frame?.at ?? 0;
  }

  /** Whether the user has done something to the network. */
  get hasActions(): boolean {
    return (this.#played?.steps.length ?? 0) > this.#plannedSteps.length;
  }

  /**
   * Plays another scenario. If it is a scene's, all steps that the scene lacks count as the user's actions.
   *
   * @param seekTo - the virtual time at which the run is first shown
   */
  open(scenario: Scenario, seekTo?: number): void {
    const scene = sceneOf(scenario);
    this.#run(scenario, seekTo);
    const value = scene === undefined ? scenario.steps : (scene.parts.steps ?? []);
    this.#requestedPlan = { value, commandNumber: this.#commandNumber };
  }

  /** Plays the scenario in the page's URL. Returns false if it is missing or invalid. */
  openAddress(fragment: string): boolean {
    if (!fragment.startsWith("#run=")) return false;
    try {
      this.open(scenarioOfFragment(fragment));
      return true;
    } catch (error) {
      this.#fail((error as Error).message);
      return false;
    }
  }

  /** Plays the scenario again with other values. If the result is impossible, the run stays, and `failure` says why. */
  change(parts: ScenarioParts): void {
    if (this.scenario !== undefined) this.#run(withDefaults({ ...this.scenario, ...parts }));
  }

  /** Plays the scenario again without the user's actions, and with the current settings. */
  clearActions(): void {
    this.change({ steps: this.#plannedSteps });
  }

  seek(at: number): void {
    this.command({ type: "seek", at });
    this.#requestedPosition = { value: Math.max(0, at), commandNumber: this.#commandNumber };
    this.#owner.changed();
  }

  do(...faults: readonly Fault[]): void {
    this.failure = undefined;
    this.command({ type: "do", faults });
  }

  command(command: WorkerCommand): void {
    this.#worker.postMessage({ ...command, commandNumber: ++this.#commandNumber } satisfies Numbered<WorkerCommand>);
  }

  #run(scenario: Scenario, seekTo?: number): void {
    this.failure = undefined;
    this.command({ type: "run", scenario, isPlaying: true, ...(seekTo === undefined ? {} : { seekTo }) });
    this.#requestedScenario = { value: scenario, commandNumber: this.#commandNumber };
    this.#owner.changed();
  }

  #onReply(answer: Numbered<WorkerReply>): void {
    const unlessAnswered = <Value>(request: Request<Value> | undefined) =>
      request !== undefined && answer.commandNumber < request.commandNumber ? request : undefined;
    this.#requestedScenario = unlessAnswered(this.#requestedScenario);
    if (answer.type === "frame") {
      this.#requestedPosition = unlessAnswered(this.#requestedPosition);
      this.frame = answer;
      this.#owner.frame(answer);
      return;
    }
    if (answer.type === "failed") {
      this.#fail(answer.message);
      return;
    }
    this.#played = answer.scenario;
    if (answer.commandNumber === this.#requestedPlan?.commandNumber) this.#plannedSteps = this.#requestedPlan.value;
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
