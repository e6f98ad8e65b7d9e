/**
 * Payloads are bytes. Text and JSON are ways to write and read them.
 *
 * ```ts
 * await peer.publish("news", "plain text");
 * await peer.publish("prices", json({ apple: 3 }));
 * ```
 */
import { HearsayError } from "../errors.ts";
import { JsonCheck, type JsonUse } from "./json-changes.ts";

const encoder = new TextEncoder();
// `ignoreBOM` keeps a byte order mark in the text, so that subscribers read exactly the published text.
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** A `Buffer` where the runtime has that class, as Node.js, Bun and Deno do. Otherwise a plain `Uint8Array`. */
export type Bytes = typeof globalThis extends { Buffer: { alloc(size: number): infer Made } } ? Made : Uint8Array;

declare const holds: unique symbol;

/** The bytes that {@link json} makes. The compiler remembers the type of the value, for peers with typed topics. */
export type Json<Value> = Uint8Array & { readonly [holds]?: Value };

const RuntimeBuffer = (globalThis as { Buffer?: { from: typeof viewOf } }).Buffer;

/** Wraps a range of memory as an application's payload, without copying. */
export function viewOf(memory: ArrayBuffer, offset: number, length: number): Bytes {
  return RuntimeBuffer?.from(memory, offset, length) ?? (new Uint8Array(memory, offset, length) as Bytes);
}

/** Copies bytes into a buffer of their own, for use as an application's payload. */
export function copyOf(bytes: Uint8Array): Bytes {
  return viewOf(new Uint8Array(bytes).buffer, 0, bytes.length);
}

/** Whether the buffer of these bytes has been transferred to another thread, which leaves them empty. */
export function isTransferred(bytes: Uint8Array): boolean {
  return bytes.length === 0 && (bytes.buffer as ArrayBuffer).detached === true;
}

/** Turns text into a payload: UTF-8. `publish` does the same with a string. Half surrogate pairs become U+FFFD. */
export function text(text: string): Uint8Array {
  return encoder.encode(text);
}

/**
 * Turns a value into a payload: JSON in UTF-8. The compiler checks the value against the place that takes the result,
 * such as `publish` on a typed topic. As with `JSON.stringify`, a `Date` becomes a string, and `NaN` becomes `null`.
 *
 * @throws HearsayError `bad-payload` if the value can't be JSON: undefined, functions, BigInts, circular references,
 *   and objects that JSON would empty, such as a `Map`, a `Set`, an `Error` or a promise
 */
// biome-ignore lint/suspicious/noExplicitAny: a variable that has held one payload must take any other.
export function json<Value = any>(value: NoInfer<Value>): Json<Value> {
  return encoder.encode(jsonText(value)) as Json<Value>;
}

/**
 * Writes a value as JSON, unless that would change it more than its use allows.
 *
 * @throws HearsayError `bad-payload`, with the path of the part that would change
 */
export function jsonText(value: unknown, use: JsonUse = "message"): string {
  const name = use === "state" ? "state" : "value";
  let written: string | undefined;
  let failure: ErrorOptions | undefined;
  try {
    written = JSON.stringify(value);
  } catch (cause) {
    failure = { cause };
  }
  const check = new JsonCheck(use);
  const change = check.changeIn(value);
  if (change !== undefined) {
    const place = change.path === "" ? name : `${name}, at ${name}${change.path}`;
    throw new HearsayError(
      "bad-payload",
      `JSON can't hold the ${change.what} in the ${place}: ${change.advice}`,
      failure,
    );
  }
  if (written === undefined) {
    const reason = failure === undefined ? `it is ${nameOf(value)}` : messageOf(failure.cause);
    throw new HearsayError("bad-payload", `the ${name} can't be written as JSON: ${reason}`, failure);
  }
  return check.hasNegativeZero && use !== "message" ? JSON.stringify(value, keepNegativeZero) : written;
}

/** Ordinary arithmetic such as `Math.round(-0.2)` gives -0, so it is stored and not refused. */
function keepNegativeZero(_key: string, part: unknown): unknown {
  return Object.is(part, -0) ? (JSON as JSON & { rawJSON(text: string): unknown }).rawJSON("-0") : part;
}

/** @throws HearsayError `bad-payload` unless the payload is a string, or bytes that have not been transferred */
export function checkPayload(payload: unknown): asserts payload is Uint8Array | string {
  if (typeof payload === "string") return;
  if (isBytes(payload)) {
    if (isTransferred(payload)) throw new HearsayError("bad-payload", "the payload's buffer has been transferred");
    return;
  }
  const hint = "pass a Uint8Array or a string, or json(value)";
  throw new HearsayError("bad-payload", `a payload can't be ${nameOf(payload)}; ${hint}`);
}

/** Concatenates payloads into a new buffer. */
export function joined(payloads: readonly Uint8Array[]): Bytes {
  const length = payloads.reduce((sum, payload) => sum + payload.length, 0);
  const whole = viewOf(new ArrayBuffer(length), 0, length);
  let at = 0;
  for (const payload of payloads) {
    whole.set(payload, at);
    at += payload.length;
  }
  return whole;
}

/** Small payloads share blocks of this size. A buffer for each would cost more than the rest of publishing. */
const blockBytes = 32_768;
/** Larger payloads get a buffer of their own. */
const sharedBytesMax = 2_048;

/** Copies payloads, because the caller may change its bytes while the message still travels. */
export class PayloadCopies {
  readonly #maxPayloadBytes: number;
  readonly #advice: string;
  #block = new ArrayBuffer(0);
  #used = 0;

  /** @param advice - what to do with a payload that is too large */
  constructor(maxPayloadBytes: number, advice = "split it, or store it elsewhere and pass its address") {
    this.#maxPayloadBytes = maxPayloadBytes;
    this.#advice = advice;
  }

  /**
   * Copies bytes, or encodes text as UTF-8. The result may share its buffer with other payloads, so applications must
   * not get it.
   *
   * @throws HearsayError `bad-payload` if the payload is neither bytes nor text; `too-large` above the limit
   */
  copy(payload: Uint8Array | string): Uint8Array {
    checkPayload(payload);
    // UTF-8 needs at least one byte for each UTF-16 unit.
    this.#mustFit(payload.length);
    return typeof payload === "string" ? this.#encode(payload) : this.#copyBytes(payload);
  }

  /**
   * Like {@link copy}, but does not copy a payload that is already bytes. The result is valid only until the
   * application's code runs again.
   */
  borrow(payload: Uint8Array | string): Uint8Array {
    if (!isBytes(payload)) return this.copy(payload);
    this.#mustFit(payload.length);
    return payload;
  }

  #copyBytes(bytes: Uint8Array): Uint8Array {
    if (bytes.length > sharedBytesMax) return new Uint8Array(bytes);
    const target = this.#allocate(bytes.length);
    target.set(bytes);
    this.#used += bytes.length;
    return target;
  }

  #encode(text: string): Uint8Array {
    // UTF-8 needs at most three bytes for each UTF-16 unit.
    const most = text.length * 3;
    if (most > sharedBytesMax) {
      const bytes = encoder.encode(text);
      this.#mustFit(bytes.length);
      return bytes;
    }
    const target = this.#allocate(most);
    const { written } = encoder.encodeInto(text, target);
    this.#mustFit(written);
    this.#used += written;
    return target.subarray(0, written);
  }

  #allocate(bytes: number): Uint8Array {
    if (this.#used + bytes > this.#block.byteLength) {
      this.#block = new ArrayBuffer(blockBytes);
      this.#used = 0;
    }
    return new Uint8Array(this.#block, this.#used, bytes);
  }

  #mustFit(bytes: number): void {
    const most = this.#maxPayloadBytes;
    if (bytes <= most) return;
    throw new HearsayError("too-large", `the payload has ${bytes} bytes, and the limit is ${most}: ${this.#advice}`);
  }
}

/**
 * Reads a payload as UTF-8.
 *
 * @throws HearsayError `bad-payload` if it is not UTF-8
 */
export function readText(payload: Uint8Array): string {
  try {
    return decoder.decode(payload);
  } catch (cause) {
    throw new HearsayError("bad-payload", "the payload is not UTF-8; read its bytes instead", { cause });
  }
}

/**
 * Reads a payload as JSON in UTF-8, with or without a byte order mark. The type `T` is not checked.
 *
 * @throws HearsayError `bad-payload` if it is not JSON
 */
export function readJson<T>(payload: Uint8Array): T {
  const written = readText(payload);
  try {
    return JSON.parse(written.startsWith("\ufeff") ? written.slice(1) : written) as T;
  } catch (error) {
    // The parser's error quotes the payload, and loggers print causes too. So only the position is passed on.
    const position = /JSON( at position \d+)(?: \(line \d+ column \d+\))?$/.exec(messageOf(error))?.[1] ?? "";
    const cause = new SyntaxError(`syntax error${position} in ${payload.length} bytes`);
    throw new HearsayError("bad-payload", `the payload is not JSON: ${cause.message}`, { cause });
  }
}

/** Test runners' sandboxes have their own `Uint8Array`, so `instanceof` alone would reject a Node.js `Buffer` there. */
function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || Object.prototype.toString.call(value) === "[object Uint8Array]";
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

function nameOf(value: unknown): string {
  if (value === undefined || value === null) return String(value);
  if (typeof value !== "object") return `a ${typeof value}`;
  return Array.isArray(value) ? "an array" : "an object";
}

/** Has a payload that can be read as text or JSON. */
export abstract class WithPayload<Value = unknown> {
  /** The bytes of the payload. */
  abstract readonly payload: Bytes;

  /**
   * The payload as UTF-8 text.
   *
   * @throws HearsayError `bad-payload` if it is not UTF-8
   */
  text(): string {
    return readText(this.payload);
  }

  /**
   * The payload as JSON. The type `T` is not checked.
   *
   * @throws HearsayError `bad-payload` if it is not JSON
   */
  json<T extends Value = Value>(): T {
    return readJson<T>(this.payload);
  }
}
