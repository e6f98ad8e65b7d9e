/** Ends the process. `process.exit` drops what a slow reader has not taken yet, so this waits for the reader first. */
import { setTimeout as sleep } from "node:timers/promises";
import { exitFine, exitInterrupted } from "../exit-codes.ts";
import { type OutputOptions, printFailure, written } from "./output.ts";
import { shutdownSignal } from "./shutdown-signal.ts";

/** How long output may take to flush after a shutdown request. A stuck reader must not keep the process alive. */
const flushTimeoutMs = 2_000;

/**
 * Exits when stdout and stderr have written everything. If output is dropped, the exit code is not 0.
 *
 * @param isUrgent - the process is in an unknown state, and must not go on for long
 */
export async function exitWhenWritten(exitCode: number, options: OutputOptions, isUrgent = false): Promise<never> {
  const requested = isUrgent ? Promise.resolve() : shutdownSignal().requested;
  const limit = requested.then(() => sleep(flushTimeoutMs, false));
  const [isWritten] = await Promise.all(
    [process.stdout, process.stderr].map((stream) => Promise.race([written(stream).then(() => true), limit])),
  );
  if (isWritten) process.exit(exitCode);
  printFailure("stopped before the reader of stdout had taken all output", options);
  process.exit(exitCode === exitFine ? exitInterrupted : exitCode);
}
