/**
 * Finds the intact parts of a queue file of releases 0.5 to 2.0: a preamble, a block with the queue's name, one with its
 * network's, a snapshot, an empty block, and later changes. Each block begins with the file's random *marker*, and has a
 * checksum. A large block is divided into *sections* with checksums of their own.
 *
 * Specification: docs/internals/protocol/formats.md, "Queue files".
 */
import { crc32 } from "node:zlib";
import type { Source } from "../storage/files.ts";
import { decodeRecords, lastFormat } from "./records.ts";

const magic = "hearsayq";
/** The format is followed by its complement. */
const preambleBytes = magic.length + 2;
/** Enough for the preamble, and the blocks with the longest names of a queue and a network. */
const headBytes = 1_024;
/** Offsets in a block. The checksum covers the length and the body. */
const at = { checksum: 8, length: 12, body: 16 } as const;
/** Offsets in a section. Its header has the same fields as a block's, in hexadecimal. */
const inSection = { marker: 2, checksum: 18, length: 26, body: 34 } as const;
/** Begins a *stamp*: a block that repeats what the start of the file says. */
const stampTag = Buffer.from("\0\u0006\u0001stamp");
/** A file can be twice as large as its content, so only this much of it is in memory at a time. */
const pieceBytes = 262_144;
/** When the marker is lost, only blocks up to this size are taken for the start of a run. */
const searchedMaxBytes = pieceBytes / 2;

/** What reading a file has found. `torn`: only the last write is incomplete, as after a crash. */
export type FileCondition = "intact" | "torn" | "damaged";

/** What a file says about itself. A field is undefined if damage has destroyed it. */
export interface FileIdentity {
  readonly format: number | undefined;
  readonly name: string | undefined;
  /** Also undefined if release 0.5 wrote the file. */
  readonly network: string | undefined;
}

/** Consecutive intact blocks with one marker. */
interface Run {
  readonly marker: Buffer;
  readonly end: number;
  readonly hasStamp: boolean;
  /** Whether a block follows that extends past the end of the file. */
  readonly isTorn: boolean;
}

const hasAt = (bytes: Buffer, start: number, part: Buffer): boolean =>
  part.every((byte, offset) => bytes[start + offset] === byte);
const markerAt = (bytes: Buffer, start: number): Buffer => bytes.subarray(start, start + at.checksum);
/** NaN if the digits are damaged. */
const hexAt = (bytes: Buffer, start: number): number => Number(`0x${bytes.toString("latin1", start, start + 8)}`);
/** Rejects zeros and other fill patterns, which would match everywhere. */
const looksRandom = (marker: Buffer): boolean => new Set(marker).size > marker.length / 2;

/** Where a block ends according to its header, which may be damaged. */
function endOfBlock(bytes: Buffer, start: number): number {
  return start + at.body + (start + at.body > bytes.length ? 0 : bytes.readUInt32BE(start + at.length));
}

/** Undefined if the block is incomplete or damaged. */
function bodyAt(bytes: Buffer, start: number): Buffer | undefined {
  const end = endOfBlock(bytes, start);
  if (end > bytes.length || crc32(bytes.subarray(start + at.length, end)) !== bytes.readUInt32BE(start + at.checksum))
    return undefined;
  return bytes.subarray(start + at.body, end);
}

function formatOf(head: Buffer): number | undefined {
  const format = head[magic.length]!;
  const isValid = head.toString("latin1", 0, magic.length) === magic && head[magic.length + 1] === 0xff - format;
  return isValid && format > 0 ? format : undefined;
}

function identityInStamp(body: Buffer): FileIdentity | undefined {
  if (!hasAt(body, 0, stampTag)) return undefined;
  const notes: string[] = [];
  for (let start = stampTag.length; start < body.length; start += 2 + body[start + 1]!)
    notes.push(body.toString("utf8", start + 2, start + 2 + body[start + 1]!));
  return { format: Number(notes[0]), name: notes[1], network: notes[2] };
}

/** One open file. Its methods throw the errors of the disk. */
export class QueueFile {
  readonly identity: FileIdentity;
  readonly #source: Source;
  readonly #size: number;
  /** Undefined if no block can be trusted. */
  readonly #marker: Buffer | undefined;
  #piece: Buffer = Buffer.alloc(0);
  #pieceAt = 0;

  /** Reads only the first bytes, unless those are damaged. */
  constructor(source: Source) {
    this.#source = source;
    this.#size = source.size;
    const head = this.#read(0, headBytes);
    const secondAt = endOfBlock(head, preambleBytes);
    const second = bodyAt(head, secondAt);
    const network = second?.[0] === 0 && second[1] === second.length - 2 ? second.toString("utf8", 2) : undefined;
    const [format, name, first] = [
      formatOf(head),
      bodyAt(head, preambleBytes)?.toString(),
      markerAt(head, preambleBytes),
    ];
    this.identity = { format, name, network };
    if (format !== undefined && format > lastFormat) return;
    if (format !== undefined && name !== undefined && hasAt(head, secondAt, first) && this.#isIntactBlock(secondAt)) {
      this.#marker = first;
      return;
    }
    // No checksum covers a marker, so the first one counts only if another block has it too.
    const isConfirmed = looksRandom(first) && this.#nextBlock(preambleBytes + 1, first) !== undefined;
    this.#marker = isConfirmed ? first : this.#recoverMarker();
    const stamp = this.pages().map(identityInStamp).find(Boolean);
    // Release 0.7 writes no stamps, but unlike earlier releases, it writes votes and marks.
    const isOfLastFormat = (page: Buffer): boolean =>
      decodeRecords(page, lastFormat).some(({ type }) => type === "vote" || type === "mark");
    this.identity = {
      format: format ?? stamp?.format ?? (this.pages().some(isOfLastFormat) ? lastFormat : undefined),
      name: name ?? stamp?.name,
      network: network ?? stamp?.network,
    };
  }

  /** The encoded records of each intact block or section, in order. */
  *pages(): Generator<Buffer, FileCondition, void> {
    const marker = this.#marker;
    if (this.#size === 0) return "intact";
    if (marker === undefined) return "damaged";
    const tag = Buffer.concat([Buffer.of(0, inSection.body - inSection.marker), Buffer.from(marker.toString("hex"))]);
    let isDamaged = formatOf(this.#read(0, preambleBytes)) === undefined;
    let hasSnapshot = false;
    for (let start = preambleBytes; start < this.#size;) {
      const [from, end] = [start + at.body, start + endOfBlock(this.#read(start, at.body), 0)];
      if (this.#isIntactBlock(start)) {
        // Damage that inserts or removes bytes can move the queue's name. No record begins with a printable character.
        const isName = start === preambleBytes || (isDamaged && this.#read(from, 1)[0]! >= 0x20);
        if (from === end) hasSnapshot = true;
        else if (!isName && !hasAt(this.#read(from, tag.length), 0, tag)) yield this.#exactly(from, end);
        else if (!isName && (yield* this.#sections(from, end, tag)) < end - from) isDamaged = true;
        start = end;
        continue;
      }
      const next = this.#nextBlock(start + 1, marker);
      // A power loss may have interrupted the last write, whose records apply together or not at all.
      if (next === undefined) return !isDamaged && hasSnapshot && this.#isTorn(start, marker) ? "torn" : "damaged";
      yield* this.#sections(start, next, tag);
      isDamaged = true;
      start = next;
    }
    return isDamaged || !hasSnapshot ? "damaged" : "intact";
  }

  /** At least `minBytes` unless the file ends before, and often more. */
  #read(start: number, minBytes: number): Buffer {
    const end = Math.min(this.#size, start + minBytes);
    if (start < this.#pieceAt || end > this.#pieceAt + this.#piece.length) {
      this.#piece = this.#source.read(start, Math.max(0, Math.min(this.#size - start, Math.max(minBytes, pieceBytes))));
      this.#pieceAt = start;
      if (start + this.#piece.length < end) throw new Error("it was shortened while it was read");
    }
    return this.#piece.subarray(start - this.#pieceAt);
  }

  #exactly(start: number, end: number): Buffer {
    return this.#read(start, end - start).subarray(0, end - start);
  }

  /** The intact sections in a part of the file. @returns how many bytes they take */
  *#sections(from: number, end: number, tag: Buffer): Generator<Buffer, number, void> {
    let intactBytes = 0;
    for (let start = this.#find(tag, from, end); start !== undefined;) {
      const header = this.#read(start, inSection.body);
      const length = inSection.body + hexAt(header, inSection.length);
      const isIntact =
        start + length <= end &&
        this.#checksumOf(start + inSection.length, start + length) === hexAt(header, inSection.checksum);
      if (isIntact) yield this.#exactly(start + inSection.body, start + length);
      if (isIntact) intactBytes += length;
      start = this.#find(tag, start + (isIntact ? length : 1), end);
    }
    return intactBytes;
  }

  /** A damaged length can have any value, so a block is not read whole before its checksum has matched. */
  #checksumOf(from: number, end: number, before = 0): number {
    let checksum = before;
    for (let start = from; start < end;) {
      const piece = this.#read(start, 1).subarray(0, end - start);
      checksum = crc32(piece, checksum);
      start += piece.length;
    }
    return checksum;
  }

  #isIntactBlock(start: number): boolean {
    const header = this.#read(start, at.body);
    const end = start + endOfBlock(header, 0);
    return end <= this.#size && header.readUInt32BE(at.checksum) === this.#checksumOf(start + at.length, end);
  }

  #find(bytes: Buffer, from: number, end: number): number | undefined {
    for (let start = from; start + bytes.length <= end;) {
      const piece = this.#read(start, bytes.length).subarray(0, end - start);
      const index = piece.indexOf(bytes);
      if (index >= 0) return start + index;
      start += piece.length - bytes.length + 1;
    }
    return undefined;
  }

  #nextBlock(from: number, marker: Buffer): number | undefined {
    let start = this.#find(marker, from, this.#size);
    while (start !== undefined && !this.#isIntactBlock(start)) start = this.#find(marker, start + 1, this.#size);
    return start;
  }

  /** Whether a block was cut short. A complete block with a damaged length also seems to extend past the file's end. */
  #isTorn(start: number, marker: Buffer): boolean {
    const header = this.#read(start, at.body);
    if (header.length < at.body) return true;
    if (!hasAt(header, 0, marker) || start + endOfBlock(header, 0) <= this.#size) return false;
    const length = Buffer.alloc(at.body - at.length);
    length.writeUInt32BE(this.#size - start - at.body);
    if (this.#checksumOf(start + at.body, this.#size, crc32(length)) === header.readUInt32BE(at.checksum)) return false;
    return this.#find(marker, start + 1, this.#size) === undefined;
  }

  /**
   * Finds the marker of a file whose start is destroyed. What looks like a block may be part of a payload, such as a queue
   * file that was attached to a job. But only real blocks continue to the end of the file. If the end is damaged too, a
   * marker is accepted only if no other was found.
   */
  #recoverMarker(): Buffer | undefined {
    const runs: Run[] = [];
    for (let start = this.#nextRun(preambleBytes); start !== undefined;) {
      const run = this.#followRun(start);
      const isAttachedFile = formatOf(this.#read(start - preambleBytes, preambleBytes)) !== undefined;
      if (!isAttachedFile) runs.push(run);
      start = this.#nextRun(Math.max(run.end, start + 1));
    }
    const last = runs.at(-1);
    if (last === undefined) return undefined;
    const rivals = runs.filter(({ marker }) => !marker.equals(last.marker));
    const isProven =
      last.end === this.#size
        ? !rivals.some(({ isTorn }) => isTorn)
        : rivals.length === 0 && (last.isTorn || runs.some(({ hasStamp }) => hasStamp));
    return isProven ? last.marker : undefined;
  }

  /** A checksum at each offset would take too long, so a block is checked only if the same marker or the end follows. */
  #nextRun(from: number): number | undefined {
    for (let start = from; start < this.#size; start += searchedMaxBytes) {
      const piece = this.#read(start, 2 * searchedMaxBytes + at.body);
      for (let offset = 0; offset < searchedMaxBytes && offset + at.body <= piece.length; offset++) {
        const end = endOfBlock(piece, offset);
        if (end - offset > searchedMaxBytes || piece.readUInt32BE(offset) === 0) continue;
        const isLast = start + end === this.#size;
        if (!isLast && piece[end] !== piece[offset]) continue;
        const marker = markerAt(piece, offset);
        if ((isLast || hasAt(piece, end, marker)) && looksRandom(marker) && bodyAt(piece, offset))
          return start + offset;
      }
    }
    return undefined;
  }

  #followRun(start: number): Run {
    const marker = Buffer.from(markerAt(this.#read(start, at.body), 0));
    let hasStamp = false;
    for (let end = start; ;) {
      const piece = this.#read(end, headBytes);
      const length = endOfBlock(piece, 0);
      const isMarked = end < this.#size && hasAt(piece, 0, marker.subarray(0, piece.length));
      if (!isMarked || !this.#isIntactBlock(end))
        return { marker, end, hasStamp, isTorn: isMarked && end + length > this.#size };
      hasStamp ||= hasAt(piece.subarray(0, length), at.body, stampTag);
      end += length;
    }
  }
}
