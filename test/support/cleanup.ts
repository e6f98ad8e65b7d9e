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
const checks = new WeakSet<Ending>();

export function atEnd(ending: Ending): void {
  const isInTest = TestRunner.getCurrentTest() !== undefined;
  if (isInTest && ofTest.length === 0) onTestFinished(() => runAll(ofTest));
  (isInTest ? ofTest : ofFile).push(ending);
}

/** Like {@link atEnd}, but before all cleanups, which could make a program fail. A check that throws fails the test. */
export function checkAtEnd(check: Ending): void {
  checks.add(check);
  atEnd(check);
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
  endings.sort((one, other) => Number(checks.has(one)) - Number(checks.has(other)));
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

/**
 * Fails the test at its end if the child has failed by itself, and the test has not waited for that. A test that expects
 * something not to happen would otherwise pass because of the crash.
 *
 * @param isAwaited - default: whether anything listened for the child's end when it came
 */
export function expectNoCrash(child: ChildProcess, isAwaited?: () => boolean, stderr = () => ""): void {
  let hadListener = false;
  child.prependOnceListener("exit", () => {
    hadListener = child.listenerCount("exit") + child.listenerCount("close") > 0;
  });
  checkAtEnd(() => {
    const end = child.exitCode ?? (child.killed ? null : child.signalCode);
    if (end === null || end === 0 || (isAwaited?.() ?? hadListener)) return;
    throw new Error(`the test ignores that ${child.spawnargs.join(" ")} has ended with ${end}:\n${stderr()}`);
  });
}

/**
 * Kills the child during cleanup, and waits for its exit so that its ports and files are free. Until then,
 * {@link expectNoCrash} applies.
 */
export function killedAtEnd<Child extends ChildProcess>(child: Child): Child {
  expectNoCrash(child);
  atEnd(() => child.kill("SIGKILL") && once(child, "exit"));
  return child;
}

/** A new, empty folder. */
export function tempFolder(): string {
  const folder = mkdtempSync(join(realpathSync.native(tmpdir()), "hearsay-test-"));
  atEnd(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
  return folder;
}
