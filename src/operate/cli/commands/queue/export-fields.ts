/** Writes and checks the fields of an export's lines. An error says what is wrong, and quotes no payload. */

import { type JobKey, keyOf } from "../../../../durable/queue/internal.ts";
import { jsonExcess } from "../../../../peer/api/options/json-limits.ts";
import { jsonEscapes } from "../../terminal/escapes.ts";

/** A parsed line, or an object in it. */
export type Fields = Readonly<Record<string, unknown>>;

/** The latest valid time, in the year 2286. It is beyond the longest delay, and rejects times given in microseconds. */
export const timeMax = 9_999_999_999_999;
/** Limit for the counters of a job. */
export const countMax: number = 2 ** 31;

/**
 * BullMQ's options are stored as the application gave them, so they have no depth of their own. This is far more than
 * any options need, and bounds the work for a malformed line.
 */
const depthMax = 10_000;

/** Writes a line of JSON in pure ASCII, which survives a change of encoding, and cannot control a terminal. */
export function lineOf(fields: object): string {
  return asciiLine(JSON.stringify(fields));
}

/** Like {@link lineOf}, for JSON that is written already. */
export function asciiLine(json: string): string {
  return `${json.replace(/[\x7f-\uffff]/g, jsonEscapes)}\n`;
}

/** Throws unless a first line is the header of this command's export, in a version up to the given one. */
export function checkFormat(fields: Fields, command: "queue" | "keys", version: number): void {
  const [other, kind] = command === "queue" ? ["keys", "store"] : ["queue", "queue"];
  if (fields.format === `hearsay-${other}`)
    throw new Error(`it is the export of a ${kind}: use hearsay ${other} import`);
  if (fields.format !== `hearsay-${command}`)
    throw new Error(`it is not the header that hearsay ${command} export writes first`);
  if (integerOf(fields, "version", 1, countMax) > version)
    throw new Error(
      `the export has version ${fields.version}, and this release reads only up to ${version}: upgrade Hearsay`,
    );
}

/**
 * Throws if JSON is too deep, or has more values than fit into `maxBytes` without spaces and escapes. Each value takes
 * at least two bytes, with its comma or bracket, and each field five.
 *
 * @param what - names the text in the error
 */
export function checkJson(what: string, text: string, maxBytes: number): void {
  const excess = jsonExcess(text, { depthMax, valuesMax: Math.ceil(maxBytes / 2), fieldsMax: Math.ceil(maxBytes / 5) });
  if (excess !== undefined) throw new Error(`${what} ${excess}`);
}

/** Parses a line, and throws unless it is a JSON object. @param maxBytes - as for {@link checkJson} */
export function fieldsOf(line: string, maxBytes: number): Fields {
  checkJson("it", line, maxBytes);
  const value = parsed(line);
  if (value === undefined)
    throw new Error("it is not valid JSON. The file may be cut off, or not have one object on each line");
  if (!isObject(value)) throw new Error("it is not a JSON object");
  return value;
}

/** @returns undefined if the string is not JSON */
export function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Whether a value is an object, and neither null nor an array. */
export function isObject(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns the value if it is an object with no fields but `names`. Otherwise throws an error that calls it `what`. */
export function checkedObject(what: string, value: unknown, names: readonly string[]): Fields {
  if (!isObject(value)) throw new Error(`${what} must be an object`);
  const unknown = Object.keys(value).find((name) => !names.includes(name));
  if (unknown !== undefined) throw new Error(`${what} has no field ${JSON.stringify(unknown.slice(0, 40))}`);
  return value;
}

/** Returns a field, and throws unless it is a string of at most `maxBytes` bytes of UTF-8. */
export function stringOf(fields: Fields, name: string, maxBytes?: number): string {
  const value = fields[name];
  if (typeof value !== "string") throw new Error(`${name} must be a string`);
  if (maxBytes !== undefined && Buffer.byteLength(value) > maxBytes)
    throw new Error(`${name} must have at most ${maxBytes} bytes`);
  return value;
}

/** Returns a field, and throws unless it is an integer from `least` to `most`. */
export function integerOf(fields: Fields, name: string, least = 0, most: number = Number.MAX_SAFE_INTEGER): number {
  const value = fields[name];
  if (typeof value === "number" && Number.isInteger(value) && value >= least && value <= most) return value;
  throw new Error(`${name} must be an integer from ${least} to ${most}`);
}

/** Returns a field, and throws unless it is one of `values`. */
export function choiceOf<Value>(fields: Fields, name: string, values: readonly Value[]): Value {
  const value = values.find((one) => one === fields[name]);
  if (value === undefined) throw new Error(`${name} must be one of ${values.join(", ")}`);
  return value;
}

/** Splits a job's ID into its producer and sequence number, and throws if the field is not such an ID. */
export function jobKeyOf(fields: Fields, name: string): JobKey {
  const key = keyOf(stringOf(fields, name));
  if (key.seq === 0) throw new Error(`${name} must be the ID of a job`);
  return key;
}

/** Reads the payload in `text` or `base64`. */
export function payloadOf(fields: Fields): Buffer {
  if ("text" in fields === "base64" in fields) throw new Error("a job must have either text or base64");
  if ("text" in fields) {
    const text = stringOf(fields, "text");
    if (/[\ufffd\p{Surrogate}]/u.test(text)) throw new Error("text has damaged characters. Save the file as UTF-8");
    return Buffer.from(text);
  }
  const base64 = stringOf(fields, "base64");
  const bytes = Buffer.from(base64, "base64");
  // `Buffer.from` skips invalid characters, so only a round trip reveals them.
  if (bytes.toString("base64") !== base64) throw new Error("base64 is not valid Base64");
  return bytes;
}
