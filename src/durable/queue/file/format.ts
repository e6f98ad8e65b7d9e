/**
 * The bytes of a queue file: a preamble, a block with the queue's name, one with its network's, a snapshot, an empty
 * block, and later changes. Unlike in a map file, each block has its own checksum. So a commit takes one sync, and damage
 * costs only its block.
 *
 * A producer record that no other record follows has no effect in any release. So such *notes* can add to the format
 * without changing it: they hold the network's name, the headers of sections, stamps and padding.
 */

import { crc32 } from "node:zlib";
import { pageMaxBytes, type RecordSource } from "../model/pages.ts";
import { latestFormat, type QueueRecord, recordBytes } from "../model/records.ts";
import { titleOf } from "../model/store-name.ts";
import { encodeInto } from "../protocol/codec.ts";

const magic = "hearsayq";
/** The version is followed by its complement, so that damage is not taken for a later release. */
export const preambleBytes: number = magic.length + 2;
/** Enough for the preamble, and the blocks with the longest names of a queue and a network. */
export const headBytes = 1_024;
/** Offsets in a block. The checksum covers the length and the body. */
export const at = { checksum: 8, length: 12, body: 16 } as const;
/** Offsets in a section. Its header is a note with the same fields as a block's, in hexadecimal, because notes are text. */
export const inSection = { marker: 2, checksum: 18, length: 26, body: 34 } as const;
/** The unit in which disks lose data. */
export const sectorBytes = 4_096;
/** The limit for the records under one checksum, by `recordBytes`. That is at most 64 jobs. */
export const sectionMaxBytes = 8_192;
/** A block of at least this size, or with this many records, is followed by a sector of padding. */
const padded = { bytes: 65_536, records: 512 } as const;
/** Padding consists of long notes, because a reader must decode each note. Their size divides that of a sector. */
const paddingNote = notesOf(" ".repeat(254));
const stampTag = notesOf("\u0001stamp");

/** The bytes that begin each block of a file. They are random, so that no payload can pose as a block after damage. */
export function newMarker(): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(at.checksum));
}

function sealed(block: Buffer, marker: Uint8Array): Buffer {
  block.set(marker);
  block.writeUInt32BE(block.length - at.body, at.length);
  block.writeUInt32BE(crc32(block.subarray(at.length)), at.checksum);
  return block;
}

function blockWith(marker: Uint8Array, ...parts: Uint8Array[]): Buffer {
  return sealed(Buffer.concat([Buffer.alloc(at.body), ...parts]), marker);
}

function notesOf(...texts: string[]): Uint8Array {
  const encoded = texts.map((text) => new TextEncoder().encode(text));
  return Uint8Array.from(encoded.flatMap((bytes) => [0, bytes.length, ...bytes]));
}

/** Encodes the preamble, and the first block, which has the queue's name. */
export function headOf(name: string, marker: Uint8Array, format: number = latestFormat): Buffer {
  return Buffer.concat([Buffer.from(magic), Buffer.of(format, 0xff - format), blockWith(marker, Buffer.from(name))]);
}

/** Encodes the second block, which has the network's name. Files of release 0.5 lack it. */
export function networkBlockOf(network: string, marker: Uint8Array): Buffer {
  return blockWith(marker, notesOf(network));
}

/** Encodes a *stamp*: a block that repeats what the start of the file says, in case that is destroyed. */
export function stampOf(name: string, network: string, marker: Uint8Array): Buffer {
  return blockWith(marker, stampTag, notesOf(String(latestFormat), name, network));
}

/**
 * Whether a write needs a stamp. A stamp is written whenever the file's size passes a power of two, so the second half
 * of any file contains one.
 */
export function needsStamp(fileBytes: number, writtenBytes: number): boolean {
  return Math.floor(Math.log2(fileBytes + writtenBytes)) > Math.floor(Math.log2(fileBytes));
}

/** Records that share a checksum. `bytes` is an upper bound for their encoded size. */
interface Section {
  readonly records: QueueRecord[];
  bytes: number;
}

/**
 * Whether a record must share a section with the previous record. If damage destroyed only a job's state, the job would
 * run again, or with an outdated payload. So the records of a job stay together.
 */
function isAttached(record: QueueRecord, before: QueueRecord): boolean {
  if (record.type === "mark") return true;
  return "seq" in record && "seq" in before && record.seq === before.seq && record.producer === before.producer;
}

/** Adds a record to the last section, or begins the next. @returns false if `mayBegin` has prevented that */
function place(record: QueueRecord, sections: Section[], mayBegin = true): boolean {
  const bytes = recordBytes(record);
  const last = sections.at(-1);
  if (last !== undefined && (last.bytes + bytes <= sectionMaxBytes || isAttached(record, last.records.at(-1)!))) {
    last.records.push(record);
    last.bytes += bytes;
    return true;
  }
  if (mayBegin) sections.push({ records: [record], bytes });
  return mayBegin;
}

/** Splits records into sections, which are the units that are lost when a file is damaged. */
export function sectionsOf(records: readonly QueueRecord[]): Section[] {
  const sections: Section[] = [];
  for (const record of records) place(record, sections);
  return sections;
}

/** The bytes that begin each section of a file. */
export function sectionTagOf(marker: Uint8Array): Buffer {
  const code = Buffer.of(0, inSection.body - inSection.marker);
  return Buffer.concat([code, Buffer.from(Buffer.from(marker).toString("hex"))]);
}

function putHex(bytes: Buffer, start: number, value: number): void {
  for (let i = 0; i < 8; i++) bytes[start + i] = "0123456789abcdef".charCodeAt((value >>> (28 - 4 * i)) & 15);
}

/**
 * Encodes records as one block, which its checksum makes atomic. A bulk can have any size, so a large block is divided
 * into *sections* with checksums of their own.
 *
 * The sections of a damaged block are used only if a later block proves that the write was complete, so an empty block
 * is appended. Padding between the two keeps one bad sector from destroying both blocks.
 */
export function blockOf(records: readonly QueueRecord[], marker: Uint8Array): Buffer {
  const sections = sectionsOf(records);
  if (sections.length <= 1) return blocksOf([sections[0] ?? { records: [], bytes: 0 }], marker);
  const tag = sectionTagOf(marker);
  const bytes = Buffer.allocUnsafe(
    sections.reduce((sum, section) => sum + inSection.body + section.bytes, 3 * at.body + sectorBytes),
  );
  let end: number = at.body;
  for (const section of sections) {
    const start = end;
    end = encodeInto(section.records, bytes, start + inSection.body);
    bytes.set(tag, start);
    putHex(bytes, start + inSection.length, end - start - inSection.body);
    putHex(bytes, start + inSection.checksum, crc32(bytes.subarray(start + inSection.length, end)));
  }
  sealed(bytes.subarray(0, end), marker);
  if (end >= padded.bytes || records.length >= padded.records)
    end += sealed(bytes.subarray(end, end + at.body + sectorBytes).fill(paddingNote, at.body), marker).length;
  end += sealed(bytes.subarray(end, end + at.body), marker).length;
  return bytes.subarray(0, end);
}

/** Takes about a page of a snapshot, and encodes it. A rename makes the snapshot atomic, so its blocks can be small. */
export function takeBlocks(source: RecordSource, marker: Uint8Array): Buffer {
  const sections: Section[] = [];
  for (let bytes = 0; source.first !== undefined; source.shift()) {
    const [count, lastBytes] = [sections.length, sections.at(-1)?.bytes ?? 0];
    if (!place(source.first, sections, bytes + lastBytes < pageMaxBytes - sectionMaxBytes)) break;
    if (sections.length > count) bytes += lastBytes;
  }
  return blocksOf(sections, marker);
}

function blocksOf(sections: readonly Section[], marker: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(sections.reduce((sum, section) => sum + at.body + section.bytes, 0));
  let end = 0;
  for (const { records } of sections)
    end += sealed(bytes.subarray(end, encodeInto(records, bytes, end + at.body)), marker).length;
  return bytes.subarray(0, end);
}

/** Where a block ends according to its header, which may be damaged. */
export function endOfBlock(bytes: Buffer, start: number): number {
  return start + at.body + (start + at.body > bytes.length ? 0 : bytes.readUInt32BE(start + at.length));
}

/** The body of a block. Undefined if the block is incomplete or damaged. */
export function bodyAt(bytes: Buffer, start: number): Buffer | undefined {
  const end = endOfBlock(bytes, start);
  if (end > bytes.length || crc32(bytes.subarray(start + at.length, end)) !== bytes.readUInt32BE(start + at.checksum))
    return undefined;
  return bytes.subarray(start + at.body, end);
}

/** Whether these bytes are at this offset. For a few bytes, it is much faster than `Buffer.compare`. */
export function hasAt(bytes: Uint8Array, start: number, part: Uint8Array): boolean {
  for (let i = 0; i < part.length; i++) if (bytes[start + i] !== part[i]) return false;
  return true;
}

/** A copy of the marker of the block at this offset. */
export function markerAt(bytes: Buffer, start: number): Uint8Array {
  return new Uint8Array(bytes.subarray(start, start + at.checksum));
}

/** What a file says about itself. A field is undefined if damage has destroyed it. */
export interface FileIdentity {
  readonly format: number | undefined;
  readonly name: string | undefined;
  /** Also undefined if release 0.5 wrote the file. */
  readonly network: string | undefined;
}

/** Decodes a stamp. Undefined for the body of any other block. */
export function identityInStamp(body: Buffer): FileIdentity | undefined {
  if (!hasAt(body, 0, stampTag)) return undefined;
  const notes: string[] = [];
  for (let start = stampTag.length; start < body.length; start += 2 + body[start + 1]!)
    notes.push(body.toString("utf8", start + 2, start + 2 + body[start + 1]!));
  return { format: Number(notes[0]), name: notes[1], network: notes[2] };
}

/** The format in a file's preamble. Undefined if that is damaged. */
export function formatOf(head: Buffer): number | undefined {
  const format = head[magic.length]!;
  const isValid = head.toString("latin1", 0, magic.length) === magic && head[magic.length + 1] === 0xff - format;
  return isValid && format > 0 ? format : undefined;
}

/** The queue that a file holds. Undefined if that part is damaged. */
export function queueNameOf(head: Buffer): string | undefined {
  return bodyAt(head, preambleBytes)?.toString();
}

/** The network in which a file was written. Undefined if release 0.5 wrote it, or if that part is damaged. */
export function networkOf(head: Buffer): string | undefined {
  const body = bodyAt(head, endOfBlock(head, preambleBytes));
  return body?.[0] === 0 && body[1] === body.length - 2 ? body.toString("utf8", 2) : undefined;
}

/**
 * Why the queue `name` must not use a file: a later release wrote it, or it holds another queue. Otherwise undefined.
 */
export function whyForeign({ format = latestFormat, name: owner }: FileIdentity, name: string): string | undefined {
  if (format > latestFormat) return `it has format ${format}, and this release reads up to ${latestFormat}`;
  return owner === undefined || owner === name ? undefined : `it holds ${titleOf(owner)}`;
}
