/** Runs plans one after the other, and saves each one that fails. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Outcome } from "../report.js";
import { Simulator } from "../simulator.js";
import { type AnyPlan, targets } from "./targets.js";

/** What an explorer needs. */
export interface ExplorerSettings {
  /** The bundle of each target's thread, by the path of its entry. */
  readonly scripts: ReadonlyMap<string, string>;
  /** The folder for failures. */
  readonly out: string;
  /** The timeout for shrinking. A hanging run takes 20 s, so shrinking one could otherwise take hours. */
  readonly shrinkMs: number;
  /** The name of the bug that is planted in the bundles. */
  readonly plant?: string | undefined;
  progress(line: string): void;
}

/** A run that has violated a guarantee. */
export interface Failure {
  readonly workload: string;
  readonly randomSeed: number;
  readonly guarantee: string;
  /** The violation's message in the run of the saved plan. */
  readonly message: string;
  /** The number of steps before and after shrinking. */
  readonly drawnSteps: number;
  readonly steps: number;
  /** The path of the saved plan. */
  readonly plan: string;
  readonly replay: string;
}

const isNews = ({ knownCause }: Outcome["violations"][number]): boolean => knownCause === undefined;

/** Owns one thread for each kind of run, and uses one at a time. */
export class Explorer {
  readonly #settings: ExplorerSettings;
  readonly #simulators = new Map<string, Simulator>();

  constructor(settings: ExplorerSettings) {
    this.#settings = settings;
  }

  /** @returns undefined if the run has kept all guarantees, or all its violations have a known cause */
  async explore(workload: string, randomSeed: number): Promise<Failure | undefined> {
    const target = targets[workload]!;
    const drawn = target.draw(randomSeed);
    const violations = await this.#run(workload, drawn);
    const first = violations.find(isNews);
    if (first === undefined) {
      for (const cause of new Set(violations.map(({ knownCause }) => knownCause)))
        this.#settings.progress(`${workload} ${randomSeed} has a known failure: ${cause}`);
      return undefined;
    }
    const run = { workload, randomSeed, drawnSteps: drawn.steps.length };
    // Each smaller plan is saved at once, so an interruption loses nothing.
    let failure = this.#save(run, drawn, first);
    this.#settings.progress(`${workload} ${randomSeed} violates "${first.promise}": shrinking`);
    const endAt = performance.now() + this.#settings.shrinkMs;
    await target.shrink(drawn, async (smaller) => {
      if (performance.now() >= endAt) return false;
      const same = (await this.#run(workload, smaller)).find((one) => isNews(one) && one.promise === first.promise);
      if (same !== undefined) failure = this.#save(run, smaller, same);
      return same !== undefined;
    });
    return failure;
  }

  async close(): Promise<void> {
    for (const simulator of this.#simulators.values()) await simulator.close();
  }

  async #run(workload: string, plan: AnyPlan): Promise<Outcome["violations"]> {
    const { thread } = targets[workload]!;
    if (!this.#simulators.has(thread)) this.#simulators.set(thread, new Simulator(this.#settings.scripts.get(thread)!));
    return (await this.#simulators.get(thread)!.run(plan)).violations;
  }

  #save(
    run: Pick<Failure, "workload" | "randomSeed" | "drawnSteps">,
    plan: AnyPlan,
    { promise, message, lines }: Outcome["violations"][number],
  ): Failure {
    const { out, plant } = this.#settings;
    const target = targets[run.workload]!;
    const stem = join(out, `${run.workload}-${run.randomSeed}`);
    const file = `${stem}.json`;
    const replay = `${target.replay} ${quoted(file)}${plant === undefined ? "" : ` --plant ${plant}`}`;
    const evidence = lines.map((line) => `    ${JSON.stringify(line)}\n`).join("");
    mkdirSync(out, { recursive: true });
    writeFileSync(file, `${target.format(plan)}\n`);
    writeFileSync(`${stem}.txt`, `${replay}\n\nviolates "${promise}": ${message}\n${evidence}`);
    return { ...run, guarantee: promise, message, steps: plan.steps.length, plan: file, replay };
  }
}

/** Quotes an argument for a POSIX shell. */
function quoted(word: string): string {
  return /^[\w@%+:.,=/-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
