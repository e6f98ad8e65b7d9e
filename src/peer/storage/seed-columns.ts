/** Reads a list of seeds that a spreadsheet has exported, by the titles of its columns. */
import { parse } from "csv-parse/sync";

/** Where the rows under a header have their address. */
export interface Columns {
  /** Explains to the reader of an error how the header was understood. */
  readonly description: string;
  /** The cells of a row's host and port. Undefined if the row does not fit the header. */
  addressIn(row: string): readonly [host: string, port: string] | undefined;
}

/** In order of preference: if there is an `IP` column, a `Host` column is only a label. */
const hostTitles = [
  /^(?:seed|node|peer|server|host)?(?:ip(?:v[46])?(?:addr(?:ess)?|port)?|addr(?:ess)?)$/,
  /^(?:seed|node|peer|server)?host(?:name)?$/,
];
const portTitle = /^(?:seed|node|peer|server|tcp)?port(?:number|num|no)?$/;

/** The columns of a header with commas, semicolons or tabs. Undefined if the line is not one, or is ambiguous. */
export function columnsOf(header: string): Columns | undefined {
  for (const delimiter of [";", ",", "\t"]) {
    const titles = cellsOf(header, delimiter).map((cell) => cell.toLowerCase().replace(/[\s_.:<>-]/g, ""));
    const find = (title: RegExp): number[] => titles.flatMap((one, index) => (title.test(one) ? [index] : []));
    const [host, ...otherHosts] = hostTitles.map(find).find(({ length }) => length > 0) ?? [];
    const [port, ...otherPorts] = find(portTitle);
    if (titles.length < 2 || host === undefined || otherHosts.length + otherPorts.length > 0) continue;
    // `host,5001` is the address of a machine called `host`, and `host,50O1` a mistyped one.
    if (find(/^\d/).length > 0) continue;
    return {
      description: `The header has ${titles.length} columns, with the host in column ${host + 1}${port === undefined ? "" : ` and the port in column ${port + 1}`}`,
      addressIn(row) {
        const cells = cellsOf(row, delimiter);
        if (cells.length === 1) return [cells[0]!, ""];
        // A surplus cell may be a second seed, or may have moved another value into the column of the port.
        if (cells.slice(titles.length).some((cell) => cell !== "")) return undefined;
        return [cells[host] ?? "", port === undefined ? "" : (cells[port] ?? "")];
      },
    };
  }
  return undefined;
}

/**
 * The cells of one line, or none if its quotation marks don't match. A cell never spans lines: a stray quotation mark
 * would otherwise swallow the seeds below it.
 */
function cellsOf(line: string, delimiter: string): string[] {
  try {
    return parse(line, { delimiter, trim: true })[0]?.map((cell) => cell.trim()) ?? [];
  } catch {
    return [];
  }
}
