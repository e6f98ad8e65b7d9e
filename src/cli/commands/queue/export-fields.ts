/** Writes and checks the fields of an export's lines. An error says what is wrong, and quotes no payload. */
import { type JobKey, keyOf } from "../../../queue/model/records.js";

/** A parsed line, or an object in it. */
export type Fields = Readonly<Record<string, unknown>>;

/** The year 2286. It is beyond the longest delay, and rejects times in microseconds. */
export const timeMax = 9_999_999_999_999;
/** Limit for the counters of a job. */
export const countMax: number = 2 ** 31;

/** Pure ASCII survives any shell or editor that changes the encoding, and cannot control a terminal. */
export function lineOf(fields: object): string {
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return `${JSON.stringify(fields).replace(/[\x7f-\uffff]/g, escaped)}\n`;
}

/** Parses a line. */
export function fieldsOf(line: string): Fields {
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

/** Whether a value is a JSON object. */
export function isObject(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** An object that has no other fields than these. */
export function checkedObject(what: string, value: unknown, names: readonly string[]): Fields {
  if (!isObject(value)) throw new Error(`${what} must be an object`);
  const unknown = Object.keys(value).find((name) => !names.includes(name));
  if (unknown !== undefined) throw new Error(`${what} has no field ${JSON.stringify(unknown.slice(0, 40))}`);
  return value;
}

/** Reads a string. */
export function stringOf(fields: Fields, name: string, maxBytes?: number): string {
  const value = fields[name];
  if (typeof value !== "string") throw new Error(`${name} must be a string`);
  if (maxBytes !== undefined && Buffer.byteLength(value) > maxBytes)
    throw new Error(`${name} must have at most ${maxBytes} bytes`);
  return value;
}

/** Reads an integer. */
export function integerOf(fields: Fields, name: string, most: number = Number.MAX_SAFE_INTEGER, least = 0): number {
  const value = fields[name];
  if (typeof value === "number" && Number.isInteger(value) && value >= least && value <= most) return value;
  throw new Error(`${name} must be an integer from ${least} to ${most}`);
}

/** Reads one of a few values. */
export function choiceOf<Value>(fields: Fields, name: string, values: readonly Value[]): Value {
  const value = values.find((one) => one === fields[name]);
  if (value === undefined) throw new Error(`${name} must be one of ${values.join(", ")}`);
  return value;
}

/** Reads the ID of a job. */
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
  // The decoder skips what it does not understand.
  if (bytes.toString("base64") !== base64) throw new Error("base64 is not valid Base64");
  return bytes;
}
