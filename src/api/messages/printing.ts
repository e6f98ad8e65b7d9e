/**
 * Makes messages and jobs readable in logs. Both methods are on the prototype, so they cost nothing until an object is
 * printed. They are not part of the types, which test doubles of earlier releases must still satisfy.
 */

import { readJson, readText } from "./payload.js";

interface Printable {
  readonly id?: string;
  readonly payload: Uint8Array;
}

type Inspect = (value: unknown, options: object) => string;

/** `data` if the payload is JSON, `text` if it is other text, and nothing if it is binary. */
function readableOf(payload: Uint8Array): { data?: unknown; text?: string } {
  let text: string | undefined;
  try {
    text = readText(payload);
    return { data: readJson(payload) };
  } catch {
    // biome-ignore lint/suspicious/noControlCharactersInRegex: bytes such as a small number are valid UTF-8 too.
    return text === undefined || /[\x00-\x08\x0e-\x1a]/.test(text) ? {} : { text };
  }
}

/** Keeps every field, because programs store or forward what earlier releases have serialized. */
function toJSON(this: Printable): object {
  const fields = { ...this };
  return { id: this.id, ...fields, ...readableOf(this.payload), ...fields };
}

function inspect(this: Printable, depth: number, options: { depth?: number | null }, format?: Inspect): unknown {
  const { name } = this.constructor;
  if (depth < 0) return `[${name}]`;
  const { payload, ...fields } = { ...this };
  const readable = readableOf(payload);
  const shown = {
    ...(this.id !== undefined && { id: this.id }),
    ...fields,
    ...(Object.keys(readable).length > 0 ? readable : { payload }),
  };
  if (typeof format !== "function") return shown;
  return `${name} ${format(shown, { ...options, depth: options.depth === null ? null : depth })}`;
}

/** Gives a class's objects their ID and a readable payload in `JSON.stringify` and `console.log`. */
export function makePrintable(prototype: Printable): void {
  Object.defineProperties(prototype, {
    toJSON: { value: toJSON, writable: true, configurable: true },
    [Symbol.for("nodejs.util.inspect.custom")]: { value: inspect, writable: true, configurable: true },
  });
}
