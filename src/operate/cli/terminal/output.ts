/**
 * Output of a command: results on stdout (with `--json` one event a line), warnings on stderr.
 *
 * A closed stdout (`| head`) is not an error: further output is dropped, and a callback lets the command end. Any other
 * error of stdout, such as a full disk, ends the command with exit code 1. A server keeps running instead.
 *
 * Any text may come from another peer. So control characters are made visible in all logs, warnings and errors, and in
 * results that go to a terminal.
 */
import { once } from "node:events";
import { writeSync } from "node:fs";
import { printable } from "../../../peer/observe/format.ts";
import type { LogLevel } from "../../../peer/observe/journal-options.ts";
import { exitFailed } from "../exit-codes.ts";
import { Failure } from "../failure.ts";
import { BoundedLog } from "./bounded-log.ts";
import { type Colors, createColors } from "./colors.ts";
import { printableJson, printableLines } from "./escapes.ts";

/**
 * The file descriptor of stdout. `writeNow` uses it directly, because accessing `process.stdout` makes a pipe
 * non-blocking.
 */
const stdoutFile = 1;

/** Options of every command. */
export interface OutputOptions {
  /** Prints NDJSON on stdout instead of lines. */
  readonly json?: boolean;
  /** False after `--no-color`. */
  readonly color?: boolean;
  /** The least important level that is printed. Default: `info`, or `debug` with `json`. */
  readonly logLevel?: LogLevel;
}

/** A `command` fails if its output can't be written. The output of a `server` is only a log, so it keeps running. */
export type OutputRole = "command" | "server";

/** Values of `--log-level`. Each level includes those before it. */
export const logLevels: readonly LogLevel[] = ["error", "warning", "info", "debug"];

/** The standard streams of one command. */
export class Output {
  /** Whether stdout has NDJSON. */
  readonly json: boolean;
  readonly #stderrColors: Colors;
  /** Receives warnings while a live view uses the terminal. */
  divertWarnings: ((line: string) => void) | undefined;
  readonly #logLevel: LogLevel;
  readonly #waits = new AbortController();
  readonly #stdoutLog = new BoundedLog(process.stdout, (count) =>
    this.json ? eventLine("log-dropped", { count }) : missingLine(count),
  );
  readonly #stderrLog = new BoundedLog(process.stderr, missingLine);
  #drained: Promise<unknown> | undefined;
  #readerGone = false;
  #hasLostLines = false;

  /** @param onReaderGone - called once when stdout is closed */
  constructor(options: OutputOptions, onReaderGone: () => void = () => {}, role: OutputRole = "command") {
    this.json = options.json ?? false;
    this.#logLevel = options.logLevel ?? (this.json ? "debug" : "info");
    this.#stderrColors = createColors(wantsColor(process.stderr, options));
    process.stdout.on("error", (error: NodeJS.ErrnoException) => {
      if (this.#readerGone) return;
      if (role === "server" && error.code !== "EPIPE") {
        // The standard streams stay open after an error, so the log continues when the disk has space again.
        if (!this.#hasLostLines)
          this.warning(`cannot write to stdout: ${error.message}; lines are lost until it works again`);
        this.#hasLostLines = true;
        return;
      }
      this.#readerGone = true;
      if (error.code !== "EPIPE") {
        printFailure(`cannot write to stdout: ${error.message}`, options);
        process.exit(exitFailed);
      }
      onReaderGone();
    });
    process.stderr.on("error", () => {
      // Without stderr, the error can't be reported anywhere.
    });
  }

  /** Prints a result. Does nothing with `--json`. */
  line(text: string): void {
    this.text(`${text}\n`);
  }

  /** Like {@link line}, but keeps escape codes. The caller must have made any text from other peers printable. */
  coloredLine(text: string): void {
    if (!this.json) this.#write(`${text}\n`);
  }

  /** Prints a line of the log to stdout, for programs without other results. Does nothing with `--json`. */
  log(text: string, level: LogLevel = "info"): void {
    if (!this.json && this.#prints(level)) this.#log(`${printable(text)}\n`);
  }

  /** Prints an event with `--json`. Without a level, the event is a result, which every `--log-level` prints. */
  event(type: string, fields: object = {}, level: LogLevel = "error"): void {
    if (!this.json || !this.#prints(level)) return;
    if (level === "error") this.#write(eventLine(type, fields));
    else this.#log(eventLine(type, fields));
  }

  /** Prints any object as a line of JSON with `--json`. */
  jsonLine(value: object): void {
    if (this.json) this.#write(`${printableJson(value)}\n`);
  }

  /** Prints a prompt: on stdout like the original programs, or on stderr with `--json`. */
  prompt(text: string): void {
    if (this.json) process.stderr.write(text);
    else this.#write(text);
  }

  /** Prints a warning on stderr, also with `--json`. */
  warning(text: string): void {
    if (!this.#prints("warning")) return;
    if (this.divertWarnings !== undefined) this.divertWarnings(printable(text));
    else this.#stderrLog.write(`${this.#stderrColors.yellow("warning:")} ${printable(text)}\n`);
  }

  /** Prints progress on stderr. Does nothing with `--json`. */
  note(text: string, level: LogLevel = "info"): void {
    if (this.json || !this.#prints(level)) return;
    if (this.divertWarnings !== undefined) this.divertWarnings(printable(text));
    else this.#stderrLog.write(`${printable(text)}\n`);
  }

  /** Prints a result without adding a line end. Does nothing with `--json`. */
  text(text: string): void {
    if (!this.json) this.#write(process.stdout.isTTY ? printableLines(text) : text);
  }

  /** Prints the content of a file as it is, also with `--json`. It must have no control characters but line ends. */
  data(text: string): void {
    this.#write(text);
  }

  /** Waits out backpressure on stdout. Returns at once if stdout is closed, and after {@link endWaits}. */
  async waitForDrain(): Promise<void> {
    const { stdout } = process;
    // A failed write empties the buffer without a `drain`.
    if (this.#readerGone || !stdout.writableNeedDrain || stdout.writableLength === 0) return;
    // Errors are ignored here, because the `error` listener added in the constructor handles them.
    this.#drained ??= once(stdout, "drain", { signal: this.#waits.signal }).catch(() => {});
    await this.#drained;
    this.#drained = undefined;
  }

  /**
   * Makes {@link waitForDrain} return at once from now on, so that a slow reader can't keep the command from ending.
   */
  endWaits(): void {
    this.#waits.abort();
  }

  /** Waits until stdout has written everything. */
  async flush(): Promise<void> {
    if (!this.#readerGone) await written(process.stdout);
  }

  #prints(level: LogLevel): boolean {
    return logLevels.indexOf(level) <= logLevels.indexOf(this.#logLevel);
  }

  #write(text: string): void {
    if (!this.#readerGone) process.stdout.write(text);
  }

  /** Network events cause log lines, so backpressure can't slow them down. They are dropped if too many are waiting. */
  #log(line: string): void {
    if (!this.#readerGone) this.#stdoutLog.write(line);
  }
}

function eventLine(type: string, fields: object): string {
  return `${printableJson({ time: new Date().toISOString(), event: type, ...fields })}\n`;
}

function missingLine(count: number): string {
  return `(${count} lines are missing here)\n`;
}

/** Resolves when a stream has written everything, or has failed. */
export async function written(stream: NodeJS.WriteStream): Promise<void> {
  if (stream.writableLength > 0) await new Promise((resolve) => stream.write("", resolve));
  // A stream emits `error` only after the write callback, so wait one more turn for it.
  await new Promise((resolve) => setImmediate(resolve));
}

/** Prints the error line of a failed command. */
export function printFailure(message: string, options: OutputOptions): void {
  const { red } = createColors(wantsColor(process.stderr, options));
  process.stderr.write(`${red("error:")} ${printable(message)}\n`);
}

/**
 * Whether a stream gets colors: only a terminal does, and never with `--no-color` or `NO_COLOR` (no-color.org). The
 * stream's `hasColors` denies them to terminals that Node.js does not know, such as Alacritty and foot.
 */
export function wantsColor(stream: { readonly isTTY?: boolean }, options: OutputOptions): boolean {
  if (options.color === false || (process.env.NO_COLOR ?? "") !== "") return false;
  return stream.isTTY === true && process.env.TERM !== "dumb";
}

/** Writes to stdout synchronously. A closed pipe is ignored. Any other error throws a {@link Failure}. */
export function writeNow(text: string): void {
  try {
    writeWhole(stdoutFile, text);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== "EPIPE") throw new Failure(`cannot write to stdout: ${message}`, exitFailed);
  }
}

/** Writes the whole text to an open file. A nearly full disk accepts a part first, and fails at the next write. */
export function writeWhole(file: number, text: string): void {
  let bytes = Buffer.from(text);
  while (bytes.length > 0) bytes = bytes.subarray(writeSync(file, bytes));
}

/** Work that ends within this time prints no progress. */
const shortMs = 1_000;

/** Returns the promise's result. Prints `text` on stderr if that takes longer than a second. */
export async function withProgress<T>(output: Output, text: string, promise: Promise<T>): Promise<T> {
  using _timer = setTimeout(() => output.note(`${text} …`), shortMs);
  return await promise;
}
