/**
 * Reads standard input line by line: the answer to a prompt first, then the chat.
 *
 * Nothing is read ahead. Lines that were typed early wait in the pipe or terminal, and are not lost between two
 * readers.
 */
import { peerDefaults } from "../../../protocol/core/config.ts";
import { exitFailed } from "../exit-codes.ts";
import { Failure, usageFailure } from "../failure.ts";
import { type InputLine, LineSplitter, tooLong } from "./line-splitter.ts";
import type { Output } from "./output.ts";

const { maxPayloadBytes } = peerDefaults;

/** Why a line is {@link tooLong}. */
export const tooLongText = `a message can have at most ${maxPayloadBytes} bytes, and this line has more`;

/** The lines of standard input. A line may be as long as a message. */
export class StandardInput {
  readonly #splitter = new LineSplitter(maxPayloadBytes);
  /** Buffered lines in reverse order, so that `pop` takes the next. */
  #waiting: InputLine[] = [];
  #isOpen = false;
  #ended = false;
  #error: Error | undefined;
  #wake: () => void = () => {};

  /** The next line. Undefined at the end of the input, and after {@link close}. */
  async next(): Promise<InputLine | undefined> {
    while (this.#waiting.length === 0 && !this.#ended) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        this.#resume();
      });
    }
    return this.#waiting.pop();
  }

  /** Why the input could not be read to its end. */
  get trouble(): string | undefined {
    return this.#error && `cannot read standard input: ${this.#error.message}`;
  }

  /** Throws a {@link Failure} if an error has ended the input. */
  checkEnd(): void {
    if (this.trouble !== undefined) throw new Failure(this.trouble, exitFailed);
  }

  /** Releases standard input, so that it does not keep the process running. */
  close(): void {
    this.#waiting = [];
    this.#take([], true);
  }

  #resume(): void {
    if (!this.#isOpen) {
      this.#isOpen = true;
      process.stdin.on("data", (piece: Buffer) => {
        try {
          this.#take(this.#splitter.push(piece), false);
        } catch (error) {
          this.#fail(error as Error);
        }
      });
      process.stdin.on("end", () => this.#take(this.#splitter.end(), true));
      process.stdin.on("error", (error) => this.#fail(error));
    }
    process.stdin.resume();
  }

  #fail(error: Error): void {
    this.#error = error;
    this.#take([], true);
  }

  #take(lines: InputLine[], isLast: boolean): void {
    if (this.#ended) return;
    this.#waiting = [...lines.reverse(), ...this.#waiting];
    this.#ended = isLast;
    // One read of a pipe may return many lines. Further lines wait in the pipe.
    process.stdin.pause();
    this.#wake();
  }
}

/** The lines of a chat. Empty lines are left out, and so are lines that are too long, with a warning. */
export async function* chatLines(input: StandardInput, output: Output): AsyncGenerator<string> {
  for (let line = await input.next(); line !== undefined; line = await input.next()) {
    if (line === tooLong) output.warning(`the line was not published: ${tooLongText}`);
    else if (line.trim() !== "") yield line;
  }
  if (input.trouble !== undefined) output.warning(input.trouble);
}

/** Asks for the port like the original programs, and returns the answer. Throws a {@link Failure} if there is none. */
export async function askPort(input: StandardInput, what: "seed" | "peer", output: Output): Promise<string> {
  output.prompt(`Enter port number for ${what}: `);
  const line = await input.next();
  // A terminal echoes the typed line end, but a pipe does not, so end the prompt's line here.
  if (!process.stdin.isTTY || line === undefined) output.prompt("\n");
  if (line === undefined) {
    throw usageFailure(input.trouble ?? "there is no port number on standard input: give one there, or with --port");
  }
  return line === tooLong ? "…" : line;
}
