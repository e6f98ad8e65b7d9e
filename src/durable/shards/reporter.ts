/** Tells the application and the logger what goes wrong at one host. */

import { HearsayError, type HearsayErrorCode } from "../../peer/api/errors.ts";
import { WarningLimit } from "../../peer/api/events/warning-limit.ts";
import { rangesOf } from "./placement.ts";
import type { Runtime } from "./runtime.ts";

/** Limit for the list of shards in a message. */
const listMaxLength = 200;

/** The errors and warnings of one host. */
export class Reporter {
  readonly #runtime: Runtime;
  readonly #name: string;
  readonly #onError: ((error: Error) => void) | undefined;
  readonly #warnings = new WarningLimit();

  constructor(runtime: Runtime, name: string, onError: ((error: Error) => void) | undefined) {
    this.#runtime = runtime;
    this.#name = name;
    this.#onError = onError;
  }

  /** Names shards in a message. */
  describe(shards: readonly number[]): string {
    const ranges = rangesOf(shards);
    const list =
      ranges.length > listMaxLength ? `${ranges.slice(0, ranges.lastIndexOf(",", listMaxLength))},…` : ranges;
    return `the shards ${list} of ${JSON.stringify(this.#name)}`;
  }

  /** `onError` runs in a microtask of its own, so that its exception can't interrupt a move. */
  report(error: HearsayError): void {
    if (this.#onError === undefined) this.warn(error.code, error.message);
    else void Promise.resolve(error).then(this.#onError);
  }

  reportClosed(code: HearsayErrorCode, shards: readonly number[], reason: string): void {
    if (shards.length > 0) this.report(new HearsayError(code, `${this.describe(shards)} were closed: ${reason}`));
  }

  /** Logs a warning. Those of one kind are rate-limited. */
  warn(kind: string, message: string): void {
    const text = this.#runtime.isEnded ? message : this.#warnings.admit(kind, this.#runtime.peer.now(), () => message);
    if (text !== undefined) this.#runtime.warn(text);
  }

  /** Runs a write to a presence list, which is refused while the peer closes, or when the shared maps are full. */
  tryWrite(write: () => void): void {
    try {
      write();
    } catch (error) {
      if ((error as HearsayError).code !== "closed") this.report(error as HearsayError);
    }
  }
}
