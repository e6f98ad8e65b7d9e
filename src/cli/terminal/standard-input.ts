/**
 * Reads standard input line by line: the answer to a question first, then the chat.
 *
 * Nothing is read ahead. Lines that were typed early wait in the pipe or terminal, and are not lost between two
 * readers.
 */
import { createInterface, type Interface } from "node:readline";
import { usageFailure } from "../failure.js";
import { readPort } from "../options/values.js";
import type { Output } from "./output.js";

/** The lines of standard input. */
export class StandardInput {
  readonly #waiting: string[] = [];
  #lines: Interface | undefined;
  #ended = false;
  #take: ((line: string | undefined) => void) | undefined;

  /** The next line. Undefined at the end of the input. */
  next(): Promise<string | undefined> {
    const line = this.#waiting.shift();
    if (line !== undefined) return Promise.resolve(line);
    if (this.#ended) return Promise.resolve(undefined);
    this.#open().resume();
    return new Promise((resolve) => {
      this.#take = resolve;
    });
  }

  /** Releases standard input, so that it does not keep the process running. */
  close(): void {
    this.#ended = true;
    this.#lines?.close();
    process.stdin.pause();
  }

  #open(): Interface {
    if (this.#lines !== undefined) return this.#lines;
    const lines = createInterface({ input: process.stdin, terminal: false, crlfDelay: Number.POSITIVE_INFINITY });
    this.#lines = lines;
    process.stdin.on("error", () => lines.close());
    lines.on("line", (line) => {
      if (this.#take === undefined) this.#waiting.push(line);
      else this.#give(line);
      // One read of a pipe may return many lines. Further lines wait in the pipe.
      if (this.#waiting.length > 0) lines.pause();
    });
    lines.on("close", () => {
      this.#ended = true;
      this.#give(undefined);
    });
    return lines;
  }

  #give(line: string | undefined): void {
    const take = this.#take;
    this.#take = undefined;
    take?.(line);
  }
}

/**
 * The folder for the log, or undefined for no log. A program that asks for its port logs to the current folder, like
 * the original programs. Others need `--log-dir`, because the current folder may be read-only in a container.
 */
export function logFolder({ port, logDir }: { port?: number | undefined; logDir?: string }): string | undefined {
  const isPortAsked = port === undefined;
  return logDir ?? (isPortAsked ? "." : undefined);
}

/** Asks for the port with the text of the original programs. Throws a {@link Failure} without a valid answer. */
export async function askPort(input: StandardInput, what: "seed" | "peer", output: Output): Promise<number> {
  output.question(`Enter port number for ${what}: `);
  const line = await input.next();
  // A terminal shows the typed line end, a pipe does not.
  if (!process.stdin.isTTY || line === undefined) output.question("\n");
  if (line === undefined) {
    throw usageFailure("there is no port number on standard input: give one there, or with --port");
  }
  const answer = line.trim();
  const port = readPort(answer);
  if (port !== undefined) return port;
  const shown = JSON.stringify(answer.length > 40 ? `${answer.slice(0, 40)}…` : answer);
  throw usageFailure(`${shown} is not a port: expected a number from 0 (any free port) to 65535`);
}
