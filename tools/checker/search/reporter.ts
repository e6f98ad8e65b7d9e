/** Vitest's JSON reporter writes only at the end, so a file that is cut off would lose the failures that it has found. */
import { appendFileSync } from "node:fs";
import type { Reporter, TestCase, Vitest } from "vitest/node";

/** One line of the report. */
export interface TestLine {
  readonly name: string;
  readonly state: string;
  readonly message: string;
}

/** Appends a line of JSON to `--outputFile` as soon as a test has ended. */
export default class LineReporter implements Reporter {
  #file = "";

  onInit({ config }: Vitest): void {
    this.#file = config.outputFile as string;
  }

  onTestCaseResult(test: TestCase): void {
    const { state, errors } = test.result();
    const line: TestLine = { name: test.fullName, state, message: errors?.[0]?.message ?? "" };
    appendFileSync(this.#file, `${JSON.stringify(line)}\n`);
  }
}
