/** Reads an export from a stream of bytes, in the encodings and with the line ends that people save. */
import { counted } from "../../../observe/words.js";
import type { WholeJob } from "../../../queue/backup/whole-job.js";
import { usageFailure } from "../../failure.js";
import { type InputLine, LineSplitter, tooLong } from "../../terminal/line-splitter.js";
import { fieldsOf, type Header, headerOf, trailerOf, wholeJobOf } from "./export-format.js";

/** JSON writes a control character as six bytes, and headers are escaped in the same way. */
const escapedBytes = 6;
const otherFieldsMaxBytes = 65_536;

/** What an export is checked against. */
export interface ReaderRules {
  /** Names the input in errors. */
  readonly source: string;
  readonly jobMaxBytes: number;
  /** Whether the trailer may be missing, or count other jobs. */
  readonly allowIncomplete: boolean;
}

/** One pass over an export. */
export class ExportReader {
  /** Known from the first job on. Read-only outside. */
  header: Header | undefined;
  /** The jobs that were read so far. Read-only outside. */
  jobs = 0;
  readonly #rules: ReaderRules;
  #lineNumber = 0;
  #hasEnded = false;

  constructor(rules: ReaderRules) {
    this.#rules = rules;
  }

  /** Throws a usage failure that names the first bad line. */
  async *read(input: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): AsyncGenerator<WholeJob, void, void> {
    const { source, jobMaxBytes, allowIncomplete } = this.#rules;
    const splitter = new LineSplitter(escapedBytes * jobMaxBytes + otherFieldsMaxBytes);
    for await (const piece of input) yield* this.#jobsIn(splitter.push(piece));
    yield* this.#jobsIn(splitter.end());
    if (this.header === undefined) throw usageFailure(`${source} is empty`);
    if (this.#hasEnded || allowIncomplete) return;
    throw usageFailure(
      `${source} is cut off after line ${this.#lineNumber}: the last line of an export is missing. To import its ${counted(this.jobs, "job")} anyway, pass --allow-incomplete`,
    );
  }

  *#jobsIn(lines: readonly InputLine[]): Iterable<WholeJob> {
    for (const line of lines) {
      this.#lineNumber++;
      let job: WholeJob | undefined;
      try {
        job = this.#take(line);
      } catch (error) {
        throw usageFailure(`${this.#rules.source}, line ${this.#lineNumber}: ${(error as Error).message}`);
      }
      if (job !== undefined) yield job;
    }
  }

  #take(line: InputLine): WholeJob | undefined {
    const { jobMaxBytes, allowIncomplete } = this.#rules;
    if (line === tooLong) throw new Error(`it is too long for a job of at most ${jobMaxBytes} bytes`);
    // Besides spaces, this drops byte order marks, and the end-of-file mark that `copy` appends on Windows.
    const text = line.trim();
    if (text === "" || text === "\x1a") return undefined;
    if (this.#hasEnded) throw new Error("it follows the last line of the export. Import each export by itself");
    const fields = fieldsOf(text);
    if (this.header === undefined) {
      this.header = headerOf(fields);
      return undefined;
    }
    const expected = trailerOf(fields);
    if (expected === undefined) {
      const job = wholeJobOf(fields, jobMaxBytes);
      // A wrong encoding also changes keys and headers. An export escapes U+FFFD, so a bare one shows the damage.
      if (text.includes("\ufffd"))
        throw new Error(
          "it has damaged characters. Save the file as UTF-8, or write U+FFFD as \\ufffd if it is intended",
        );
      this.jobs++;
      return job;
    }
    this.#hasEnded = true;
    if (expected === this.jobs || allowIncomplete) return undefined;
    throw new Error(
      `the export had ${counted(expected, "job")}, but this copy has ${this.jobs}. If you have edited it, pass --allow-incomplete`,
    );
  }
}
