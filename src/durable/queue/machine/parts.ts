/**
 * The payloads, attributes and logs of jobs. A job's row is written again at each change of its state, so it has only
 * the small values. Each larger one, and each line of a log, has a row of its own.
 */
import { checksumOf, DamageError } from "../../storage/damage.ts";
import { type AttributeName, attributeBytes } from "../model/attributes.ts";
import {
  type AttributeRecord,
  contentBytes,
  encodingOf,
  idOf,
  type JobRecord,
  type QueueRecord,
} from "../model/records.ts";
import { asBuffer } from "../protocol/codec.ts";
import { bytesOfPart, type Job, type Part, recordOf, stateOf, type ValueName } from "./job.ts";
import { mustMatch, type Statements, unbounded } from "./tables.ts";

/** The longest payload, and the longest other value, in a job's row. Several such rows must fit into a page of SQLite. */
const inlineMax = { payload: 1_024, other: 256 } as const;
/** The `line` of the rows that are not lines of a log. */
const noLine = -1;

/** The attributes besides the payload, in the order of an export. An import needs the result of a child before its parent. */
export const valueNames: readonly ValueName[] = ["error", "progress", "result", "trace", "failedChild", "parent"];

/** The place of a line in its log: its version, and its name as JSON. */
export type LinePosition = readonly [line: number, name: string];

interface Row {
  readonly line: number;
  readonly name: string;
  readonly checksum: number;
  readonly value: Uint8Array;
}

/** The record of a job's attribute. */
export function attributeOf({ producer, seq }: Job, name: string, value: string, version = 1): AttributeRecord {
  return { type: "attribute", producer, seq, name, version, value };
}

/** What a line counts toward `maxBytes`. It has a row and an index entry of its own. */
export const lineBytes = (line: AttributeRecord): number => attributeBytes(line) + 48;

/** The position of a line. */
export const linePositionOf = ({ version, name }: Pick<AttributeRecord, "version" | "name">): LinePosition => [
  version,
  JSON.stringify(name),
];

/** The error message if a job would not fit into a message with these new values. Undefined if it would. */
export function whyViewTooLarge(
  job: Job,
  changes: readonly Pick<AttributeRecord, "name" | "value">[],
  maxBytes: number,
): string | undefined {
  const sizes = new Map(valueNames.map((name): [string, number] => [name, bytesOfPart(job.values?.[name])]));
  let bytes = job.contentBytes;
  for (const { name, value } of changes)
    if (name !== "payload") sizes.set(name, bytesOfPart(value));
    else bytes += value.length - (typeof job.payload === "string" ? job.payload.length : job.payload);
  for (const [name, size] of sizes) if (size > 0) bytes += name.length + size;
  return bytes <= maxBytes
    ? undefined
    : `the job would have ${bytes} bytes with its progress and result, and the limit is ${maxBytes}`;
}

/** Reads and writes the parts of the jobs of all queues. A job must be out of its list while its parts change. */
export class Parts {
  readonly #statements: Statements;

  constructor(statements: Statements) {
    this.#statements = statements;
  }

  /** Empty if the job has no such value. */
  value(job: Job, name: AttributeName): string {
    const part = name === "payload" ? job.payload : job.values?.[name];
    if (typeof part !== "number") return part ?? "";
    const row = this.#statements.part.get(job.id, noLine, name) as Row | undefined;
    if (row === undefined) throw new DamageError(`the ${name} of the job ${idOf(job)} is missing`);
    mustMatch(`the ${name} of a job`, row.checksum, job.id, noLine, name, row.value);
    return asBuffer(row.value).toString(encodingOf(name));
  }

  /** The job's record, with its present payload. */
  record(job: Job): JobRecord {
    return recordOf(job, this.value(job, "payload"));
  }

  /** A job as readers get it, without its log. Values that don't fit into `maxBytes` are left out. */
  view(job: Job, maxBytes: number): QueueRecord[] {
    const state = stateOf(job);
    const records: QueueRecord[] = state === undefined ? [this.record(job)] : [this.record(job), state];
    if (job.values === undefined) return records;
    let bytes = job.contentBytes;
    for (const name of valueNames) {
      if (job.values[name] === undefined) continue;
      const attribute = attributeOf(job, name, this.value(job, name));
      bytes += contentBytes(attribute);
      if (bytes <= maxBytes) records.push(attribute);
    }
    return records;
  }

  /** An empty value deletes an attribute. */
  set(job: Job, name: AttributeName, value: string): void {
    const old = name === "payload" ? job.payload : job.values?.[name];
    let part: Part = value;
    if (value.length > (name === "payload" ? inlineMax.payload : inlineMax.other))
      part = this.#put(job, noLine, name, Buffer.from(value, encodingOf(name)));
    else if (typeof old === "number") this.#statements.dropPart.run(job.id, noLine, name);
    if (name === "payload") job.payload = part;
    else if (part !== "") job.values = { ...job.values, [name]: part };
    else if (old !== undefined) {
      const { [name]: _deleted, ...rest } = job.values!;
      job.values = Object.keys(rest).length === 0 ? undefined : rest;
    }
  }

  /** Some lines of a log, between two positions that both count. */
  lines(
    job: Job,
    {
      from,
      to,
      isReversed = false,
    }: { from?: LinePosition | undefined; to?: LinePosition | undefined; isReversed?: boolean },
    limit: number,
    offset = 0,
  ): AttributeRecord[] {
    if (job.logLines === 0) return [];
    const statement = isReversed ? this.#statements.linesBack : this.#statements.lines;
    const rows = statement.all(job.id, ...(from ?? [0, ""]), ...(to ?? [unbounded, "~"]), limit, offset);
    return (rows as unknown as Row[]).map(({ line, name, checksum, value }) => {
      mustMatch("a line of a job's log", checksum, job.id, line, name, value);
      return attributeOf(job, JSON.parse(name), asBuffer(value).toString("utf8", 1), line);
    });
  }

  hasLine(job: Job, line: AttributeRecord): boolean {
    return job.logLines > 0 && this.#statements.part.get(job.id, ...linePositionOf(line)) !== undefined;
  }

  addLine(job: Job, line: AttributeRecord): void {
    // Some runtimes bind an empty array as null, so a line begins with a space.
    this.#put(job, ...linePositionOf(line), Buffer.from(` ${line.value}`));
    job.logLines++;
    job.logBytes += lineBytes(line);
    job.lastLine = Math.max(job.lastLine, line.version);
  }

  dropLine(job: Job, line: AttributeRecord): void {
    this.#statements.dropPart.run(job.id, ...linePositionOf(line));
    job.logLines--;
    job.logBytes -= lineBytes(line);
  }

  /** Deletes the rows of a job that is deleted. */
  dropAll({ id, payload, values, logLines }: Job): void {
    const hasValues = values !== undefined && Object.values(values).some((part) => typeof part === "number");
    if (typeof payload === "number" || hasValues || logLines > 0) this.#statements.dropParts.run(id);
  }

  #put({ id }: Job, line: number, name: string, value: Uint8Array): number {
    this.#statements.putPart.run(id, line, name, checksumOf(id, line, name, value), value);
    return value.length;
  }
}
