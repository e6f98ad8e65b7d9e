/**
 * Ends a command on request. The first Ctrl-C, SIGTERM or closed terminal lets it finish cleanly. The second one ends
 * it at once.
 */

import { deferred } from "../../api/scheduling/waiting.js";
import { exitInterrupted } from "../exit-codes.js";
import { Output, type OutputOptions, type OutputRole } from "./output.js";

const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** Requests within this time count as one, because a Ctrl-C may arrive from the terminal, and again from npm. */
const sameRequestMs = 300;

/** Collects requests to end the command: signals, keys, and a closed stdout. */
export class ShutdownSignal {
  readonly #request = deferred();
  /** Resolves at the first request. */
  readonly requested = this.#request.promise;
  /** Called before the process ends at once. Resets the terminal. */
  onForcedExit: () => void = () => {};
  #requestedAt: number | undefined;

  constructor() {
    for (const signal of signals) process.on(signal, () => this.request());
  }

  get isRequested(): boolean {
    return this.#requestedAt !== undefined;
  }

  /** Asks the command to end. A second call ends the process at once. */
  request(): void {
    const at = performance.now();
    if (this.#requestedAt === undefined) {
      this.#requestedAt = at;
      this.#request.resolve();
    } else if (at - this.#requestedAt > sameRequestMs) {
      this.onForcedExit();
      process.exit(exitInterrupted);
    }
  }

  /** Like {@link request}, but never forces an exit. */
  requestOnce(): void {
    if (!this.isRequested) this.request();
  }
}

let current: ShutdownSignal | undefined;

/** The process's shutdown requests. The first call installs signal handlers, so signals no longer end it directly. */
export function shutdownSignal(): ShutdownSignal {
  current ??= new ShutdownSignal();
  return current;
}

/** The output of a command, and the requests to end it. A closed stdout is such a request. */
export function takeTerminal(
  options: OutputOptions,
  role?: OutputRole,
): { readonly output: Output; readonly shutdown: ShutdownSignal } {
  const shutdown = shutdownSignal();
  const output = new Output(options, () => shutdown.requestOnce(), role);
  void shutdown.requested.then(() => output.endWaits());
  return { shutdown, output };
}
