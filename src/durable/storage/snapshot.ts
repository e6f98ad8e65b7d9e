/**
 * The bytes of a snapshot: a header, and then SQLite's file in blocks. Each block has a checksum of its own, so that a
 * sender can begin at any offset without having read what comes before.
 */
import { crc32 } from "node:zlib";
import { BadSnapshotError } from "./damage.ts";
import type { Source } from "./files.ts";
import type { Snapshot } from "./types.ts";

const magic = "HSAYSNAP";
const version = 1;
const checksumBytes = 4;

/** The magic, the version, an ID, the applied index, the size of the database, and the checksum of those. */
const headerBytes = 32 + checksumBytes;
const blockBytes = 65_536;
const strideBytes = blockBytes + checksumBytes;

/** The seed shows a block that is out of place, or comes from another snapshot. */
const checksumOfBlock = (block: Uint8Array, number: number, headerChecksum: number): number =>
  crc32(block, (headerChecksum + number) % 2 ** 32);

/** Reads a database's image as a snapshot. @param id - tells it from other snapshots of the same index */
export function encodeSnapshot(image: Source, appliedIndex: number, id: number): Snapshot {
  const header = Buffer.alloc(headerBytes);
  header.writeUInt32LE(version, header.write(magic));
  header.writeUInt32LE(id, 12);
  header.writeDoubleLE(appliedIndex, 16);
  header.writeDoubleLE(image.size, 24);
  const headerChecksum = crc32(header.subarray(0, -checksumBytes));
  header.writeUInt32LE(headerChecksum, headerBytes - checksumBytes);
  const bytes = headerBytes + image.size + Math.ceil(image.size / blockBytes) * checksumBytes;

  return {
    appliedIndex,
    bytes,
    read(offset, maxBytes) {
      const chunk = new Uint8Array(Math.max(0, Math.min(maxBytes, bytes - offset)));
      const end = offset + chunk.length;
      const place = (part: Buffer, at: number): void => {
        if (at < end && at + part.length > offset)
          chunk.set(part.subarray(Math.max(0, offset - at), end - at), Math.max(0, at - offset));
      };
      place(header, 0);
      const checksum = Buffer.alloc(checksumBytes);
      const first = Math.max(0, Math.floor((offset - headerBytes) / strideBytes));
      for (let number = first; chunk.length > 0 && headerBytes + number * strideBytes < end; number++) {
        const block = image.read(number * blockBytes, blockBytes);
        checksum.writeUInt32LE(checksumOfBlock(block, number, headerChecksum));
        place(block, headerBytes + number * strideBytes);
        place(checksum, headerBytes + number * strideBytes + block.length);
      }
      return chunk;
    },
    close: () => image.close(),
  };
}

/** Checks the chunks of a snapshot, and passes on the database's bytes. */
export class SnapshotDecoder {
  readonly #onBlock: (block: Buffer) => void;
  readonly #part = Buffer.alloc(strideBytes);
  /** How much of the header or of the next block has arrived, and its size. That is 0 at the end. */
  #filledBytes = 0;
  #partBytes = headerBytes;
  #headerChecksum: number | undefined;
  #blocks = 0;
  #missingBytes = 0;
  #failure: Error | undefined;

  /** @param onBlock - gets memory that will be used again */
  constructor(onBlock: (block: Buffer) => void) {
    this.#onBlock = onBlock;
  }

  /** @throws BadSnapshotError */
  append(chunk: Uint8Array): void {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      for (let at = 0; at < chunk.length;) {
        if (this.#partBytes === 0) throw new BadSnapshotError("the snapshot is longer than its header says");
        const taken = chunk.subarray(at, at + this.#partBytes - this.#filledBytes);
        this.#part.set(taken, this.#filledBytes);
        this.#filledBytes += taken.length;
        at += taken.length;
        if (this.#filledBytes === this.#partBytes) this.#takePart();
      }
    } catch (error) {
      this.#failure = error as Error;
      throw error;
    }
  }

  /** @throws BadSnapshotError unless the whole snapshot has been passed on */
  end(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#partBytes > 0) throw new BadSnapshotError("the snapshot is incomplete");
  }

  #takePart(): void {
    const content = this.#part.subarray(0, this.#partBytes - checksumBytes);
    const checksum = this.#part.readUInt32LE(content.length);
    if (this.#headerChecksum === undefined) {
      if (content.toString("latin1", 0, magic.length) !== magic || crc32(content) !== checksum)
        throw new BadSnapshotError("this is not a snapshot, or its header is damaged");
      const found = content.readUInt32LE(magic.length);
      if (found !== version)
        throw new BadSnapshotError(`the snapshot has format ${found}, and this release reads format ${version}`);
      this.#headerChecksum = checksum;
      this.#missingBytes = content.readDoubleLE(24);
    } else {
      if (checksumOfBlock(content, this.#blocks, this.#headerChecksum) !== checksum)
        throw new BadSnapshotError(`the snapshot is damaged after byte ${headerBytes + this.#blocks * strideBytes}`);
      this.#onBlock(content);
      this.#blocks++;
      this.#missingBytes -= content.length;
    }
    this.#filledBytes = 0;
    this.#partBytes = this.#missingBytes === 0 ? 0 : Math.min(this.#missingBytes, blockBytes) + checksumBytes;
  }
}
