/** Reads the traces of `hearsay sim --trace` in chunks, so that they may have any size. */

import { closeSync, openSync, readSync } from "node:fs";
import { checkStart, decoderFor } from "../../../../peer/net/platform/text-file.ts";
import { type TraceLine, traceLineExcess } from "../../../../sim/trace/trace-lines.ts";
import { type Failure, orUsageFailure, usageFailure } from "../../failure.ts";

/** A line of a trace, and its place in the file. */
export interface PositionedLine {
  readonly line: TraceLine;
  readonly place: TracePosition;
}

/** The place where a line begins. */
export interface TracePosition {
  /** The first line is 1. */
  readonly number: number;
  readonly byte: number;
}

const chunkBytes = 65_536;
/** A longer line means that the file is not a trace. */
const lineMaxBytes = 1_048_576;
const newlines = { "utf-8": Buffer.of(10), "utf-16le": Buffer.of(10, 0), "utf-16be": Buffer.of(0, 10) };
/** The position of a trace's first line. */
export const traceStart: TracePosition = { number: 1, byte: 0 };

/**
 * Reads the lines of a trace from a place on. Keeps at most one line and one chunk of the file in memory.
 *
 * @throws {@link Failure} if the file can't be read, or has an invalid line, which the message names
 */
export function* readTrace(path: string, from: TracePosition = traceStart): Generator<PositionedLine, void> {
  const unreadable = `cannot read the trace ${path}`;
  const file = orUsageFailure(unreadable, () => openSync(path, "r"));
  try {
    const head = Buffer.alloc(2);
    const headBytes = orUsageFailure(unreadable, () => readSync(file, head, 0, head.length, 0));
    orUsageFailure(unreadable, () => checkStart(head.subarray(0, headBytes)));
    const decoder = decoderFor(head);
    const newline = newlines[decoder.encoding as keyof typeof newlines];
    let { number, byte } = from;
    let rest: Uint8Array = new Uint8Array(0);
    let at = from.byte;
    let before = 0;
    for (;;) {
      const chunk = new Uint8Array(chunkBytes);
      const length = orUsageFailure(unreadable, () => readSync(file, chunk, 0, chunk.length, at));
      at += length;
      const bytes = Buffer.concat([rest, chunk.subarray(0, length)]);
      let start = 0;
      for (let end = lineEnd(bytes, newline, 0); end >= 0; end = lineEnd(bytes, newline, start)) {
        const text = decoder.decode(bytes.subarray(start, end));
        if (text.trim() !== "") {
          const line = parsed(text, path, number, before);
          before = line.at;
          yield { line, place: { number, byte } };
        }
        number++;
        byte += end + newline.length - start;
        start = end + newline.length;
      }
      rest = bytes.subarray(start);
      if (rest.length > lineMaxBytes) throw broken(path, number, "it is too long");
      if (length > 0) continue;
      // The last line may lack its line end.
      const last = decoder.decode(rest);
      if (last.trim() !== "") yield { line: parsed(last, path, number, before), place: { number, byte } };
      return;
    }
  } finally {
    closeSync(file);
  }
}

/** The offset of the next line end, or -1. In UTF-16, a match at an odd offset spans two characters, and is skipped. */
function lineEnd(bytes: Buffer, newline: Buffer, from: number): number {
  let end = bytes.indexOf(newline, from);
  while (end >= 0 && end % newline.length !== 0) end = bytes.indexOf(newline, end + 1);
  return end;
}

function parsed(text: string, path: string, number: number, before: number): TraceLine {
  const excess = traceLineExcess(text);
  if (excess !== undefined) throw broken(path, number, `it ${excess}`);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw broken(path, number, "it is not JSON");
  }
  const { at, peer, event } = (value ?? {}) as { readonly [name: string]: unknown };
  if (typeof at !== "number" || !(at >= 0)) throw broken(path, number, "it has no time (at)");
  if (typeof peer !== "number" || !Number.isInteger(peer))
    throw broken(path, number, "it has no number of a peer (peer)");
  if (typeof event !== "string") throw broken(path, number, "it does not say what happened (event)");
  if (at < before) throw broken(path, number, `its time goes back, from ${before} to ${at}`);
  return value as TraceLine;
}

function broken(path: string, number: number, why: string): Failure {
  return usageFailure(`${path}, line ${number}, is not a line of a trace: ${why}`);
}
