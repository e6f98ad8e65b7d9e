/** The result of a search. */
import { exitFailed, exitFine, exitTimeout } from "../../../src/operate/cli/exit-codes.ts";
import type { Failure, Outcome } from "./job.ts";

const messageMaxLength = 1_500;

/** Collects the outcomes of jobs. Its fields are the output of `--json`. */
export class Summary {
  readonly randomSeed: number;
  readonly passed: string[] = [];
  readonly failed: { readonly name: string; readonly failures: readonly Failure[] }[] = [];
  readonly cutOff: string[] = [];
  notReached: readonly string[] = [];

  constructor(randomSeed: number) {
    this.randomSeed = randomSeed;
  }

  /** A search that has finished nothing must not look like a success. */
  get exitCode(): number {
    if (this.failed.length > 0) return exitFailed;
    return this.passed.length > 0 ? exitFine : exitTimeout;
  }

  /** @returns the outcome as text, for the log */
  add(name: string, { isCutOff, failures }: Outcome): string {
    if (isCutOff) this.cutOff.push(name);
    if (failures.length > 0) {
      this.failed.push({ name, failures });
      return formatFailures(name, failures);
    }
    if (isCutOff) return `cut off: ${name}`;
    this.passed.push(name);
    return `passed: ${name}`;
  }

  /** A CI service may keep only the end of a log, so the failures come last. */
  toString(): string {
    return [
      ...this.notReached.map((name) => `not reached: ${name}`),
      ...this.cutOff.map((name) => `cut off: ${name}`),
      ...this.failed.map(({ name, failures }) => formatFailures(name, failures)),
      `--random-seed ${this.randomSeed}: ${this.cutOff.length} cut off, ${this.notReached.length} not reached`,
      `${this.passed.length} passed, ${this.failed.length} failed`,
    ].join("\n");
  }
}

function formatFailures(name: string, failures: readonly Failure[]): string {
  return failures
    .map(
      ({ message, reproduce }) => `FAILED ${name}\n  ${message.slice(0, messageMaxLength)}\n  Reproduce: ${reproduce}`,
    )
    .join("\n");
}
