/** Reads an export from a byte stream. It accepts the encodings and line endings that editors and shells produce. */
import { counted } from "../../../observe/format.js";
import {
  type AttributeRecord,
  type EntryRecord,
  type Item,
  idOf,
  scheduleIn,
  type WholeJob,
} from "../../../queue/internal.js";
import { orUsageFailure, usageFailure } from "../../failure.js";
import { type InputLine, LineSplitter, tooLong } from "../../terminal/line-splitter.js";
import { entryOf } from "./export-entries.js";
import { type Fields, fieldsOf } from "./export-fields.js";
import { type Header, headerOf, type LineCounts, trailerOf } from "./export-format.js";
import { attributeOf, wholeJobOf } from "./export-jobs.js";

/** The most that JSON escaping can expand one byte of a payload or header: a control character becomes six bytes. */
const escapedBytes = 6;
const otherFieldsMaxBytes = 65_536;
const nouns = { jobs: "job", attributes: "attribute", entries: "entry line" } as const;

/** How deep a value a runtime can write again depends on its stack. */
const reasonOf = ({ message }: Error): string =>
  message.startsWith("Maximum call stack") ? "it is nested too deeply for this runtime's stack" : message;

/** The limits that an export must meet, and its name in errors. */
export interface ReaderRules {
  /** Names the input in errors. */
  readonly source: string;
  readonly jobMaxBytes: number;
  /** Whether the trailer may be missing, or have counts that don't match the lines. */
  readonly allowIncomplete: boolean;
}

/** Validates an export line by line, and yields its jobs and entries. An instance can read only once. */
export class ExportReader {
  /** The export's header, which is set before the first item is yielded. Only this class may change it. */
  header: Header | undefined;
  /** The number of lines of each kind that were read so far. Only this class may change it. */
  readonly counts: LineCounts = { jobs: 0, attributes: 0, entries: 0 };
  readonly #scheduleProducers = new Set<string>();
  readonly #rules: ReaderRules;
  /** The last item. It is held back, because attributes may follow. */
  #open: (WholeJob & { attributes: AttributeRecord[] }) | EntryRecord | undefined;
  #lineNumber = 0;
  #hasEnded = false;

  constructor(rules: ReaderRules) {
    this.#rules = rules;
  }

  /** Throws a usage failure that names the first bad line. */
  async *read(input: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): AsyncGenerator<Item, void, void> {
    const { source, jobMaxBytes, allowIncomplete } = this.#rules;
    const splitter = new LineSplitter(escapedBytes * jobMaxBytes + otherFieldsMaxBytes);
    for await (const piece of input)
      yield* this.#itemsIn(orUsageFailure(`cannot read ${source}`, () => splitter.push(piece)));
    yield* this.#itemsIn(splitter.end());
    if (this.header === undefined) throw usageFailure(`${source} is empty`);
    if (!this.#hasEnded && !allowIncomplete)
      throw usageFailure(
        `${source} is cut off after line ${this.#lineNumber}: the last line of an export is missing. To import its ${counted(this.counts.jobs, "job")} anyway, pass --allow-incomplete`,
      );
    if (this.#open !== undefined) yield this.#open;
  }

  *#itemsIn(lines: readonly InputLine[]): Iterable<Item> {
    for (const line of lines) {
      this.#lineNumber++;
      const previous = this.#open;
      try {
        this.#take(line);
      } catch (error) {
        throw usageFailure(`${this.#rules.source}, line ${this.#lineNumber}: ${reasonOf(error as Error)}`);
      }
      if (previous !== undefined && previous !== this.#open) yield previous;
    }
  }

  #take(line: InputLine): void {
    const { jobMaxBytes } = this.#rules;
    if (line === tooLong) throw new Error(`it is too long for a job of at most ${jobMaxBytes} bytes`);
    // Besides spaces, this drops byte order marks, and the end-of-file mark that `copy` appends on Windows.
    const text = line.trim();
    if (text === "" || text === "\x1a") return;
    if (this.#hasEnded) throw new Error("it follows the last line of the export. Import each export by itself");
    const fields = fieldsOf(text, jobMaxBytes + otherFieldsMaxBytes);
    if (this.header === undefined) {
      this.header = headerOf(fields);
      return;
    }
    if ("format" in fields) throw new Error("another export begins here. Import each one by itself");
    const expected = trailerOf(fields);
    if (expected !== undefined) this.#end(expected);
    else if ("attribute" in fields) this.#takeAttribute(fields);
    else if ("entry" in fields) this.#takeEntry(fields);
    else {
      this.#open = { ...wholeJobOf(fields, jobMaxBytes), attributes: [] };
      this.counts.jobs++;
    }
    // A wrong encoding also changes keys and headers. An export escapes U+FFFD, so a bare one shows the damage.
    if (text.includes("\ufffd"))
      throw new Error(
        "it has damaged characters. Save the file as UTF-8, or write U+FFFD as \\ufffd if it is intended",
      );
  }

  #takeAttribute(fields: Fields): void {
    const attribute = attributeOf(fields, this.#rules.jobMaxBytes);
    const job = this.#open;
    if (job !== undefined && "record" in job && idOf(job.record) === idOf(attribute)) job.attributes.push(attribute);
    else if (!this.#rules.allowIncomplete)
      throw new Error("an attribute must follow its job. If you have deleted that job, pass --allow-incomplete");
    this.counts.attributes++;
  }

  #takeEntry(fields: Fields): void {
    const entry = entryOf(fields, this.#rules.jobMaxBytes);
    const producer = scheduleIn(entry)?.run.producer;
    if (producer !== undefined) {
      // Two schedules with one producer would give their runs the same IDs.
      if (this.#scheduleProducers.has(producer)) throw new Error("another schedule has the same run.producer");
      this.#scheduleProducers.add(producer);
    }
    this.#open = entry;
    this.counts.entries++;
  }

  #end(expected: LineCounts): void {
    this.#hasEnded = true;
    if (this.#rules.allowIncomplete) return;
    for (const kind of ["jobs", "attributes", "entries"] as const) {
      if (expected[kind] === this.counts[kind]) continue;
      throw new Error(
        `the export had ${counted(expected[kind], nouns[kind])}, but this copy has ${this.counts[kind]}. If you have edited it, pass --allow-incomplete`,
      );
    }
  }
}
