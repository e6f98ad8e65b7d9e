/**
 * Ends what a test has started, the newest first. What is started in a test or in `beforeEach` ends with that test, and
 * all else ends with the file.
 */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished, TestRunner } from "vitest";

type Ending = () => unknown;

const ofTest: Ending[] = [];
const ofFile: Ending[] = [];

export function atEnd(ending: Ending): void {
  const isInTest = TestRunner.getCurrentTest() !== undefined;
  if (isInTest && ofTest.length === 0) onTestFinished(() => runAll(ofTest));
  (isInTest ? ofTest : ofFile).push(ending);
}

/** Registers a cleanup for something that later tests of the same file also use. */
export function atFileEnd(ending: Ending): void {
  ofFile.push(ending);
}

/** The setup file calls this after each test file. */
export function endFile(): Promise<void> {
  return runAll(ofFile);
}

/** Runs all cleanups, even if some fail. */
async function runAll(endings: Ending[]): Promise<void> {
  const errors: unknown[] = [];
  while (endings.length > 0) {
    try {
      await endings.pop()!();
    } catch (error) {
      errors.push(error);
    }
  }
  if (errors.length > 0) throw new AggregateError(errors, "the clean-up failed");
}

export function closedAtEnd<Open extends { close(): unknown }>(open: Open): Open {
  atEnd(() => open.close());
  return open;
}

/** Kills the child during cleanup, and waits for its exit so that its ports and files are free. */
export function killedAtEnd<Child extends ChildProcess>(child: Child): Child {
  atEnd(() => child.kill("SIGKILL") && once(child, "exit"));
  return child;
}

/** A new, empty folder. */
export function tempFolder(): string {
  const folder = mkdtempSync(join(realpathSync.native(tmpdir()), "hearsay-test-"));
  atEnd(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
  return folder;
}
