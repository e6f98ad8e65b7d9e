/**
 * Splits a stream of text into lines of limited length, with LF, CRLF or CR line ends. `node:readline` has no limit, and
 * `split2` either ends the stream at a long line or drops it in silence.
 */
import { checkStart, decoderFor } from "../../../peer/net/platform/text-file.ts";

/** Stands for a line above the limit. It is reported as soon as the limit is passed, and the rest of it is skipped. */
export const tooLong = Symbol("too long");

/** A line without its line end. Invalid bytes are U+FFFD. */
export type InputLine = string | typeof tooLong;

/** Accepts chunks of any size, and buffers at most one line. */
export class LineSplitter {
  readonly #maxBytes: number;
  #decoder: InstanceType<typeof TextDecoder> | undefined;
  /** The first byte of the input, held back until a second byte reveals the encoding. */
  #first: Uint8Array = new Uint8Array(0);
  /** The incomplete current line. Undefined while the rest of an overlong line is being skipped. */
  #line: string | undefined = "";
  #lineBytes = 0;
  #isAfterReturn = false;

  /** @param maxBytes - the longest line, in bytes of UTF-8 */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** The lines that these bytes complete. @throws TextFileError if the input does not begin like text */
  push(piece: Uint8Array): InputLine[] {
    if (this.#decoder !== undefined) return this.#split(this.#decoder.decode(piece, { stream: true }));
    const start = Buffer.concat([this.#first, piece]);
    // The encoding shows only in the first two bytes. A lone line feed is passed on anyway, so that Enter takes effect.
    if (start.length < 2 && start[0] !== 0x0a) {
      this.#first = start;
      return [];
    }
    checkStart(start);
    this.#decoder = decoderFor(start);
    return this.push(start);
  }

  /** The last line, if it has no line end. */
  end(): InputLine[] {
    const lines = this.#split(this.#decoder?.decode() ?? new TextDecoder().decode(this.#first));
    return this.#line ? [...lines, this.#line] : lines;
  }

  #split(text: string): InputLine[] {
    if (text === "") return [];
    const fresh = this.#isAfterReturn && text.startsWith("\n") ? text.slice(1) : text;
    this.#isAfterReturn = text.endsWith("\r");
    const lines: InputLine[] = [];
    for (const [index, part] of fresh.split(/\r\n?|\n/).entries()) {
      if (index > 0) {
        if (this.#line !== undefined) lines.push(this.#line);
        this.#line = "";
        this.#lineBytes = 0;
      }
      if (this.#line === undefined) continue;
      this.#lineBytes += Buffer.byteLength(part);
      this.#line = this.#lineBytes > this.#maxBytes ? undefined : this.#line + part;
      if (this.#line === undefined) lines.push(tooLong);
    }
    return lines;
  }
}
