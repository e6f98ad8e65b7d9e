/**
 * Reads the file that names the seeds: one `ip:port`, `ip,port` or `ip port` on each line. Blank lines, comments (`#`)
 * and a header are fine. Anything else is refused with its line number: if a peer ignored a seed, it would compute a
 * wrong majority.
 */
import { type Address, isWildcard, parseConfiguredAddress } from "../../protocol/core/model/address.ts";
import { SeedsFileError } from "../net/errors.ts";
import { normalizeText, readTextFile, type TextFileError } from "../net/platform/text-file.ts";
import { quotedUnlessKey, withoutKeys } from "../net/security/key-text.ts";
import type { Columns } from "./seed-columns.ts";

const maxFileBytes = 1_048_576;

/** The header of a list without further columns. */
const plainHeader = /^"?(?:ip|host|address)[\s,;:"]+port[\s,;"]*$/i;
/** An address, or a host and its port. They may have quotation marks, and empty cells around them. */
const plainLine = /^[\s,;"]*([^\s,;"]+)(?:"?(?:\s*[,;]\s*|\s+)"?(\d+))?[\s,;"]*$/;
/**
 * `Total,10003` and `block_interval 6` look like a host and its port. A seed that does not exist makes the majority
 * wrong, and opens a classic program to other machines. So a name without a dot needs the form `name:port`.
 */
const bareName = /^(?!localhost\.?$)[^.:]+\.?$/i;
/** `127.0.0.l` is a valid host name, but nobody names a machine with three numbers and one more part. */
const mistypedIp = /^\d+\.\d+\.\d+\.[^.]*[^.\d][^.]*:/;
/** Matches the start of a JSON object or array, but neither `[::1]` nor a title such as `[seeds]`. */
const jsonStart = /^(?:\{|\[\s*(?:$|["{[\]]))/;

/**
 * The seeds in a file, in its order, without repetitions.
 *
 * A spreadsheet's export works too, with commas, semicolons or tabs. If it has extra columns, give it a header that
 * names `IP` (or `Address` or `Host`) and `Port`. Remove any row of totals. A name without a dot, other than
 * `localhost`, must be written as `name:port`, also in a table.
 *
 * @throws {@link SeedsFileError} `unreadable`, `empty`, or `bad-line`
 */
export async function readSeedsFile(path: string): Promise<Address[]> {
  const text = await readTextFile(path, maxFileBytes).catch(({ code, message }: TextFileError) => {
    const reason = code === "EFBIG" ? `too large for a list of seeds; the limit is ${maxFileBytes} bytes` : message;
    throw new SeedsFileError("unreadable", `${withoutKeys(String(path))}: ${reason}`);
  });
  // Loaded here, so that a program without such a file does not pay for the CSV parser at its start.
  const { columnsOf } = await import("./seed-columns.ts");
  return seedsIn(text, path, columnsOf);
}

/**
 * The seeds in a string, without repetitions. Errors begin with `name` and the line number. For a table with extra
 * columns, use {@link readSeedsFile}.
 *
 * @throws {@link SeedsFileError} `empty` or `bad-line`
 */
export function parseSeeds(text: string, name: string): Address[] {
  return seedsIn(normalizeText(text), name);
}

function seedsIn(text: string, name: string, columnsOf?: (header: string) => Columns | undefined): Address[] {
  const seeds = new Set<Address>();
  let columns: Columns | undefined;
  let isFirst = true;
  for (const [index, line] of text.split("\n").entries()) {
    // A `#` in a quoted cell starts no comment. A leading tab is an empty cell, so the row keeps its white space.
    const row = line.replace(/("[^"]*")|#.*$/g, "$1");
    const content = row.trim();
    // Spreadsheets write an empty row as its separators, and may name the separator in a line of its own.
    if (/^(?:sep=)?[\s,;"]*$/.test(content)) continue;
    const mayBeHeader = isFirst;
    isFirst = false;
    if (mayBeHeader && plainHeader.test(content)) continue;
    if (mayBeHeader) columns = columnsOf?.(row);
    if (mayBeHeader && columns !== undefined) continue;
    const [host = "", port = ""] =
      (columns === undefined ? plainLine.exec(content)?.slice(1) : columns.addressIn(row)) ?? [];
    const address = parseConfiguredAddress(port === "" ? host : `${host}:${port.replace(/^0+/, "")}`);
    const needsColon = address !== undefined && bareName.test(host);
    if (address === undefined || isWildcard(address) || mistypedIp.test(address) || needsColon) {
      const advice = needsColon
        ? `. If it is a machine, write ${address}. If it is a title, a setting or a total, put # before it`
        : adviceFor(content, mayBeHeader, columns, columnsOf !== undefined);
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

function adviceFor(line: string, isFirst: boolean, columns: Columns | undefined, readsTables: boolean): string {
  if (line.split('"').length % 2 === 0) return ". A quoted cell must end on its line";
  if (columns !== undefined) return `. ${columns.description}`;
  if (!isFirst) return "";
  if (jsonStart.test(line)) return ". JSON is not supported: write one address on each line";
  // Commenting out a line that has an IP would drop a seed.
  const title = /\d\.\d+\.\d+\.\d/.test(line) ? "" : ". If it is a title, put # before it";
  if (line.split(/[,;\t]/).length <= 2) return title;
  return readsTables
    ? `${title}. To name the columns, start with a header such as IP,Port,Node ID`
    : `${title}. Only readSeedsFile reads a table with extra columns`;
}
