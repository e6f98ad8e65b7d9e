/** Reads the export of a queue from a byte stream. */

import {
  type AttributeRecord,
  type EntryRecord,
  type Item,
  idOf,
  scheduleIn,
  type WholeJob,
} from "../../../../durable/queue/internal.ts";
import { counted } from "../../../../peer/observe/format.ts";
import { entryOf } from "./export-entries.ts";
import type { Fields } from "./export-fields.ts";
import { type Header, headerOf, type LineCounts, trailerOf } from "./export-format.ts";
import { attributeOf, wholeJobOf } from "./export-jobs.ts";
import { checkCount, LineReader, type LineRules } from "./line-reader.ts";

const nouns = { jobs: "job", attributes: "attribute", entries: "entry line" } as const;

/** The limits that an export must meet, and its name in errors. */
export interface ReaderRules extends Pick<LineRules, "source" | "allowIncomplete"> {
  readonly jobMaxBytes: number;
}

/** Validates an export line by line, and yields its jobs and entries. An instance can read only once. */
export class ExportReader extends LineReader<Header, Item> {
  /** The number of lines of each kind that were read so far. Only this class may change it. */
  readonly counts: LineCounts = { jobs: 0, attributes: 0, entries: 0 };
  readonly #scheduleProducers = new Set<string>();
  readonly #rules: ReaderRules;
  /** The last item. It is held back, because attributes may follow. */
  #open: (WholeJob & { attributes: AttributeRecord[] }) | EntryRecord | undefined;

  constructor(rules: ReaderRules) {
    super({ ...rules, noun: "job", maxBytes: rules.jobMaxBytes });
    this.#rules = rules;
  }

  protected override get content(): string {
    return counted(this.counts.jobs, "job");
  }

  protected override get last(): Item | undefined {
    return this.#open;
  }

  protected override headerOf(fields: Fields): Header {
    return headerOf(fields);
  }

  protected override take(fields: Fields): Item | undefined {
    const previous = this.#open;
    if ("attribute" in fields) this.#takeAttribute(fields);
    else if ("entry" in fields) this.#takeEntry(fields);
    else {
      this.#open = { ...wholeJobOf(fields, this.#rules.jobMaxBytes), attributes: [] };
      this.counts.jobs++;
    }
    return previous === this.#open ? undefined : previous;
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

  protected override checkTrailer(fields: Fields): void {
    const expected = trailerOf(fields)!;
    if (this.#rules.allowIncomplete) return;
    for (const kind of ["jobs", "attributes", "entries"] as const)
      checkCount(nouns[kind], expected[kind], this.counts[kind]);
  }
}
