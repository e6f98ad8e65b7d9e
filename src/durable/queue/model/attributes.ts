/** The values of a job that change independently of its state. Log lines are attributes too. */
import { type AttributeRecord, contentBytes } from "./records.ts";

/**
 * The attributes that callers can set. `trace` holds the stack traces of failed attempts. In a flow, `parent` is a
 * `ParentLink`, and `failedChild` the `JobAddress` of the child because of which the job must fail.
 */
export type AttributeName = "payload" | "progress" | "result" | "error" | "trace" | "parent" | "failedChild";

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
 * The limit for the size of one job's log, as {@link attributeBytes} counts it. Beyond it, the oldest lines are
 * dropped.
 */
export const logMaxBytes = 2_097_152;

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
