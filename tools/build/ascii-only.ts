/**
 * Keeps the bundles in ASCII. One other character makes Node.js decode a file the slow way, and V8 keep its source in
 * two bytes per character.
 */
import type { Plugin } from "rolldown";
import { parseSync } from "rolldown/utils";

/** Readable replacements, for comments only. */
const spellings: Readonly<Record<string, string>> = {
  "–": "-",
  "−": "-",
  "±": "+/-",
  "×": "x",
  "≤": "<=",
  "≥": ">=",
  "⇄": "<->",
  "…": "...",
  "§": "section ",
  "⌊": "floor(",
  "⌋": ")",
  "₂": "2",
  µ: "u",
  ã: "a",
};

/** Converts code to ASCII. The code must not read the raw text of a template literal with non-ASCII characters. */
export function toAscii(fileName: string, code: string): string {
  const { comments } = parseSync(fileName, code);
  return code.replace(/[\u0080-\uffff]/g, (char: string, at: number) => {
    const isInComment = comments.some(({ start, end }) => start <= at && at < end);
    return (isInComment && spellings[char]) || `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}

/** Plugin that applies {@link toAscii} to the chunks with one of these modules. */
export function asciiOnly(modules: ReadonlySet<string>): Plugin {
  return {
    name: "ascii-only",
    renderChunk: (code, { fileName, moduleIds }) =>
      moduleIds.some((id) => modules.has(id)) ? toAscii(fileName, code) : null,
  };
}
