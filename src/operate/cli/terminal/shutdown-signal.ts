/**
 * Ends a command on request. The first Ctrl-C, SIGTERM or closed terminal lets it finish cleanly. The second one ends
 * it at once.
 */

import { isVisibleVariable } from "../../../peer/net/platform/read-variable.ts";
import { exitInterrupted } from "../exit-codes.ts";
import { Output, type OutputOptions, type OutputRole } from "./output.ts";

const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** Requests within this time count as one, because a signal may reach both this process and a parent that passes it on. */
const sameRequestMs = 300;
/**
 * npm and npx pass on the Ctrl-C that the terminal has also sent to this process, and on a busy machine their copy is
 * late. So under npm, one repetition within this time is ignored. It is not expected for longer, because some shells
 * between npm and this process swallow it.
 */
const npmCopyMs = 2_000;

/** Collects requests to end the command: signals, keys, and a closed stdout. */
export class ShutdownSignal {
  readonly #request = Promise.withResolvers<void>();
  /** Resolves at the first request. */
  readonly requested = this.#request.promise;
  /** Called before the process ends at once. Resets the terminal. */
  onForcedExit: () => void = () => {};
  #requestedAt: number | undefined;
  /** The signal that npm may still pass on. */
  #expectedCopy: string | undefined;

  constructor() {
    for (const signal of signals) process.on(signal, () => this.#onSignal(signal));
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

  #onSignal(signal: string): void {
    if (signal === this.#expectedCopy) {
      this.#expectedCopy = undefined;
      return;
    }
    if (!this.isRequested && isVisibleVariable("npm_lifecycle_event")) {
      this.#expectedCopy = signal;
      const expire = (): void => {
        this.#expectedCopy = undefined;
      };
      // After a stall, timers fire before the signals that have arrived meanwhile. So a second timer ends the wait.
      setTimeout(() => setTimeout(expire, sameRequestMs).unref(), npmCopyMs).unref();
    }
    this.request();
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
