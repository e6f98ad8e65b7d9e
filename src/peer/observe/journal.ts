/**
 * Receives all events of one seed or peer. Passes them on to its owner, the screen and the log file, and turns problems
 * into a limited number of warnings.
 */
import { join } from "node:path";
import type { Refusal } from "../net/connections/refusals.ts";
import type { DriverOwner } from "../net/driver/driver.ts";
import { guarded } from "../net/platform/process-warning.ts";
import { printable } from "./format.ts";
import type { JournalOptions } from "./journal-options.ts";
import { LogFile } from "./log-file.ts";
import { refusalWarning } from "./log-lines.ts";
import { Warnings } from "./warnings.ts";

/** Turns events into text. */
export interface JournalFormatter<Event> {
  readonly linesOf: (event: Event) => string[];
  readonly warningsOf: (event: Event) => string[];
  /** Whether an event has the level `warning` even without a text, because the same problem was reported before. */
  readonly isRepeatedProblem?: (event: Event) => boolean;
  /** Decides which forms a warning about a refused text names. Default: `peer`. */
  readonly role?: "seed" | "peer";
}

/** The journal of one seed or peer. */
export class EventJournal<Event> implements DriverOwner<Event> {
  readonly #options: JournalOptions<Event>;
  readonly #formatter: JournalFormatter<Event>;
  readonly #warnings: Warnings;
  #log: LogFile | undefined;
  #signature = "";

  constructor(options: JournalOptions<Event>, formatter: JournalFormatter<Event>) {
    this.#options = {
      ...options,
      onEvent: guarded("onEvent", (event, level) => options.onEvent?.(event, level)),
      onLine: guarded("onLine", (line) => options.onLine?.(line)),
      onWarning: guarded("onWarning", (line) => options.onWarning?.(line)),
    };
    this.#formatter = formatter;
    this.#warnings = new Warnings((text) => {
      const line = printable(text);
      this.#log?.line(line + this.#signature);
      this.#options.onWarning?.(line);
    });
  }

  /**
   * Opens the log file, if the options ask for one. Warns if it can't be written.
   *
   * @param writer - named at the end of each line, for a file that several programs share
   */
  async open(fileName: string, writer?: string): Promise<void> {
    if (writer !== undefined) this.#signature = ` [${writer}]`;
    const { logDir } = this.#options;
    if (logDir === undefined) return;
    this.#log = await LogFile.open(join(logDir, fileName), (line) => this.#warnings.warn(line));
  }

  /** Lets the open log file collect lines for this long before it writes them. */
  collectLines(forMs: number): void {
    if (this.#log !== undefined) this.#log.collectMs = forMs;
  }

  event(event: Event): void {
    // Any line may contain text from another peer, so control characters are escaped.
    const lines = this.#formatter.linesOf(event).map(printable);
    const warnings = this.#formatter.warningsOf(event);
    const isProblem = warnings.length > 0 || this.#formatter.isRepeatedProblem?.(event);
    this.#options.onEvent?.(event, isProblem ? "warning" : lines.length > 0 ? "info" : "debug");
    for (const line of lines) {
      this.#log?.line(line + this.#signature);
      this.#options.onLine?.(line);
    }
    for (const warning of warnings) this.#warnings.warn(warning);
  }

  /** Logs a warning that is not tied to an event. */
  warn(line: string): void {
    this.#warnings.warn(line);
  }

  onRefusal(refused: Refusal): void {
    this.#warnings.warn(refusalWarning(refused, this.#formatter.role ?? "peer"));
  }

  /** Reports the number of suppressed warnings, and closes the log. */
  async close(): Promise<void> {
    this.#warnings.flush();
    await this.#log?.close();
  }
}
