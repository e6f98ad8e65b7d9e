/** The timeline of a turn, in steps of five seconds. */
import { quantile } from "../../tools/lab/experiments/rows.ts";
import { columns } from "../figures.ts";
import type { Fleet, Sample } from "./fleet.ts";
import { cpuPercent, workNames } from "./measured.ts";
import { growthOf, madeIn, outcomesOf } from "./outcomes.ts";

/** Reading the CPU time of 128 processes itself costs CPU time, so the steps are long. */
const stepMs = 5_000;

/** Samples a fleet regularly. */
export class Timeline {
  readonly #fleet: Fleet;
  readonly #samples: Sample[] = [];
  #timer: NodeJS.Timeout | undefined;

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  /** Begins a step at this sample, and further ones from there on. */
  stepFrom(sample: Sample): void {
    this.stop(sample);
    this.#timer = setInterval(() => this.#samples.push(this.#fleet.sample()), stepMs).unref();
  }

  /** Ends the last step. A sample just before it is dropped, because the step between the two would be noise. */
  stop(sample: Sample): void {
    clearInterval(this.#timer);
    const isRecent = sample.at - (this.#samples.at(-1)?.at ?? 0) < stepMs / 10;
    if (isRecent && this.#samples.length > 1) this.#samples.pop();
    this.#samples.push(sample);
  }

  /** A table with a line for each step. Its times count from `zeroAt`. The latencies are those of all kinds. */
  table(zeroAt: number): string {
    const { histories } = this.#fleet;
    const outcomes = outcomesOf(histories);
    const shown = (value: number, digits = 0) => (Number.isFinite(value) ? value.toFixed(digits) : "–");
    const lines = this.#samples.slice(1).map((to, step) => {
      const from = this.#samples[step]!;
      const span = { from: from.at, to: to.at };
      const made = madeIn(outcomes, span);
      const latenciesMs = made.flatMap((outcome) => outcome.latenciesMs);
      return [
        shown((from.at - zeroAt) / 1_000, 1),
        shown(cpuPercent(from, to)),
        ...workNames.map((name) => shown(growthOf(histories, name, span))),
        ...[0.5, 0.99].map((share) => shown(quantile(latenciesMs, share), 1)),
        shown(made.filter(({ error }) => error !== undefined).length),
        shown(made.reduce((sum, { missing }) => sum + missing, 0)),
      ];
    });
    return columns(["from, s", "processor, %", ...workNames, "p50, ms", "p99, ms", "failed", "missing"], lines);
  }
}
