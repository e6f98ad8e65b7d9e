/** All processes append to one file. Its order is therefore consistent with causality, and a kill loses no line. */
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import type { Entry, Line } from "../common/lines.ts";

/** Milliseconds on a clock that all processes of the machine share. */
export function monotonicMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n);
}

/** One process's access to the history. */
export class HistoryFile {
  readonly #writer: number;
  readonly #reader: number;
  readonly #startedAt: number;
  #rest = "";
  #lastAt = 0;

  constructor(path: string, startedAt: number) {
    this.#writer = openSync(path, "a");
    this.#reader = openSync(path, "r");
    this.#startedAt = startedAt;
  }

  append(peer: number, entry: Entry): void {
    // A kill can cut a write short at a page boundary. The leading newline keeps the next line whole.
    writeSync(this.#writer, `\n${JSON.stringify({ at: monotonicMs() - this.#startedAt, peer, ...entry })}\t`);
  }

  /** The complete lines since the last call. */
  read(): Line[] {
    const records = (this.#rest + readFileSync(this.#reader, "utf8")).split("\t");
    this.#rest = records.pop()!;
    return records.map((record) => {
      const line: Line = JSON.parse(record.slice(record.lastIndexOf("\n")));
      // A process may be preempted between reading the clock and writing.
      this.#lastAt = Math.max(this.#lastAt, line.at);
      return { ...line, at: this.#lastAt };
    });
  }

  close(): void {
    closeSync(this.#writer);
    closeSync(this.#reader);
  }
}
