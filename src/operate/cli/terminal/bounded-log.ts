/** Keeps a log that nobody reads from filling the memory. */
import type { Writable } from "node:stream";

/** The same limit as for a log file: some 40,000 lines. */
const waitingMaxBytes = 4_194_304;

/** Writes lines to a stream. While the stream's buffer is above the limit, lines are dropped and counted. */
export class BoundedLog {
  readonly #stream: Writable;
  readonly #noteOf: (count: number) => string;
  #dropped = 0;

  /** @param noteOf - makes the line that stands for the dropped ones, when the reader has caught up */
  constructor(stream: Writable, noteOf: (count: number) => string) {
    this.#stream = stream;
    this.#noteOf = noteOf;
  }

  write(line: string): void {
    if (this.#dropped === 0 && this.#stream.writableLength <= waitingMaxBytes) this.#stream.write(line);
    else if (this.#dropped++ === 0) this.#stream.once("drain", () => this.#noteMissing());
  }

  #noteMissing(): void {
    this.#stream.write(this.#noteOf(this.#dropped));
    this.#dropped = 0;
  }
}
