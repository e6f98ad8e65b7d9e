/** The beginning of a message, for people. */
import type { ReceivedMessage } from "../api/messages/received-message.js";

/** Length of a preview, in characters. */
const previewMax = 100;

/** The first 100 characters of a payload; empty if it is not text. */
export function previewOf(message: ReceivedMessage): string {
  try {
    // A character has at most four bytes. The last one may be incomplete.
    const bytes = message.payload.subarray(0, 4 * previewMax);
    const isCut = bytes.length < message.payload.length;
    const text = new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: isCut });
    return previewText(text);
  } catch {
    return "";
  }
}

/** The first 100 characters of a string. */
export function previewText(text: string): string {
  return text.length <= previewMax ? text : [...text.slice(0, 2 * previewMax)].slice(0, previewMax).join("");
}
