/**
 * The file of `hearsay backup`. This is a stored format: every later release must read
 * `test/operate/cli/backup-1.hearsay`.
 *
 * Specification: docs/internals/protocol/formats.md, "Backups".
 */
import { crc32 } from "node:zlib";
import type { BackupPoint } from "../../deployment/rescue/requests.ts";

const magic = "HSAYBACK";
const version = 1;
const prefixBytes = magic.length + 4;
/** A frame begins with its kind and the length of its body, and ends with a checksum of the whole file up to there. */
const headBytes = 5;
const checksumBytes = 4;
const kinds = ["head", "database", "maps", "end"] as const;
/** Longer parts are split, so that a damaged length can't make a reader take much memory. */
const bodyMaxBytes = 2 ** 20;

/** What a backup says about itself. */
export interface BackupHead {
  readonly network: string;
  /** The services of the deployment. */
  readonly services: readonly string[];
  /** Milliseconds since 1970. */
  readonly savedAt: number;
  readonly point: BackupPoint;
}

/** The next bytes of the snapshot of the database, or of a file of stored maps. */
export interface BackupPart {
  readonly kind: "database" | "maps";
  readonly bytes: Uint8Array;
}

/** The bytes are not those of a whole backup. The message continues a sentence that begins with the file's name. */
export class BadBackupError extends Error {
  override readonly name = "BadBackupError";
}

/** The bytes of a backup. */
export async function* encodeBackup(head: BackupHead, parts: AsyncIterable<BackupPart>): AsyncIterable<Uint8Array> {
  const prefix = Buffer.alloc(prefixBytes);
  prefix.writeUInt32LE(version, prefix.write(magic));
  let checksum = crc32(prefix);
  function* framesOf(kind: (typeof kinds)[number], bytes: Uint8Array): Iterable<Uint8Array> {
    for (let at = 0; at === 0 || at < bytes.length; at += bodyMaxBytes) {
      const body = bytes.subarray(at, at + bodyMaxBytes);
      const frame = Buffer.allocUnsafe(headBytes + body.length + checksumBytes);
      frame[0] = kinds.indexOf(kind) + 1;
      frame.writeUInt32LE(body.length, 1);
      frame.set(body, headBytes);
      checksum = crc32(frame.subarray(0, -checksumBytes), checksum);
      frame.writeUInt32LE(checksum, frame.length - checksumBytes);
      yield frame;
    }
  }
  yield prefix;
  yield* framesOf("head", Buffer.from(JSON.stringify(head)));
  for await (const { kind, bytes } of parts) yield* framesOf(kind, bytes);
  yield* framesOf("end", new Uint8Array());
}

/**
 * Reads the head of a backup. Its parts are checked as they are read, and end only if the file is whole.
 *
 * @throws BadBackupError as a rejection, here or from `parts`
 */
export async function decodeBackup(
  input: AsyncIterable<Uint8Array>,
): Promise<{ readonly head: BackupHead; readonly parts: AsyncIterable<BackupPart> }> {
  const chunks = input[Symbol.asyncIterator]();
  let rest: Uint8Array = new Uint8Array();
  /** @returns fewer bytes only at the end of the input */
  const read = async (length: number): Promise<Buffer> => {
    const pieces: Uint8Array[] = [];
    for (let missing = length; missing > 0;) {
      const next = rest.length > 0 ? { value: rest, done: false } : await chunks.next();
      if (next.done) break;
      pieces.push(next.value.subarray(0, missing));
      rest = next.value.subarray(missing);
      missing -= pieces.at(-1)!.length;
    }
    return Buffer.concat(pieces);
  };

  const prefix = await read(prefixBytes);
  if (prefix.length < prefixBytes || prefix.toString("latin1", 0, magic.length) !== magic)
    throw new BadBackupError("is not a file of hearsay backup");
  const found = prefix.readUInt32LE(magic.length);
  if (found !== version) throw new BadBackupError(`has format ${found}, and this release reads format ${version}`);
  let checksum = crc32(prefix);
  let offset = prefixBytes;
  const nextFrame = async (): Promise<{ kind: (typeof kinds)[number]; bytes: Buffer }> => {
    const damaged = new BadBackupError(`is damaged after byte ${offset}`);
    const start = await read(headBytes);
    const length = start.length < headBytes ? 0 : start.readUInt32LE(1);
    if (length > bodyMaxBytes) throw damaged;
    const end = await read(length + checksumBytes);
    if (end.length < length + checksumBytes) throw new BadBackupError(`is cut off after byte ${offset}`);
    const [kind, bytes] = [kinds[start[0]! - 1], end.subarray(0, length)];
    checksum = crc32(end.subarray(0, length), crc32(start, checksum));
    if (kind === undefined || checksum !== end.readUInt32LE(length)) throw damaged;
    offset += headBytes + end.length;
    return { kind, bytes };
  };

  const heads: Buffer[] = [];
  let frame = await nextFrame();
  for (; frame.kind === "head"; frame = await nextFrame()) heads.push(frame.bytes);
  async function* parts(): AsyncIterable<BackupPart> {
    for (; frame.kind === "database" || frame.kind === "maps"; frame = await nextFrame())
      yield { kind: frame.kind, bytes: frame.bytes };
    if (frame.kind !== "end" || (await read(1)).length > 0) throw new BadBackupError("goes on after its end");
  }
  return { head: JSON.parse(Buffer.concat(heads).toString()), parts: parts() };
}
