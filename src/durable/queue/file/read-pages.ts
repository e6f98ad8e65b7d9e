/** Finds the intact parts of a queue file, with one piece of it in memory at a time. */
import { crc32 } from "node:zlib";
import { type FileBytes, pieceBytes } from "./file-bytes.ts";
import { at, bodyAt, endOfBlock, formatOf, hasAt, inSection, preambleBytes, sectionTagOf } from "./format.ts";

/** What reading a file has found. `torn`: only the last write is incomplete. */
export type FileCondition = "intact" | "torn" | "damaged";

/** Gets encoded records, whose memory is reused after the call. */
export type PageListener = (page: Buffer) => void;

/** A damaged length can have any value, so a larger block is not read whole before its checksum has matched. */
const unverifiedMaxBytes = 2 * pieceBytes;

/**
 * Passes on the page of each intact block or section, in order.
 *
 * @param marker - finds the next block after damage. Without it, nothing can be read
 */
export async function readPages(
  file: FileBytes,
  marker: Uint8Array | undefined,
  onPage: PageListener,
): Promise<FileCondition> {
  if (file.size === 0) return "intact";
  if (marker === undefined) return "damaged";
  const tag = sectionTagOf(marker);
  let isDamaged = formatOf(await file.read(0, preambleBytes)) === undefined;
  let hasSnapshot = false;
  for (let start = preambleBytes; start < file.size;) {
    const length = endOfBlock(await file.read(start, at.body), 0);
    const piece = await file.read(start, length > unverifiedMaxBytes ? at.body : length);
    let done = 0;
    for (let body = bodyAt(piece, 0); body !== undefined; body = bodyAt(piece, done)) {
      if (body.length === 0) hasSnapshot = true;
      else if (start + done > preambleBytes && !(isDamaged && isText(body)))
        for (const page of pagesIn(body, tag)) onPage(page);
      done += at.body + body.length;
    }
    if (done > 0) start += done;
    else if (await isIntactBlock(file, start)) {
      const [from, end] = [start + at.body, start + length];
      if (!hasAt(await file.read(from, tag.length), 0, tag)) onPage(await verifiedBody(file, start, length));
      else if ((await readSections(file, from, end, tag, onPage)) < end - from) isDamaged = true;
      start = end;
    } else {
      const next = await nextBlock(file, start + 1, marker);
      // If no intact block follows, a power loss may have interrupted the write of this block. Its records must apply
      // together or not at all, so none of its sections is used.
      if (next === undefined)
        return !isDamaged && hasSnapshot && (await isTorn(file, start, marker)) ? "torn" : "damaged";
      await readSections(file, start, next, tag, onPage);
      isDamaged = true;
      start = next;
    }
  }
  return isDamaged || !hasSnapshot ? "damaged" : "intact";
}

/**
 * Whether a block's body is the queue's name, and not a page of records. That block is normally the first, but damage
 * that inserts or removes bytes can move it. A name begins with a printable character, which is not the code of any
 * record.
 */
function isText(body: Buffer): boolean {
  return body[0]! >= 0x20;
}

async function verifiedBody(file: FileBytes, start: number, length: number): Promise<Buffer> {
  const body = bodyAt(await file.read(start, length), 0);
  if (body === undefined) throw new Error("it was changed while it was read");
  return body;
}

/** NaN if the digits are damaged. */
function hexAt(bytes: Buffer, start: number): number {
  return Number(`0x${bytes.toString("latin1", start, start + 8)}`);
}

/** The sections of an intact block, or else its whole body. */
function pagesIn(body: Buffer, tag: Buffer): Buffer[] {
  if (!hasAt(body, 0, tag)) return [body];
  const pages: Buffer[] = [];
  for (let start = 0; start < body.length;) {
    const end = start + inSection.body + hexAt(body, start + inSection.length);
    pages.push(body.subarray(start + inSection.body, end));
    start = end;
  }
  return pages;
}

/** Passes on the intact sections in a part of the file. @returns how many bytes they take */
async function readSections(
  file: FileBytes,
  from: number,
  end: number,
  tag: Buffer,
  onPage: PageListener,
): Promise<number> {
  let intactBytes = 0;
  for (let start = await find(file, tag, from, end); start !== undefined;) {
    const header = await file.read(start, inSection.body);
    const [checksum, length] = [hexAt(header, inSection.checksum), inSection.body + hexAt(header, inSection.length)];
    const fits = start + length <= end;
    if (fits && length <= unverifiedMaxBytes) await file.read(start, length);
    const isIntact = fits && (await checksumOf(file, start + inSection.length, start + length)) === checksum;
    if (isIntact) {
      onPage((await file.read(start, length)).subarray(inSection.body, length));
      intactBytes += length;
    }
    start = await find(file, tag, start + (isIntact ? length : 1), end);
  }
  return intactBytes;
}

async function checksumOf(file: FileBytes, from: number, end: number, before = 0): Promise<number> {
  let checksum = before;
  for (let start = from; start < end;) {
    const piece = (await file.read(start, 1)).subarray(0, end - start);
    checksum = crc32(piece, checksum);
    start += piece.length;
  }
  return checksum;
}

/** Whether a block of any size is complete, and matches its checksum. */
export async function isIntactBlock(file: FileBytes, start: number): Promise<boolean> {
  const header = await file.read(start, at.body);
  const end = start + endOfBlock(header, 0);
  return end <= file.size && header.readUInt32BE(at.checksum) === (await checksumOf(file, start + at.length, end));
}

async function find(file: FileBytes, bytes: Uint8Array, from: number, end: number): Promise<number | undefined> {
  for (let start = from; start + bytes.length <= end;) {
    const piece = (await file.read(start, bytes.length)).subarray(0, end - start);
    const index = piece.indexOf(bytes);
    if (index >= 0) return start + index;
    start += piece.length - bytes.length + 1;
  }
  return undefined;
}

/** The offset of the next intact block with this marker. */
export async function nextBlock(file: FileBytes, from: number, marker: Uint8Array): Promise<number | undefined> {
  let start = await find(file, marker, from, file.size);
  while (start !== undefined && !(await isIntactBlock(file, start)))
    start = await find(file, marker, start + 1, file.size);
  return start;
}

/** Whether a block was cut short. A complete block with a damaged length also seems to extend past the file's end. */
async function isTorn(file: FileBytes, start: number, marker: Uint8Array): Promise<boolean> {
  const header = await file.read(start, at.body);
  if (header.length < at.body) return true;
  if (!hasAt(header, 0, marker) || start + endOfBlock(header, 0) <= file.size) return false;
  const checksum = header.readUInt32BE(at.checksum);
  const length = Buffer.alloc(at.body - at.length);
  length.writeUInt32BE(file.size - start - at.body);
  if ((await checksumOf(file, start + at.body, file.size, crc32(length))) === checksum) return false;
  return (await find(file, marker, start + 1, file.size)) === undefined;
}
