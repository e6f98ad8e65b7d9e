/**
 * Makes messages and jobs readable in logs. Both methods are on the prototype, so they cost nothing until an object is
 * printed.
 */

import { readJson, readText } from "./payload.ts";

interface Printable {
  readonly id?: string;
  readonly payload: Uint8Array;
}

type Inspect = (value: unknown, options: object) => string;

/** `JSON.parse` reads any nesting, but `JSON.stringify` overflows the stack. So deeper JSON is printed as text. */
const nestingMax = 100;

/** The objects that are being formatted. A nested call of `inspect` does not know them, and would miss a cycle. */
const formatting = new Set<Printable>();

function isNestedWithin(value: unknown, levels: number): boolean {
  if (typeof value !== "object" || value === null) return true;
  return levels > 0 && Object.values(value).every((part) => isNestedWithin(part, levels - 1));
}

/** `data` if the payload is JSON, `text` if it is other text, and nothing if it is binary. */
function readableOf(payload: Uint8Array): { data?: unknown; text?: string } {
  let text: string | undefined;
  try {
    text = readText(payload);
    const data = readJson(payload);
    return isNestedWithin(data, nestingMax) ? { data } : { text };
  } catch {
    // biome-ignore lint/suspicious/noControlCharactersInRegex: bytes such as a small number are valid UTF-8 too.
    return text === undefined || /[\x00-\x08\x0e-\x1a]/.test(text) ? {} : { text };
  }
}

/** A clone or a proxy of a running job has no ID, because the getter can't read the job's private field there. */
function idIn(object: Printable): { id?: string } {
  try {
    return object.id === undefined ? {} : { id: object.id };
  } catch {
    return {};
  }
}

/** Keeps every field, because programs store or forward serialized messages. */
function toJSON(this: Printable): object {
  const fields = { ...this };
  return { ...idIn(this), ...fields, ...readableOf(this.payload), ...fields };
}

function inspect(this: Printable, depth: number, options: { depth?: number | null }, format?: Inspect): unknown {
  const { name } = this.constructor;
  if (formatting.has(this)) return "[Circular]";
  if (depth < 0) return `[${name}]`;
  const { payload, ...fields } = { ...this };
  const readable = readableOf(payload);
  const shown = { ...idIn(this), ...fields, ...(Object.keys(readable).length > 0 ? readable : { payload }), ...fields };
  if (typeof format !== "function") return shown;
  formatting.add(this);
  try {
    return `${name} ${format(shown, { ...options, depth: options.depth === null ? null : depth })}`;
  } finally {
    formatting.delete(this);
  }
}

/** Gives a class's objects their ID and a readable payload in `JSON.stringify` and `console.log`. */
export function makePrintable(prototype: Printable): void {
  Object.defineProperties(prototype, {
    toJSON: { value: toJSON, writable: true, configurable: true },
    [Symbol.for("nodejs.util.inspect.custom")]: { value: inspect, writable: true, configurable: true },
  });
}
