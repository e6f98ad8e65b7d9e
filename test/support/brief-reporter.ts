/** Vitest prints a line for each file and each slow test, and a failure gets lost among a thousand of them. */
import {
  DefaultReporter,
  type TestCase,
  type TestModule,
  type TestModuleState,
  type TestSpecification,
} from "vitest/node";

/** Up to this many files, each is listed as usual. */
const listedFilesMax = 10;
const progressLines = 10;

/** Prints failures and their console output. A terminal shows the running files, and a log gets lines of progress. */
export default class BriefReporter extends DefaultReporter {
  #files = 0;
  #endedFiles = 0;
  #passedTests = 0;
  #failedTests = 0;

  constructor() {
    super({ silent: "passed-only" });
  }

  override onTestRunStart(specifications: readonly TestSpecification[]): void {
    this.#files = specifications.length;
    super.onTestRunStart(specifications);
  }

  protected override printTestCase(fileState: TestModuleState, test: TestCase): void {
    if (this.#files <= listedFilesMax || test.result().state === "failed") super.printTestCase(fileState, test);
  }

  protected override printTestModule(file: TestModule): void {
    const isListed = this.#files <= listedFilesMax;
    if (isListed || file.state() === "failed") super.printTestModule(file);
    this.#passedTests += [...file.children.allTests("passed")].length;
    this.#failedTests += [...file.children.allTests("failed")].length;
    const ended = ++this.#endedFiles;
    if (!isListed && !this.isTTY && ended % Math.ceil(this.#files / progressLines) === 0)
      this.log(
        ` ${ended} of ${this.#files} files, with ${this.#passedTests} tests that pass and ${this.#failedTests} that fail`,
      );
  }
}
