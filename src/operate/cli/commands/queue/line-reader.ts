/**
 * Reads the lines of an export from a byte stream, for queues and stores. It accepts the encodings and line endings that
 * editors and shells produce.
 */
import { counted } from "../../../../peer/observe/format.ts";
import { orUsageFailure, usageFailure } from "../../failure.ts";
import { type InputLine, LineSplitter, tooLong } from "../../terminal/line-splitter.ts";
import { type Fields, fieldsOf } from "./export-fields.ts";

/** The most that JSON escaping can expand one byte of a payload or header: a control character becomes six bytes. */
const escapedBytes = 6;
const otherFieldsMaxBytes = 65_536;

/** How deep a value a runtime can write again depends on its stack. */
const reasonOf = ({ message }: Error): string =>
  message.startsWith("Maximum call stack") ? "it is nested too deeply for this runtime's stack" : message;

/** The limits that an export must meet, and its name in errors. */
export interface LineRules {
  /** Names the input in errors. */
  readonly source: string;
  /** What the export holds, and the size limit of one of them. */
  readonly noun: "job" | "value";
  readonly maxBytes: number;
  /** Whether the trailer may be missing, or have counts that don't match the lines. */
  readonly allowIncomplete: boolean;
}

/** Throws unless an export has as many lines of a kind as its trailer says. */
export function checkCount(noun: string, expected: number, actual: number): void {
  if (expected !== actual)
    throw new Error(
      `the export had ${counted(expected, noun)}, but this copy has ${actual}. If you have edited it, pass --allow-incomplete`,
    );
}

/** Validates a header, further lines and a trailer, and yields the items in them. An instance can read only once. */
export abstract class LineReader<Header, Item> {
  /** The export's header, which is set before the first item is yielded. Only this class may change it. */
  header: Header | undefined;
  readonly #rules: LineRules;
  #lineNumber = 0;
  #hasEnded = false;

  constructor(rules: LineRules) {
    this.#rules = rules;
  }

  /** Throws if the first line is not a header. */
  protected abstract headerOf(fields: Fields): Header;

  /** Takes a line between the header and the trailer, or throws. @returns the item that is now complete, if any */
  protected abstract take(fields: Fields): Item | undefined;

  /** Throws if the trailer does not match the lines, unless the export may be incomplete. */
  protected abstract checkTrailer(fields: Fields): void;

  /** What has been read, such as `3 jobs`. */
  protected abstract get content(): string;

  /** The item that only the end of the input completes. */
  protected get last(): Item | undefined {
    return undefined;
  }

  /** Throws a usage failure that names the first bad line. */
  async *read(input: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): AsyncGenerator<Item, void, void> {
    const { source, maxBytes, allowIncomplete } = this.#rules;
    const splitter = new LineSplitter(escapedBytes * maxBytes + otherFieldsMaxBytes);
    for await (const piece of input)
      yield* this.#itemsIn(orUsageFailure(`cannot read ${source}`, () => splitter.push(piece)));
    yield* this.#itemsIn(splitter.end());
    if (this.header === undefined) throw usageFailure(`${source} is empty`);
    if (!this.#hasEnded && !allowIncomplete)
      throw usageFailure(
        `${source} is cut off after line ${this.#lineNumber}: the last line of an export is missing. To import its ${this.content} anyway, pass --allow-incomplete`,
      );
    if (this.last !== undefined) yield this.last;
  }

  *#itemsIn(lines: readonly InputLine[]): Iterable<Item> {
    for (const line of lines) {
      this.#lineNumber++;
      let item: Item | undefined;
      try {
        item = this.#takeLine(line);
      } catch (error) {
        throw usageFailure(`${this.#rules.source}, line ${this.#lineNumber}: ${reasonOf(error as Error)}`);
      }
      if (item !== undefined) yield item;
    }
  }

  #takeLine(line: InputLine): Item | undefined {
    const { noun, maxBytes } = this.#rules;
    if (line === tooLong) throw new Error(`it is too long for a ${noun} of at most ${maxBytes} bytes`);
    // Besides spaces, this drops byte order marks, and the end-of-file mark that `copy` appends on Windows.
    const text = line.trim();
    if (text === "" || text === "\x1a") return undefined;
    if (this.#hasEnded) throw new Error("it follows the last line of the export. Import each export by itself");
    const fields = fieldsOf(text, maxBytes + otherFieldsMaxBytes);
    if (this.header === undefined) {
      this.header = this.headerOf(fields);
      return undefined;
    }
    if ("format" in fields) throw new Error("another export begins here. Import each one by itself");
    this.#hasEnded = fields.end === true;
    const item = this.#hasEnded ? void this.checkTrailer(fields) : this.take(fields);
    // A wrong encoding also changes keys and headers. An export escapes U+FFFD, so a bare one shows the damage.
    if (text.includes("\ufffd"))
      throw new Error(
        "it has damaged characters. Save the file as UTF-8, or write U+FFFD as \\ufffd if it is intended",
      );
    return item;
  }
}
