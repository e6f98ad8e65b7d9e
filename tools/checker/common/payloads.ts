/** Payloads that describe themselves, so that a receiver can verify them without knowing the plan. */
import type { Script } from "./plan.ts";

/** The id of a call or of a handler run, and instructions for the handler. */
export interface Label extends Script {
  readonly id: string;
  readonly isStream?: boolean;
  readonly piece?: number;
}

/** A payload that begins with its label. An empty payload has the label in a header instead. */
export interface Labelled {
  readonly payload: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
}

const newline = 10;
/**
 * Only one byte in this many is set and compared, which is fast and still finds a slice that is missing or misplaced.
 */
const stride = 251;
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Makes a payload of this size. A size between 0 and that of the label is rounded up. */
export function encode(label: Label, bytes = 0): Labelled {
  const text = JSON.stringify({ ...label, bytes });
  if (bytes === 0) return { payload: new Uint8Array(), headers: { label: text } };
  const payload = new Uint8Array(Math.max(bytes, text.length + 1));
  encoder.encodeInto(`${text}\n`, payload);
  const salt = saltOf(label);
  for (let at = text.length + 1; at < bytes; at += stride) payload[at] = markAt(at, salt);
  return { payload };
}

/** The label of a payload. Undefined if the payload is damaged. */
export function decode({ payload, headers }: Labelled): Label | undefined {
  const end = payload.indexOf(newline);
  let label: Label & { readonly bytes: number };
  try {
    label = JSON.parse(headers?.label ?? decoder.decode(payload.subarray(0, end)));
  } catch {
    return undefined;
  }
  const salt = saltOf(label);
  for (let at = end + 1; at < label.bytes; at += stride) if (payload[at] !== markAt(at, salt)) return undefined;
  return payload.length === Math.max(label.bytes, end + 1) ? label : undefined;
}

function saltOf({ id, piece = 0 }: Label): number {
  return [...id].reduce((sum, letter) => (31 * sum + letter.charCodeAt(0)) | 0, piece);
}

function markAt(at: number, salt: number): number {
  return Math.imul(at + salt, 0x9e3779b1) >>> 24;
}
