/** The bytes of the log's segments. docs/internals/protocol/formats.md describes them. */
import { crc32 } from "node:zlib";
import type { Base, Entry, Members, ReplicaId } from "../raft/types.ts";
import { DamageError } from "./damage.ts";
import type { Source } from "./files.ts";

const magic = "HSAYRAFT";
const version = 1;
/** Where the first record of a segment begins. */
export const prefixBytes: number = magic.length + 4;

/** A record begins with its checksum, its length and its kind. */
const frameBytes = 9;
const kinds = { header: 1, change: 2, entry: 3, mark: 4 } as const;

/** An entry's record goes on with its index, its term, its flags and the length of its members. */
const entryBytes = frameBytes + 21;
const flags = { hasData: 1, isContinued: 2 } as const;

/** A mark has its own offset, and the offset up to which its segment was synced before it was written. */
const markBytes = frameBytes + 16;

/** All that the log stores apart from its entries. */
export interface LogState {
  /** Pairs the log with its database, and is the seed of the records' checksums. */
  readonly id: number;
  /** The number in the name of the database. Null until there is one. */
  readonly database: number | null;
  /** The index up to which a database without commits counts as applied. */
  readonly firstBaseIndex: number;
  readonly label: string | null;
  readonly term: number;
  readonly vote: ReplicaId | null;
  readonly base: Base;
}

/** New values for some of the state. `lastIndex` drops the entries that follow it. */
export type Change = Partial<LogState> & { readonly lastIndex?: number };

/** The first record of a segment. */
export interface Header {
  readonly number: number;
  readonly state: LogState;
  readonly lastIndex: number;
  /** The segment that this one continues. Null if the log begins here. */
  readonly previous: Extent | null;
}

/** A segment, and how many of its bytes count. A fenced holder may write more. */
export interface Extent {
  readonly number: number;
  readonly bytes: number;
}

/** Where an entry is stored, and what is known of it without reading it. */
export interface EntryRecord {
  readonly index: number;
  readonly term: number;
  readonly members: Members | undefined;
  readonly offset: number;
  readonly recordBytes: number;
  readonly dataBytes: number;
}

function seal(record: Buffer, kind: number, seed: number): Buffer {
  record.writeUInt32LE(record.length, 4);
  record[8] = kind;
  record.writeUInt32LE(crc32(record.subarray(4), seed), 0);
  return record;
}

function encodeJson(value: object, kind: number, seed: number): Buffer {
  return seal(Buffer.concat([Buffer.alloc(frameBytes), Buffer.from(JSON.stringify(value))]), kind, seed);
}

/** The first bytes of a segment. */
export function encodeHeader(header: Header): Buffer {
  const prefix = Buffer.alloc(prefixBytes);
  prefix.writeUInt32LE(version, prefix.write(magic));
  return Buffer.concat([prefix, encodeJson(header, kinds.header, crc32(prefix))]);
}

/** The record of a change. */
export function encodeChange(change: Change, id: number): Buffer {
  return encodeJson(change, kinds.change, id);
}

/** The record of an entry. @param isContinued - whether it counts only together with the next entry */
export function encodeEntry(index: number, { term, members, data }: Entry, isContinued: boolean, id: number): Buffer {
  const text = members === undefined ? "" : JSON.stringify(members);
  const dataAt = entryBytes + Buffer.byteLength(text);
  const record = Buffer.allocUnsafe(dataAt + (data?.length ?? 0));
  record.writeDoubleLE(index, frameBytes);
  record.writeDoubleLE(term, frameBytes + 8);
  record[frameBytes + 16] = (data === undefined ? 0 : flags.hasData) | (isContinued ? flags.isContinued : 0);
  record.writeUInt32LE(dataAt - entryBytes, frameBytes + 17);
  if (text !== "") record.write(text, entryBytes);
  if (data !== undefined) record.set(data, dataAt);
  return seal(record, kinds.entry, id);
}

/** The record, to be written at `offset`, which says that its segment has been synced up to `syncedBytes`. */
export function encodeMark(offset: number, syncedBytes: number, id: number): Buffer {
  const record = Buffer.allocUnsafe(markBytes);
  record.writeDoubleLE(offset, frameBytes);
  record.writeDoubleLE(syncedBytes, frameBytes + 8);
  return seal(record, kinds.mark, id);
}

/** The entry in an intact record. Its data shares the record's memory. */
export function decodeEntry(record: Buffer): Entry {
  const dataAt = entryBytes + record.readUInt32LE(frameBytes + 17);
  const entry: { -readonly [Key in keyof Entry]: Entry[Key] } = { term: record.readDoubleLE(frameBytes + 8) };
  if (dataAt > entryBytes) entry.members = JSON.parse(record.toString("utf8", entryBytes, dataAt));
  if (record[frameBytes + 16]! & flags.hasData)
    entry.data = new Uint8Array(record.buffer, record.byteOffset + dataAt, record.length - dataAt);
  return entry;
}

/** The record that begins at an offset, or nothing if it is incomplete or fails its checksum. */
export function recordAt(bytes: Buffer, offset: number, seed: number): Buffer | undefined {
  if (offset + frameBytes > bytes.length) return undefined;
  const length = bytes.readUInt32LE(offset + 4);
  if (length < frameBytes || offset + length > bytes.length) return undefined;
  const record = bytes.subarray(offset, offset + length);
  return crc32(record.subarray(4), seed) === record.readUInt32LE(0) ? record : undefined;
}

/** The error for a segment whose bytes are not what was synced. */
export function damageAt(path: string, offset: number): DamageError {
  return new DamageError(`${path} is damaged at byte ${offset}`);
}

/** Reads a segment's header. Segments are created whole, so a bad header is never a torn write. */
export function readHeader(file: Source, path: string): Header {
  const start = file.read(0, prefixBytes + frameBytes);
  if (start.length < prefixBytes + frameBytes) throw damageAt(path, 0);
  const bytes = file.read(prefixBytes, Math.min(start.readUInt32LE(prefixBytes + 4), file.size));
  const record = recordAt(bytes, 0, crc32(start.subarray(0, prefixBytes)));
  if (record === undefined) throw damageAt(path, 0);
  const found = start.readUInt32LE(magic.length);
  if (found !== version) throw new Error(`${path} has format ${found}, and this release reads format ${version}`);
  return JSON.parse(record.toString("utf8", frameBytes));
}

/** Receives the changes of a segment, each one whole. */
export interface SegmentReader {
  onChange(change: Change): void;
  onEntry(entry: EntryRecord): void;
}

/**
 * Reads the records that follow a segment's header, up to the first bad one.
 *
 * A power failure may keep any of the unsynced blocks, so a good record after a bad one doesn't show that the bad one
 * was ever synced. Only a mark does.
 *
 * @returns how many bytes are known to be synced, and how many count. The rest is a torn write
 * @throws DamageError if the bad record was synced
 */
export function readSegment(
  bytes: Buffer,
  id: number,
  path: string,
  reader: SegmentReader,
): { readonly syncedBytes: number; readonly wholeBytes: number } {
  let offset = prefixBytes + bytes.readUInt32LE(prefixBytes + 4);
  let [syncedBytes, wholeBytes] = [offset, offset];
  const entries: EntryRecord[] = [];
  for (let record = recordAt(bytes, offset, id); record !== undefined; record = recordAt(bytes, offset, id)) {
    const recordBytes = record.length;
    const isEntry = record[8] === kinds.entry;
    if (isEntry) entries.push(describeEntry(record, offset));
    else if (record[8] === kinds.change) reader.onChange(JSON.parse(record.toString("utf8", frameBytes)));
    else syncedBytes = record.readDoubleLE(frameBytes + 8);
    offset += recordBytes;
    if (isEntry && record[frameBytes + 16]! & flags.isContinued) continue;
    for (const entry of entries) reader.onEntry(entry);
    entries.length = 0;
    wholeBytes = offset;
  }
  if (wasSynced(bytes, offset, id)) throw damageAt(path, offset);
  return { syncedBytes, wholeBytes };
}

/** Reads every intact record of a damaged segment, whose header may be lost too. @returns whether any follows a bad one */
export function scanSegment(bytes: Buffer, id: number, reader: SegmentReader): boolean {
  const known: readonly (number | undefined)[] = [kinds.change, kinds.entry, kinds.mark];
  let hasGaps = false;
  let expected = bytes.length < prefixBytes + frameBytes ? 0 : prefixBytes + bytes.readUInt32LE(prefixBytes + 4);
  for (let offset = 0; offset < bytes.length;) {
    const record = known.includes(bytes[offset + 8]) ? recordAt(bytes, offset, id) : undefined;
    if (record === undefined) {
      offset++;
      continue;
    }
    if (record[8] === kinds.entry) reader.onEntry(describeEntry(record, offset));
    else if (record[8] === kinds.change) reader.onChange(JSON.parse(record.toString("utf8", frameBytes)));
    hasGaps ||= offset !== expected;
    offset += record.length;
    expected = offset;
  }
  return hasGaps;
}

function describeEntry(record: Buffer, offset: number): EntryRecord {
  const { term, members, data } = decodeEntry(record);
  const index = record.readDoubleLE(frameBytes);
  return { index, term, members, offset, recordBytes: record.length, dataBytes: data?.length ?? 0 };
}

function wasSynced(bytes: Buffer, offset: number, id: number): boolean {
  const lengthAndKind = Uint8Array.of(markBytes, 0, 0, 0, kinds.mark);
  for (let at = bytes.indexOf(lengthAndKind, offset + 4); at >= 0; at = bytes.indexOf(lengthAndKind, at + 1)) {
    const mark = recordAt(bytes, at - 4, id);
    if (mark?.readDoubleLE(frameBytes) === at - 4 && mark.readDoubleLE(frameBytes + 8) > offset) return true;
  }
  return false;
}
