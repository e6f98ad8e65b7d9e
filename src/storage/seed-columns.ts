/** Finds a seed's address among the columns of a line, with or without a header that names them. */
import { type Address, parseConfiguredAddress, splitAddress } from "../core/model/address.js";

/** Where the rows under a header have their address. Columns count from 0. */
export interface Columns {
  readonly separator: string;
  readonly count: number;
  /** Whether any other column has a title. */
  readonly hasExtras: boolean;
  readonly host: number;
  /** Undefined if the column of the host has `ip:port`. */
  readonly port: number | undefined;
}

/** Without a header, a smaller number is more likely an ID or a count than a port. */
const likelyPortMin = 1_024;

/**
 * The titles of a host's column, in order of preference. If there is an `IP` column, a `Host` or `Node` column is only
 * a label.
 */
const hostTitles: readonly RegExp[] = [
  /^(?:seed|node|peer|server|host)?(?:ip(?:v[46])?(?:addr(?:ess)?|port)?|addr(?:ess)?)$/,
  /^(?:seed|node|peer|server)?host(?:name)?$/,
  /^(?:seed|node|peer|server)$/,
];
const portTitle = /^(?:seed|node|peer|server|tcp)?port(?:number|num|no)?$/;

/** The columns of a header with commas, semicolons or tabs. Undefined if the line is not one, or is ambiguous. */
export function columnsOf(header: string): Columns | undefined {
  const separator = [";", ",", "\t"].find((one) => header.replace(/"[^"]*"/g, "").includes(one));
  if (separator === undefined) return undefined;
  const titles = cellsOf(header, separator).map((cell) => cell.toLowerCase().replace(/[\s_.:<>-]/g, ""));
  // A line with a cell that starts with a digit is not a header. It may be the mistyped address of a machine called
  // `seed`.
  if (titles.some((title) => /^\d/.test(title))) return undefined;
  const find = (pattern: RegExp): number[] => titles.flatMap((title, index) => (pattern.test(title) ? [index] : []));
  const ports = find(portTitle);
  const hosts = (ports.length === 0 ? hostTitles.slice(0, 1) : hostTitles).map(find).find(({ length }) => length > 0);
  if (hosts?.length !== 1 || ports.length > 1) return undefined;
  const hasExtras = titles.filter((title) => title !== "").length > 1 + ports.length;
  return { separator, count: titles.length, hasExtras, host: hosts[0]!, port: ports[0] };
}

/** The address in a row under a header. Undefined if the row does not fit the header. */
export function addressInRow(row: string, { separator, count, host, port, hasExtras }: Columns): Address | undefined {
  const cells = cellsOf(row, separator);
  if (cells.length === 1) return addressInLine(row);
  // A surplus cell may be a second seed, or may have moved another value into the column of the port.
  const isAligned = cells.slice(count).every((cell) => cell === "");
  const address = port === undefined ? parseConfiguredAddress(cells[host] ?? "") : addressOf(cells[host], cells[port]);
  if (isAligned && address !== undefined) return address;
  // With extra columns, skipping an empty cell would take an ID for the port, or a label for the host.
  return hasExtras ? undefined : addressInLine(row);
}

/** The address at the start of a line whose columns have no names. Undefined if it has none, or may have two. */
export function addressInLine(line: string): Address | undefined {
  const fields = line
    .split(/[\s,;]+/)
    .filter((field) => field !== "")
    .map(unquoted);
  const whole = parseConfiguredAddress(fields[0] ?? "");
  // An IPv6 host ends in something that looks like a port, so two fields are tried first.
  const joined = addressOf(fields[0], fields[1]);
  const address = joined ?? whole;
  if (address === undefined) return undefined;
  const extras = fields.slice(joined === undefined ? 1 : 2);
  const { ip, port } = splitAddress(address);
  const isLikelyHost = joined === undefined || /[.:]|^localhost$/.test(ip);
  const isLikelyPort = port >= likelyPortMin;
  if (extras.length > 0) return isLikelyHost && isLikelyPort && !extras.some(mayNameSeed) ? address : undefined;
  // In `10.0.0.1,,7`, the port is missing, and 7 is an ID.
  if (joined !== undefined && !isLikelyPort && /[,;]\s*[,;]\s*"?\d/.test(line)) return undefined;
  // "Seeds 3" is more likely a title than port 3 of the machine "seeds".
  return isLikelyHost || isLikelyPort ? address : undefined;
}

function addressOf(host = "", port = ""): Address | undefined {
  return parseConfiguredAddress(`${host}:${port.replace(/^0+/, "")}`);
}

/** Whether a field may be a part of a second address, which must not be dropped in silence. */
function mayNameSeed(field: string): boolean {
  return /[.:]\w|^localhost$/.test(field) || Number(field) >= likelyPortMin;
}

/** Splits a line at the separators outside of quotes. */
function cellsOf(line: string, separator: string): string[] {
  const cells = [""];
  for (const [piece] of line.matchAll(/"[^"]*"|./gs)) {
    if (piece === separator) cells.push("");
    else cells[cells.length - 1] += piece;
  }
  return cells.map((cell) => unquoted(cell.trim()).trim());
}

function unquoted(field: string): string {
  return field.replace(/^"(.*)"$/, "$1");
}
