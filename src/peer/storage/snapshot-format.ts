/**
 * The bytes of a map file. `docs/internals/protocol/formats.md` describes them.
 *
 * A file reads like a connection: the preamble, then `entries` frames. Version 2 begins with a head, in a frame that
 * release 0.2 skips. The head says how many bytes count, so a crash while more are appended damages nothing.
 */
import { createHash, type Hash } from "node:crypto";
import { nameOf } from "../../protocol/core/maps/entry.ts";
import type { Entry } from "../../protocol/core/model/message.ts";
import { frameHeadBytes } from "../../protocol/wire/native/byte-writer.ts";
import { codecs } from "../../protocol/wire/native/messages.ts";
import { signedPartOf } from "../../protocol/wire/native/signed.ts";
import { encodeNative, NativeReader, nativePreamble } from "../../protocol/wire/native.ts";
import { nextTurn } from "../net/platform/next-turn.ts";
import { isProven } from "../net/security/signatures.ts";

const formatVersion = 2;
const headCode = 255;
/** Offsets in the file. The header ends with the map's name and the checksum. */
const at = { frame: 4, code: 8, version: 9, savedAt: 10, bodyBytes: 16, writer: 22, name: 30 } as const;
const numberBytes = 6;
const checksumBytes = 32;
/** Size of {@link Body.writer}. */
export const writerBytes = at.name - at.writer;
/** Limits for the bytes read and the signatures verified in one turn of the event loop. */
const sliceBytes = 65_536;
const sliceChecks = 16;

/** The name in the header of a file that has entries of any map. No map has an empty name. */
export const allMaps = "";

/** The frames that follow the header. */
export interface Body {
  /** Random bytes of the process that created the file. Only that process appends to it. */
  readonly writer: Uint8Array;
  readonly hash: Hash;
  bytes: number;
}

/** What a file holds. `foreign`: it is intact, but not this program's to change. */
export type Reading =
  | { readonly type: "entries"; readonly entries: Iterable<Entry> }
  | { readonly type: "damaged" }
  | { readonly type: "foreign"; readonly why: string };

/** A body without frames. */
export function newBody(writer: Uint8Array): Body {
  return { writer, hash: createHash("sha256"), bytes: 0 };
}

/**
 * Encodes a page, and adds it to the body's totals. The format requires `isAll` on the last page, and any page may end
 * up last, so all have it.
 */
export function frameOf(body: Body, entries: readonly Entry[]): Uint8Array {
  const frame = encodeNative({ type: "entries", isAll: true, entries });
  body.hash.update(frame);
  body.bytes += frame.length;
  return frame;
}

/** Encodes the header. Its size depends only on the map's name, and is less than a disk sector. */
export function headOf(map: string, body: Body, savedAt: number): Buffer {
  const checksumAt = at.name + Buffer.byteLength(map);
  const head = Buffer.alloc(checksumAt + checksumBytes);
  head.set(nativePreamble());
  head.writeUInt32BE(head.length - at.version, at.frame);
  head[at.code] = headCode;
  head[at.version] = formatVersion;
  head.writeUIntBE(savedAt, at.savedAt, numberBytes);
  head.writeUIntBE(body.bytes, at.bodyBytes, numberBytes);
  head.set(body.writer, at.writer);
  head.write(map, at.name);
  head.set(body.hash.copy().update(head.subarray(0, checksumAt)).digest(), checksumAt);
  return head;
}

/** Reads a file of any version, in slices. */
export async function readSnapshot(bytes: Buffer, map: string): Promise<Reading> {
  const { refusal } = new NativeReader().push(bytes.subarray(0, at.frame));
  if (refusal?.reason === "other-version") return { type: "foreign", why: `it has ${refusal.message}` };
  if (refusal !== undefined) return damaged;
  if (bytes[at.code] === codecs.entries.code) return readVersion1(bytes.subarray(at.frame), map);
  if (bytes[at.code] !== headCode || bytes.length <= at.version) return damaged;
  if (bytes[at.version]! > formatVersion) {
    return {
      type: "foreign",
      why: `it has format ${bytes[at.version]}, and this release reads up to ${formatVersion}`,
    };
  }
  const bodyAt = at.frame + frameHeadBytes + bytes.readUInt32BE(at.frame);
  const checksumAt = bodyAt - checksumBytes;
  if (checksumAt < at.name || bodyAt > bytes.length) return damaged;
  const hash = createHash("sha256");
  const entries = await entriesIn(bytes.subarray(bodyAt, bodyAt + bytes.readUIntBE(at.bodyBytes, numberBytes)), hash);
  const checksum = hash.update(bytes.subarray(0, checksumAt)).digest();
  if (entries === undefined || !checksum.equals(bytes.subarray(checksumAt, bodyAt))) return damaged;
  const name = bytes.toString("utf8", at.name, checksumAt);
  return name === map ? { type: "entries", entries: entries.values() } : ofOtherMap(name);
}

const damaged: Reading = { type: "damaged" };

function ofOtherMap(name: string): Reading {
  return {
    type: "foreign",
    why: name === allMaps ? "it belongs to a data directory" : `it holds the map ${JSON.stringify(name)}`,
  };
}

/** Version 1 has no checksum. In a network with a secret, its signatures show damage. */
async function readVersion1(body: Buffer, map: string): Promise<Reading> {
  const entries = await entriesIn(body);
  if (entries === undefined) return damaged;
  let checks = 0;
  for (const entry of entries.values()) {
    if (entry.kind !== "latest") return damaged;
    if (entry.map !== map) return ofOtherMap(entry.map);
    if (entry.proof === undefined) continue;
    if (!isProven(entry.origin, signedPartOf(entry).bytes, entry.proof)) return damaged;
    if (++checks % sliceChecks === 0) await nextTurn();
  }
  return { type: "entries", entries: entries.values() };
}

/** The last entry of each key; undefined if the frames are damaged or incomplete. */
async function entriesIn(body: Buffer, hash?: Hash): Promise<Map<string, Entry> | undefined> {
  const reader = new NativeReader();
  reader.push(nativePreamble());
  const entries = new Map<string, Entry>();
  let isWhole = false;
  for (let start = 0; start < body.length; start += sliceBytes) {
    if (start > 0) await nextTurn();
    const slice = body.subarray(start, start + sliceBytes);
    hash?.update(slice);
    const { messages, refusal } = reader.push(slice);
    if (refusal !== undefined) return undefined;
    for (const message of messages) {
      if (message.type !== "entries") return undefined;
      for (const entry of message.entries) entries.set(nameOf(entry), entry);
      isWhole = message.isAll;
    }
  }
  return isWhole ? entries : undefined;
}
