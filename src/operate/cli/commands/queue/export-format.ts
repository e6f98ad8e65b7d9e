/**
 * The lines of an export: a header, the entries and jobs, and a trailer that counts them. This is a stored format,
 * described in `docs/internals/protocol/formats.md`.
 * Every later release must read the files `test/operate/cli/queue-export-*.jsonl`.
 */
import { type Item, isJob } from "../../../../durable/queue/internal.ts";
import { entryLine } from "./export-entries.ts";
import { checkFormat, type Fields, integerOf, lineOf, stringOf, timeMax } from "./export-fields.ts";
import { jobLines } from "./export-jobs.ts";

const format = "hearsay-queue";
/** A new field of a job or an entry needs a new version, because a reader must not drop what it does not know. */
const version = 2;

/** What the first line says about the exported queue. */
export interface Header {
  readonly queue: string;
  /** Milliseconds since 1970. */
  readonly exportedAt: number;
  readonly isPaused: boolean;
  /**
   * The queue's network. It only serves as the default for a new data directory, so a reader may ignore it. Exports of
   * release 0.6 lack it.
   */
  readonly network?: string;
}

/** The number of lines of each kind. */
export interface LineCounts {
  jobs: number;
  attributes: number;
  entries: number;
}

/** Writes the first line, which also names the format and its version. */
export function headerLine(header: Header): string {
  return lineOf({ format, version, ...header });
}

/** Writes the last line. A reader treats an export without this line as incomplete. */
export function trailerLine(counts: LineCounts): string {
  return lineOf({ end: true, ...counts });
}

/** The lines of one job or entry. */
export function itemLines(item: Item): string {
  return isJob(item) ? jobLines(item) : entryLine(item);
}

/** Reads the first line. Throws if it is not a header, or is from a newer version of the format. */
export function headerOf(fields: Fields): Header {
  checkFormat(fields, "queue", version);
  const exportedAt = integerOf(fields, "exportedAt", 0, timeMax);
  const network = typeof fields.network === "string" && fields.network !== "" && { network: fields.network };
  return { queue: stringOf(fields, "queue"), exportedAt, isPaused: fields.isPaused === true, ...network };
}

/** Reads the counts of a trailer. Undefined for any other line. Version 1 counts only jobs. */
export function trailerOf(fields: Fields): LineCounts | undefined {
  if (fields.end !== true) return undefined;
  const count = (name: keyof LineCounts): number => integerOf({ attributes: 0, entries: 0, ...fields }, name);
  return { jobs: count("jobs"), attributes: count("attributes"), entries: count("entries") };
}
