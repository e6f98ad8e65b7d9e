/**
 * The values of a job that change independently of its state. Each has its own version, so progress from one side of a
 * partition does not undo a new payload from the other. Log lines are attributes too, and their versions give their
 * order in the log.
 */
import { firstReaching } from "../../../protocol/core/collections/binary-search.ts";
import { type AttributeRecord, contentBytes } from "./records.ts";

/** The attributes that callers can set. `trace` holds the stack traces of failed attempts. */
export type AttributeName = "payload" | "progress" | "result" | "error" | "trace";

/** Values by name. An empty one deletes the attribute. */
export type AttributeValues = { readonly [Name in AttributeName]?: string | undefined };

/**
 * The prefix of a log line's attribute name. The rest of the name identifies the call that wrote the line, and the
 * attribute's version is the line's position in the log.
 */
export const logPrefix = "log:";
/** The name of the attribute that marks where the log was trimmed: all lines up to its version have been dropped. */
export const logFloor = "logFloor";

/**
 * The first line of a log that has exceeded its limit. It shares the version of the next line, and its name sorts before
 * that line's.
 */
export const cutLogLine = {
  name: logPrefix,
  value: "[earlier lines were dropped, because the log is too long]",
} as const;

/** Even an empty attribute takes memory, so it must count toward `maxBytes`. */
export const attributeOverheadBytes = 32;
/**
 * The limit for the size of one job's log, as {@link Attributes.bytes} counts it. Beyond it, the oldest lines are
 * dropped.
 */
export const logMaxBytes = 2_097_152;
const none: readonly AttributeRecord[] = [];

/** What an attribute counts toward `maxBytes`. */
export function attributeBytes(record: AttributeRecord): number {
  return attributeOverheadBytes + contentBytes(record);
}

/** Makes the attribute records that a command carries. The leader fills in the job and the version. */
export function attributeRecords(values: Readonly<Record<string, string | undefined>>): AttributeRecord[] {
  const records: AttributeRecord[] = [];
  for (const name in values) {
    const value = values[name];
    if (value !== undefined) records.push({ type: "attribute", producer: "", seq: 0, name, version: 0, value });
  }
  return records;
}

/** The named values and the log of one job, with their total size. */
export class Attributes {
  #bytes = 0;
  /** A job has only a few named attributes, so an array takes less memory than a map. */
  #named: readonly AttributeRecord[] = none;
  #lines: AttributeRecord[] | undefined;

  /** What counts toward `maxBytes`. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The part of {@link bytes} that the log takes. */
  get logBytes(): number {
    return this.#named.reduce((rest, one) => rest - attributeBytes(one), this.#bytes);
  }

  /** The attributes that are not log lines. */
  get named(): readonly AttributeRecord[] {
    return this.#named;
  }

  /** The log, oldest line first. */
  get lines(): readonly AttributeRecord[] {
    return this.#lines ?? none;
  }

  get(name: string): AttributeRecord | undefined {
    return this.#named.find((one) => one.name === name);
  }

  /** The version that a new attribute of this name must exceed. */
  versionOf(name: string): number {
    return (name.startsWith(logPrefix) ? (this.lines.at(-1) ?? this.get(logFloor)) : this.get(name))?.version ?? 0;
  }

  records(): AttributeRecord[] {
    return this.#named.concat(this.lines);
  }

  /** @returns false if the record is outdated */
  apply(record: AttributeRecord): boolean {
    if (record.name.startsWith(logPrefix)) return this.#addLine(record);
    const old = this.get(record.name);
    if (old && (old.version === record.version ? old.value >= record.value : old.version > record.version))
      return false;
    this.#named = old === undefined ? this.#named.concat(record) : this.#named.with(this.#named.indexOf(old), record);
    this.#bytes += attributeBytes(record) - (old === undefined ? 0 : attributeBytes(old));
    if (record.name === logFloor) {
      const dropped = firstReaching(this.lines, ({ version }) => version > record.version);
      for (const line of this.#lines?.splice(0, dropped) ?? []) this.#bytes -= attributeBytes(line);
    }
    return true;
  }

  #addLine(line: AttributeRecord): boolean {
    if (line.version <= (this.get(logFloor)?.version ?? 0)) return false;
    this.#lines ??= [];
    const place = firstReaching(this.#lines, ({ version, name }) =>
      version === line.version ? name >= line.name : version > line.version,
    );
    if (this.#lines[place]?.name === line.name) return false;
    this.#lines.splice(place, 0, line);
    this.#bytes += attributeBytes(line);
    return true;
  }
}
