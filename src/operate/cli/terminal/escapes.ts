/** Keeps the text of other peers from controlling a terminal, or from imitating other lines. */
import { printable } from "../../../peer/observe/format.ts";

/** Makes control characters visible, except line ends and tabs. */
export function printableLines(text: string): string {
  return text.replace(/\r\n/g, "\n").replace(/[^\n\t]+/g, printable);
}

/** Makes only line ends visible, for a list with one entry a line. */
export function onOneLine(text: string): string {
  return text.replace(/[\r\n]/g, printable);
}

/** JSON with escapes for the control characters that `JSON.stringify` leaves as they are. The value is the same. */
export function printableJson(value: object): string {
  return printableJsonText(JSON.stringify(value));
}

/** Like {@link printableJson}, for JSON that `JSON.stringify` has written. */
export function printableJsonText(json: string): string {
  return json.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, jsonEscapes);
}

/** Writes each UTF-16 code unit of a string as a JSON escape, such as `\u00e9`. */
export function jsonEscapes(text: string): string {
  return text.replace(/[\s\S]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
