/** Parses an env file as `node --env-file` does, and finds the lines that Node.js does not read as they are written. */
import { parseEnv } from "node:util";
import { decoderFor, decodeText } from "../../../../peer/net/platform/text-file.ts";

/** A mistake in a file, and its fix. */
type Mistake = readonly [reason: string, remedy: string];

/** One `NAME=value` of the file, as its author sees it in an editor. */
export interface Assignment {
  readonly name: string;
  readonly line: number;
  /** The value that this version of Node.js gives the service. */
  readonly actual: string | undefined;
  /** Why `actual` differs from the value that is written on this line. Undefined if they are equal. */
  readonly mistake: Mistake | undefined;
}

/** Matches one `NAME=value` assignment. A quoted value may span lines. */
const assignmentPattern = /^[^\S\n]*(?:export[^\S\n]+)?([\w.-]+)[^\S\n]*=[ \t]*((?:"[^"]*"|'[^']*'|`[^`]*`)?[^\n]*)/gm;

/** The variables that Node.js sets, and the last assignment of each name. */
export function parseEnvFile(bytes: Buffer): { variables: NodeJS.Dict<string>; assignments: Assignment[] } {
  const variables = parseEnv(bytes.toString("utf8"));
  const text = decodeText(bytes);
  const lines = text.split("\n");
  const matches = new Map(Array.from(text.matchAll(assignmentPattern), (match) => [match[1]!, match]));
  const assignments = Array.from(matches, ([name, match]): Assignment => {
    const line = text.slice(0, match.index).split("\n").length;
    const written = parseEnv(`VALUE=${match[2]!.trimEnd()}\n`).VALUE ?? "";
    const actual = Object.hasOwn(variables, name) ? variables[name] : undefined;
    const isMisread = (actual ?? "") !== written;
    const mistake = isMisread ? (mistakeInFile(bytes, name, variables) ?? mistakeNear(line, lines)) : undefined;
    return { name, line, actual, mistake };
  });
  return { variables, assignments };
}

function mistakeInFile(bytes: Buffer, name: string, variables: NodeJS.Dict<string>): Mistake | undefined {
  const remedy = "save the file as UTF-8 without a byte order mark (BOM)";
  if (decoderFor(bytes).encoding !== "utf-8") return ["the file is UTF-16", remedy];
  if (Object.keys(variables).some((key) => key.includes("\uFEFF") && key.endsWith(name))) {
    return ["a byte order mark comes before it", remedy];
  }
  if (!/\r[^\r\n]/.test(bytes.toString("latin1"))) return undefined;
  return ["lines end with a carriage return (CR) alone", "save the file with LF or CRLF line endings"];
}

/** Looks for the text that has made Node.js misread an assignment. Lines without `=` are harmless: it skips them. */
function mistakeNear(line: number, lines: readonly string[]): Mistake {
  const previous = lines.findLastIndex((text, index) => index < line - 1 && text.trim() !== "");
  // Node.js skips all whitespace after a `=` that a space or tab follows, and takes the next line as the value.
  if (/^[^=#]*=[ \t]+$/.test(lines[previous] ?? ""))
    return [`line ${previous + 1} has only whitespace after its =`, "remove that whitespace"];
  if (/^[^=]*=[ \t]+$/.test(lines[line - 1]!)) return ["it has only whitespace after its =", "remove that whitespace"];
  return /[^\S \t]|^\s*export\s*\t/.test(lines[line - 1]!)
    ? ["the line has whitespace other than plain spaces", "write NAME=value, without whitespace around either"]
    : ["an earlier line is malformed", "write each line as NAME=value, and close all quotation marks"];
}
