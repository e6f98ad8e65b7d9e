/**
 * Reads the file that names the seeds: one `ip:port`, `ip,port` or `ip port` on each line. Blank lines, comments (`#`),
 * a header such as `IP,Port,Node ID` and extra columns are fine. Anything else is refused with its line number: if a
 * peer ignored a seed, it would compute a wrong majority.
 */
import { type Address, isWildcard } from "../core/model/address.js";
import { SeedsFileError } from "../net/errors.js";
import { normalizeText, readTextFile, type TextFileError } from "../net/platform/text-file.js";
import { quotedUnlessKey, withoutKeys } from "../net/security/key-text.js";
import { addressInLine, addressInRow, type Columns, columnsOf } from "./seed-columns.js";

const maxFileBytes = 1_048_576;

/**
 * A mistyped seed must not be skipped as a header. So a line without recognizable columns counts as a header only if it
 * consists of these words.
 */
const headerWords =
  /^(?:seeds?|nodes?|peers?|servers?|ip|host|name|addr(?:ess)?|port|number|num|no|id|[\s_,;:"<>-])+$/i;

/**
 * Matches a spreadsheet's total row, which would otherwise be read as a port of the host "total". A real host of that
 * name can be written as `total:5001`.
 */
const totalRow = /^"?(?:total|sum)"?[\s,;]+"?\d+"?(?:[\s,;]|$)/i;

/** Matches the start of a JSON object or array, but neither `[::1]` nor a title such as `[seeds]`. */
const jsonStart = /^(?:\{|\[\s*(?:$|["{[\]]))/;

/**
 * The seeds in a file, in its order, without repetitions.
 *
 * A spreadsheet's export works too, in UTF-8 or UTF-16, with commas, semicolons or tabs. If it has extra columns, give
 * it a header that names `IP` (or `Address` or `Host`) and `Port`. Remove any row of totals.
 *
 * @throws {@link SeedsFileError} `unreadable`, `empty`, or `bad-line`
 */
export async function readSeedsFile(path: string): Promise<Address[]> {
  const text = await readTextFile(path, maxFileBytes).catch(({ code, message }: TextFileError) => {
    const reason = code === "EFBIG" ? `too large for a list of seeds; the limit is ${maxFileBytes} bytes` : message;
    throw new SeedsFileError("unreadable", `${withoutKeys(String(path))}: ${reason}`);
  });
  return parseSeeds(text, path);
}

/**
 * The seeds in a string, without repetitions. Errors begin with `name` and the line number.
 *
 * @throws {@link SeedsFileError} `empty` or `bad-line`
 */
export function parseSeeds(text: string, name: string): Address[] {
  const seeds = new Set<Address>();
  let columns: Columns | undefined;
  let isFirst = true;
  for (const [index, line] of normalizeText(text).split("\n").entries()) {
    // A leading tab is an empty cell, so the row keeps its white space.
    const row = withoutComment(line);
    const content = row.trim();
    // Spreadsheets write an empty row as its separators, and may name the separator in a line of its own.
    if (/^(?:sep=)?[\s,;"]*$/.test(content)) continue;
    const mayBeHeader = isFirst;
    isFirst = false;
    if (mayBeHeader) columns = columnsOf(row);
    if (mayBeHeader && (columns !== undefined || isHeader(content))) continue;
    const address = columns === undefined ? addressInLine(row) : addressInRow(row, columns);
    if (address === undefined || isWildcard(address) || totalRow.test(content)) {
      const advice = adviceFor(content, mayBeHeader, columns);
      throw new SeedsFileError(
        "bad-line",
        `${name}:${index + 1}: ${quotedUnlessKey(content, 60)} is not a seed address; expected ip:port, [ipv6]:port or name:port${advice}`,
      );
    }
    seeds.add(address);
  }
  if (seeds.size === 0) throw new SeedsFileError("empty", `${name}: names no seed; expected one ip:port per line`);
  return [...seeds];
}

/** A `#` in a quoted cell starts no comment. */
function withoutComment(line: string): string {
  return line.replace(/("[^"]*")|#.*$/g, "$1");
}

function adviceFor(line: string, isFirst: boolean, columns: Columns | undefined): string {
  if (columns?.port !== undefined) {
    return `. The header has ${columns.count} columns, with the host in column ${columns.host + 1} and the port in column ${columns.port + 1}`;
  }
  if (!isFirst) return "";
  if (jsonStart.test(line)) return ". JSON is not supported: write one address on each line";
  const header =
    line.split(/[,;\t]/).length > 2 ? ". To name the columns, start with a header such as IP,Port,Node ID" : "";
  // Commenting out a line that has an IP would drop a seed.
  return /\d\.\d+\.\d+\.\d/.test(line) ? header : `. If it is a title, put # before it${header}`;
}

function isHeader(line: string): boolean {
  // `seed:port` is not a header, because `seed` may be the name of a machine.
  return line.length <= 80 && headerWords.test(line) && /(?:(?:ip|host|addr).*[ :]|[,;\t]).*port/i.test(line);
}
