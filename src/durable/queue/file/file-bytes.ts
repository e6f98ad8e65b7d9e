/**
 * Reads a file in pieces. A file can be twice as large as its jobs, so it must not be held in memory as a whole in
 * addition to them.
 */
import { asBuffer } from "../protocol/codec.ts";

/** How much is read at a time. The records of one piece take a few milliseconds to apply. */
export const pieceBytes = 262_144;

/** The content that a file had when it was opened. */
export interface FileBytes {
  readonly size: number;
  /**
   * Reads from `start` on: at least `minBytes` unless the file ends before, and often more. The next call may reuse the
   * result's memory.
   */
  read(start: number, minBytes: number): Promise<Buffer>;
  /** The whole content, for the `replace` of the storage that it came from. */
  chunks(): AsyncIterable<Uint8Array>;
  /** Never rejects. */
  close(): Promise<void>;
}

/** Accepts the content of a custom storage, which is in memory already. */
export function asFileBytes(content: Uint8Array | FileBytes): FileBytes {
  if ("chunks" in content) return content;
  const bytes = asBuffer(content);
  return {
    size: bytes.length,
    read: async (start, minBytes) => bytes.subarray(start, start + Math.max(minBytes, pieceBytes)),
    async *chunks() {
      yield bytes;
    },
    async close() {},
  };
}

/** Copies a whole file into memory, as `QueueStorage.open` must, and closes it. */
export async function wholeOf(file: FileBytes): Promise<Uint8Array> {
  return await file.read(0, file.size).finally(() => file.close());
}

/** Joins small parts, so that they need few writes. Joining all would double their memory, and block the event loop. */
export function* inPieces(parts: readonly Uint8Array[]): Iterable<Uint8Array> {
  for (let start = 0, end = 0; start < parts.length; start = end) {
    for (let bytes = 0; end < parts.length && bytes < pieceBytes; end++) bytes += parts[end]!.length;
    yield Buffer.concat(parts.slice(start, end));
  }
}
