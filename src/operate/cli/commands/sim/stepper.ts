/**
 * A position in a trace that is read step by step.
 *
 * Reading forward records checkpoints in the file. Going back reads again from a checkpoint, so a trace of any size
 * needs little memory.
 */

import { isWanted, type TraceFilter, TraceNames } from "../../../../sim/trace/trace-filter.ts";
import type { TraceLine } from "../../../../sim/trace/trace-lines.ts";
import { type PositionedLine, readTrace, type TracePosition, traceStart } from "./trace-file.ts";

/** Matching lines between two checkpoints. */
const checkpointEvery = 256;
/** Lines in memory before the current one. */
const keptMax = 2 * checkpointEvery;

/** Reads a trace in both directions. The current line is the last one of {@link view}. */
export class Stepper {
  readonly names = new TraceNames();
  readonly #path: string;
  readonly #wanted: TraceFilter;
  #lines: Generator<PositionedLine, void>;
  /** Checkpoints: the file positions of the matching lines number 0, 256, 512, … */
  readonly #places: TracePosition[] = [];
  /** The matching lines in memory. */
  #kept: TraceLine[] = [];
  #firstKept = 0;
  /** Number of the current line. -1 before the first. */
  #present = -1;
  /** Number of all matching lines. Undefined before the end was read. */
  #count: number | undefined;

  constructor(path: string, wanted: TraceFilter) {
    this.#path = path;
    this.#wanted = wanted;
    this.#lines = readTrace(path);
  }

  /** Number of the current line among the matching ones, from 1. 0 without a line. */
  get number(): number {
    return this.#present + 1;
  }

  get line(): TraceLine | undefined {
    return this.#kept[this.#present - this.#firstKept];
  }

  /** Whether the current line is known to be the last one. */
  get isAtEnd(): boolean {
    return this.#count !== undefined && this.#present >= this.#count - 1;
  }

  /** Goes forward by this number of lines, or to the last one. */
  forward(steps = 1): void {
    for (let i = 0; i < steps && this.#reach(this.#present + 1); i++) this.#present++;
  }

  /** Goes back by this number of lines, or to the first one. */
  back(steps = 1): void {
    const target = Math.max(0, this.#present - steps);
    if (this.#present < 0) return;
    if (target < this.#firstKept) this.#reopen(target);
    this.#present = target;
  }

  /** Goes to the first line at or after this time, or to the last line. */
  toTime(atMs: number): void {
    if (this.line !== undefined && this.line.at >= atMs) {
      this.#reopen(0);
      this.#present = 0;
    }
    while ((this.line?.at ?? -1) < atMs && this.#reach(this.#present + 1)) this.#present++;
  }

  /** The current line and up to `rows - 1` lines before it, oldest first. */
  view(rows: number): readonly TraceLine[] {
    const from = Math.max(0, this.#present - rows + 1);
    if (from < this.#firstKept) {
      const present = this.#present;
      this.#reopen(from);
      this.#reach(present);
    }
    return this.#kept.slice(from - this.#firstKept, this.#present - this.#firstKept + 1);
  }

  /** Reads until the matching line with this number is in memory. Returns false if there is none. */
  #reach(number: number): boolean {
    while (number >= this.#firstKept + this.#kept.length) {
      const next = this.#lines.next();
      if (next.done === true) {
        this.#count = this.#firstKept + this.#kept.length;
        return false;
      }
      const { line, place } = next.value;
      this.names.note(line);
      if (!isWanted(line, this.#wanted, this.names)) continue;
      const own = this.#firstKept + this.#kept.length;
      if (own % checkpointEvery === 0) this.#places[own / checkpointEvery] = place;
      this.#kept.push(line);
      if (this.#kept.length <= 2 * keptMax) continue;
      this.#kept = this.#kept.slice(keptMax);
      this.#firstKept += keptMax;
    }
    return true;
  }

  /** Reads again from the checkpoint before the matching line with this number. */
  #reopen(number: number): void {
    const noted = Math.max(0, Math.floor(number / checkpointEvery) - 1);
    this.#lines.return();
    this.#lines = readTrace(this.#path, this.#places[noted] ?? traceStart);
    this.#kept = [];
    this.#firstKept = noted * checkpointEvery;
    this.#reach(number);
  }
}
