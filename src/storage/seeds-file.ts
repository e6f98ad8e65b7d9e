/**
 * Reads the file that names the seeds: one `ip:port`, `ip,port` or `ip port` on each line. Blank lines, comments (`#`)
 * and a header such as `IP,Port` are fine. Anything else is refused with its line number: if a peer ignored a seed, it
 * would compute a wrong majority.
 */
import { type Address, isWildcard, parseAddress, splitAddress } from "../core/model/address.js";
import { SeedsFileError } from "../net/errors.js";
import { quotedUnlessKey, withoutKeys } from "../net/security/key-text.js";
import { normalizeText, readTextFile, type TextFileError } from "../net/platform/text-file.js";

const maxFileBytes = 1_048_576;

/** A header has only these words, and one of them is `port`. Any other line may be a seed with a typing error. */
const headerWords = /^(?:seeds?|nodes?|peers?|servers?|ip|host|name|addr(?:ess)?|port|number|num|no|[\s_,;:"<>-])+$/i;

/**
 * The seeds in a file, in its order, without repetitions.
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
  let isFirst = true;
  for (const [index, line] of normalizeText(text).split("\n").entries()) {
    const content = line.replace(/#.*$/, "").trim();
    // Spreadsheets write an empty row as its separators.
    if (/^[,;]*$/.test(content)) continue;
    const mayBeHeader = isFirst;
    isFirst = false;
    if (mayBeHeader && isHeader(content)) continue;
    const address = parseAddress(content) ?? addressInColumns(content);
    if (address === undefined || isWildcard(address)) {
      const advice = mayBeHeader ? ". If it is a title, put # before it" : "";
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

function isHeader(line: string): boolean {
  // `seed:port` is not one: `seed` may be the name of a machine.
  return line.length <= 80 && headerWords.test(line) && /(?:(?:ip|host|addr).*[ :]|[,;\t]).*port/i.test(line);
}

/** Reads a host and a port with a comma, a semicolon or white space between them, each with or without quotes. */
function addressInColumns(line: string): Address | undefined {
  const fields = line.split(/[\s,;]+/).filter((field) => field !== "");
  if (fields.length !== 2) return undefined;
  const address = parseAddress(fields.map((field) => field.replace(/^"(.*)"$/, "$1")).join(":"));
  if (address === undefined) return undefined;
  // "Seeds 3" is more likely a title than port 3 of the machine "seeds".
  const { ip, port } = splitAddress(address);
  return port >= 1_024 || /[.:]|^localhost$/.test(ip) ? address : undefined;
}
