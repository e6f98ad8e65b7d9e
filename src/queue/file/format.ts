/**
 * The bytes of a queue file: a preamble, a block with the queue's name, one with its network's, a snapshot, an empty
 * block, and later changes. Unlike in a map file, each block has its own checksum. So a commit takes one sync, and damage
 * costs only its block.
 */

import { latestFormat, type QueueRecord } from "../model/records.js";
import { decodePage, encodePage } from "../protocol/codec.js";
import { fromOlder } from "../protocol/older-records.js";

const magic = "hearsayq";
/** The version is followed by its complement, so that damage is not taken for a later release. */
const preambleBytes = magic.length + 2;
/** Offsets in a block. The checksum covers the length and the body. */
const at = { checksum: 8, length: 12, body: 16 } as const;

const crcTable = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  return crc;
});

/** The native CRC-32 is several times as fast for large blocks. The simulator also runs in browsers, which lack it. */
const zlibCrc32: ((bytes: Uint8Array) => number) | undefined =
  globalThis.process?.getBuiltinModule?.("node:zlib").crc32;

/** CRC-32 as in zlib. */
function crc32(bytes: Uint8Array): number {
  if (zlibCrc32 !== undefined) return zlibCrc32(bytes);
  let crc = -1;
  for (let i = 0; i < bytes.length; i++) crc = crcTable[(crc ^ bytes[i]!) & 0xff]! ^ (crc >>> 8);
  return ~crc >>> 0;
}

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

/** Encodes the preamble, and the first block, which has the queue's name. */
export function headOf(name: string, marker: Uint8Array, format: number = latestFormat): Buffer {
  const block = sealed(Buffer.concat([Buffer.alloc(at.body), Buffer.from(name)]), marker);
  return Buffer.concat([Buffer.from(magic), Buffer.of(format, 0xff - format), block]);
}

/**
 * Encodes the second block, which has the network's name. Its body is a page that names a producer and has no records,
 * so a reader that knows no networks skips it. Files of release 0.5 lack this block.
 */
export function networkBlockOf(network: string, marker: Uint8Array): Buffer {
  const name = Buffer.from(network);
  return sealed(Buffer.concat([Buffer.alloc(at.body), Buffer.of(0, name.length), name]), marker);
}

/** The network in which a file was written. Undefined if release 0.5 wrote it, or if that part is damaged. */
export function networkOf(file: Buffer): string | undefined {
  const body = bodyAt(file, endOfBlock(file, preambleBytes));
  return body?.[0] === 0 && body[1] === body.length - 2 ? body.toString("utf8", 2) : undefined;
}

/** Encodes records as one block, which its checksum makes atomic. */
export function blockOf(records: readonly QueueRecord[], marker: Uint8Array): Buffer {
  return sealed(encodePage(records, at.body), marker);
}

function endOfBlock(file: Buffer, start: number): number {
  return start + at.body + (start + at.body > file.length ? 0 : file.readUInt32BE(start + at.length));
}

function bodyAt(file: Buffer, start: number): Buffer | undefined {
  const end = endOfBlock(file, start);
  if (end > file.length || crc32(file.subarray(start + at.length, end)) !== file.readUInt32BE(start + at.checksum))
    return undefined;
  return file.subarray(start + at.body, end);
}

function versionOf(file: Buffer): number | undefined {
  const version = file[magic.length]!;
  return file.toString("latin1", 0, magic.length) === magic && file[magic.length + 1] === 0xff - version
    ? version
    : undefined;
}

/**
 * Whether an earlier release has written a file. A file with a damaged preamble counts as older: the older meanings
 * rarely apply to today's records, whereas a doubtful job that is read as failed could be retried.
 */
function isOlderFile(file: Buffer): boolean {
  return versionOf(file) !== latestFormat;
}

/** Whether an intact file has today's format, and names this network. */
export function isCurrentFile(file: Buffer, network: string): boolean {
  return !isOlderFile(file) && networkOf(file) === network;
}

/** The marker of an intact file. */
export function markerOf(file: Buffer): Uint8Array {
  return Uint8Array.from(file.subarray(preambleBytes, preambleBytes + at.checksum));
}

/** The queue that a file holds. Undefined if that part is damaged. */
export function queueNameOf(file: Buffer): string | undefined {
  return bodyAt(file, preambleBytes)?.toString();
}

/**
 * Why the queue `name` must not use a file: a later release wrote it, or it holds another queue. Otherwise undefined.
 */
export function whyForeign(file: Buffer, name: string): string | undefined {
  const version = versionOf(file) ?? latestFormat;
  if (version > latestFormat) return `it has format ${version}, and this release reads up to ${latestFormat}`;
  const owner = queueNameOf(file) ?? name;
  return owner === name ? undefined : `it holds the queue ${JSON.stringify(owner)}`;
}

/** What reading a file has found. `torn`: only the last write is incomplete. */
export type FileCondition = "intact" | "torn" | "damaged";

/** Yields the records of each intact block. */
export function* readBlocks(file: Buffer): Generator<QueueRecord[], FileCondition> {
  if (file.length === 0) return "intact";
  const isOlder = isOlderFile(file);
  let isDamaged = !versionOf(file);
  let hasSnapshot = false;
  let markerAt = preambleBytes;
  for (let start = preambleBytes; start < file.length; ) {
    const body = bodyAt(file, start);
    if (body === undefined) {
      const next = file.indexOf(file.subarray(markerAt, markerAt + at.checksum), start + 1);
      if (next < 0) return !isDamaged && hasSnapshot && endOfBlock(file, start) > file.length ? "torn" : "damaged";
      // Without one intact block, the marker may be any bytes, such as zeros that match everywhere.
      if (markerAt === preambleBytes && start > preambleBytes && bodyAt(file, markerAt) === undefined) return "damaged";
      isDamaged = true;
      start = next;
      continue;
    }
    hasSnapshot ||= body.length === 0;
    if (start > preambleBytes) yield isOlder ? decodePage(body).map(fromOlder) : decodePage(body);
    markerAt = start;
    start += at.body + body.length;
  }
  return isDamaged || !hasSnapshot ? "damaged" : "intact";
}
