/**
 * Lets commands change the files of a stopped replica one after the other. A queue file's own lock can't do that: it is
 * made to be taken over, so commands that start together take it from each other.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { now } from "../../../net/platform/clock.js";
import { FileLock, isLocked } from "../../../queue/internal.js";
import { exitInterrupted, exitTimeout } from "../../exit-codes.js";
import { Failure } from "../../failure.js";
import type { Observation } from "../../observer.js";

const pollIntervalMs = 100;
const turnOf = (folder: string): string => join(folder, "command");

/** Whether a command currently holds the lock on the folder's files. */
export function isTurnTaken(folder: string): boolean {
  return isLocked(turnOf(folder));
}

/**
 * Takes the folder's lock, waiting for other commands if needed. Close the files before releasing it.
 * @throws Failure after the timeout or a signal
 */
export async function takeTurn(folder: string, { options, shutdown, unfinished }: Observation): Promise<FileLock> {
  for (const deadline = now() + options.timeout; ; await sleep(pollIntervalMs)) {
    const lock = FileLock.exclusive(turnOf(folder));
    if (lock !== undefined) return lock;
    if (shutdown.isRequested) throw new Failure(unfinished, exitInterrupted);
    if (now() >= deadline) throw new Failure(`another command is still changing the files in ${folder}`, exitTimeout);
  }
}
