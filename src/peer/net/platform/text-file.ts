/** Reads text files that people write: secrets, certificates, seeds, tokens, scenarios. */

import { closeSync, createReadStream, openSync, readSync } from "node:fs";
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";
import { whenUnlocked } from "./file-locks.ts";
import { isDenial } from "./permissions.ts";

/** Default limit. A bundle of all public authorities has about 200 KB. */
const defaultMaxBytes = 16_777_216;

/** A file can't be read. The message omits the path, in case the user has passed a secret instead of a file name. */
export class TextFileError extends Error {
  override readonly name = "TextFileError";
  /** The code of the system, such as `ENOENT`. `EFBIG` for a file above the limit, `EILSEQ` for a bad encoding. */
  readonly code: string;

  constructor(code: string, reason: string) {
    super(reason);
    this.code = code;
  }
}

/**
 * The text of a file, as {@link decodeText} returns it.
 *
 * @throws {@link TextFileError}
 */
export async function readTextFile(path: string, maxBytes: number = defaultMaxBytes): Promise<string> {
  return decodeText(await readFileBytes(path, maxBytes));
}

/**
 * The bytes of a text file.
 *
 * @throws {@link TextFileError}
 */
export async function readFileBytes(path: string, maxBytes: number = defaultMaxBytes): Promise<Buffer> {
  let pieces: Buffer[];
  try {
    // One byte more than allowed shows that the file is too large. A pipe or a device has no size, and may never end.
    pieces = await whenUnlocked(() => createReadStream(path, { end: maxBytes }).toArray());
  } catch (error) {
    throw textFileError(error);
  }
  return checked(Buffer.concat(pieces), maxBytes);
}

/**
 * Like {@link readTextFile}, for a small file that a synchronous function needs.
 *
 * @throws {@link TextFileError}
 */
export function readTextFileSync(path: string, maxBytes: number): string {
  const bytes = Buffer.alloc(maxBytes + 1);
  let length = 0;
  let file: number | undefined;
  try {
    file = openSync(path, "r");
    for (let count = -1; count !== 0 && length < bytes.length; length += count) {
      count = readSync(file, bytes, length, bytes.length - length, null);
    }
  } catch (error) {
    throw textFileError(error);
  } finally {
    if (file !== undefined) closeSync(file);
  }
  return decodeText(checked(bytes.subarray(0, length), maxBytes));
}

/** The system's error is not kept as the cause: it contains the path. */
function textFileError(error: unknown): TextFileError {
  const code = isDenial(error) ? "ERR_ACCESS_DENIED" : ((error as NodeJS.ErrnoException).code ?? "unknown error");
  return new TextFileError(code, reasons[code] ?? code);
}

function checked(bytes: Buffer, maxBytes: number): Buffer {
  if (bytes.length > maxBytes) throw new TextFileError("EFBIG", `too large; the limit is ${maxBytes} bytes`);
  checkStart(bytes);
  return bytes;
}

/**
 * Decodes UTF-8, or the UTF-16 with a byte order mark that Windows PowerShell writes for `>`. The result has no byte order
 * marks, and its lines end in `\n`. Invalid bytes become U+FFFD, so a comment in another encoding does no harm.
 */
export function decodeText(bytes: Uint8Array): string {
  return normalizeText(decoderFor(bytes).decode(bytes));
}

/** Makes all lines end in `\n`, and removes byte order marks. Concatenated files can have several such marks. */
export function normalizeText(text: string): string {
  // A replacement holds all its matches in memory, which for millions of lines is many times the text. So it works on
  // parts, each of which takes the rest of a line end and the marks after it.
  return text.replace(/.{1,65536}\n?\uFEFF*/gs, (part) => part.replace(/\r\n?/g, "\n").replace(/(^|\n)\uFEFF+/g, "$1"));
}

/** The decoder for an input that begins with these bytes. It needs two of them. */
export function decoderFor(start: Uint8Array): InstanceType<typeof TextDecoder> {
  return new TextDecoder(getBOMEncoding(start) ?? "utf-8");
}

/**
 * Refuses UTF-16 without a byte order mark. As UTF-8, it would be other text, with a zero byte next to each letter.
 *
 * @throws {@link TextFileError}
 */
export function checkStart([first, second]: Uint8Array): void {
  if (second === undefined || (first === 0) === (second === 0)) return;
  throw new TextFileError("EILSEQ", "it is binary, or UTF-16 without a byte order mark: save it as UTF-8");
}

const reasons: Readonly<Record<string, string>> = {
  ENOENT: "no such file",
  ENOTDIR: "there is a file where its folder should be",
  ENAMETOOLONG: "the name is too long for a file",
  EACCES: "not allowed to read it",
  EPERM: "not allowed to read it",
  ERR_ACCESS_DENIED: "the runtime denies access: add it to --allow-fs-read (Node.js) or --allow-read (Deno)",
  EMFILE: "this process has too many open files",
  EBUSY: "another program has locked it",
  EISDIR: "is a folder, not a file",
  ERR_INVALID_ARG_TYPE: "the path is not a string",
};
