/**
 * Decodes the longest prefix of a chunk that is valid UTF-8.
 *
 * A `TextDecoder` says only whether all bytes are valid. A stream reader must also tell an unfinished character from an
 * invalid byte, and must still get the messages that precede either.
 */

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const encoder = new TextEncoder();

/** The result of {@link readUtf8}. */
export interface Utf8Reading {
  /**
   * All whole characters before the first invalid or unfinished one. A byte order mark is a character like any other.
   */
  readonly text: string;
  /**
   * `ends`: all bytes were decoded. `unfinished`: the last character is cut off. `broken`: the next byte is invalid.
   */
  readonly tail: "ends" | "unfinished" | "broken";
}

/** Decodes as many whole characters as there are. Never throws. Encoding the text gives exactly the same bytes. */
export function readUtf8(bytes: Uint8Array): Utf8Reading {
  let at = 0;
  let tail: Utf8Reading["tail"] = "ends";
  while (at < bytes.length) {
    const length = characterLength(bytes, at);
    if (length <= 0) {
      tail = length === 0 ? "unfinished" : "broken";
      break;
    }
    at += length;
  }
  return { text: decoder.decode(bytes.subarray(0, at)), tail };
}

/** Number of bytes of a string in UTF-8. */
export function utf8Length(text: string): number {
  return encoder.encode(text).length;
}

/** Bytes of the character that begins here (Unicode 16, table 3-7); 0 if it is cut off, -1 if it is invalid. */
function characterLength(bytes: Uint8Array, at: number): number {
  const first = bytes[at]!;
  if (first < 0x80) return 1;
  if (first < 0xc2 || first > 0xf4) return -1;
  const length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  // The range of the second byte excludes overlong forms, surrogates, and characters above U+10FFFF.
  const lowest = first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80;
  const highest = first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf;
  for (let index = 1; index < length; index++) {
    const byte = bytes[at + index];
    if (byte === undefined) return 0;
    if (byte < (index === 1 ? lowest : 0x80) || byte > (index === 1 ? highest : 0xbf)) return -1;
  }
  return length;
}
