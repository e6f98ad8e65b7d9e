/** Reads a file on a real disk through one small buffer. */
import { type FileHandle, open } from "node:fs/promises";
import { whenUnlocked } from "../../../peer/net/platform/file-locks.ts";
import { type FileBytes, pieceBytes } from "./file-bytes.ts";
import { sectorBytes } from "./format.ts";

/** A file with more unreadable sectors is refused, because then the disk or its connection has probably failed. */
const badSectorsMax = 64;
/** Copying a file decodes no records, so it can read larger chunks. */
const copyBytes = 4 * pieceBytes;

const isUnreadable = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === "EIO";

/** An open file. Bytes that are appended to it later are ignored, and a bad sector reads as zeros. */
export class DiskBytes implements FileBytes {
  readonly size: number;
  readonly #handle: FileHandle;
  readonly #badSectors = new Set<number>();
  #buffer = Buffer.alloc(0);
  /** The part of the file that is in the buffer. */
  #start = 0;
  #end = 0;
  #isClosed = false;

  /** @throws the errors of Node.js */
  static async open(path: string): Promise<DiskBytes> {
    const handle = await whenUnlocked(() => open(path, "r"));
    try {
      return new DiskBytes(handle, (await handle.stat()).size);
    } catch (error) {
      await handle.close();
      throw error;
    }
  }

  private constructor(handle: FileHandle, size: number) {
    this.#handle = handle;
    this.size = size;
  }

  async read(start: number, minBytes: number): Promise<Buffer> {
    if (start >= this.size) return Buffer.alloc(0);
    if (start < this.#start || Math.min(this.size, start + minBytes) > this.#end) {
      const kept = this.#buffer.subarray(start - this.#start, start < this.#start ? 0 : this.#end - this.#start);
      const length = Math.min(this.size - start, Math.max(minBytes, kept.length + pieceBytes));
      if (length > this.#buffer.length) this.#buffer = Buffer.allocUnsafe(Math.min(this.size, length + pieceBytes));
      kept.copy(this.#buffer);
      const rest = this.#buffer.subarray(kept.length, length);
      this.#start = this.#end = start;
      await this.#fill(rest, start + kept.length).catch((error) =>
        isUnreadable(error) ? this.#fillBySector(rest, start + kept.length) : Promise.reject(error),
      );
      this.#end = start + length;
    }
    return this.#buffer.subarray(start - this.#start, this.#end - this.#start);
  }

  /** No checksum is verified here, so a bad sector is an error. */
  async *chunks(): AsyncIterable<Uint8Array> {
    const buffer = this.size > this.#buffer.length ? Buffer.allocUnsafe(copyBytes) : this.#buffer;
    this.#start = this.#end = 0;
    for (let start = 0; start < this.size; start += buffer.length) {
      const chunk = buffer.subarray(0, this.size - start);
      await this.#fill(chunk, start);
      yield chunk;
    }
  }

  async close(): Promise<void> {
    this.#buffer = Buffer.alloc(0);
    if (this.#isClosed) return;
    this.#isClosed = true;
    // Nothing was written, so an error loses nothing.
    await this.#handle.close().catch(() => {});
  }

  async #fill(bytes: Buffer, start: number): Promise<void> {
    for (let done = 0; done < bytes.length;) {
      const { bytesRead } = await this.#handle.read(
        bytes,
        done,
        Math.min(copyBytes, bytes.length - done),
        start + done,
      );
      if (bytesRead === 0) throw new Error("it was truncated while it was read");
      done += bytesRead;
    }
  }

  async #fillBySector(bytes: Buffer, start: number): Promise<void> {
    for (let done = 0; done < bytes.length;) {
      const sector = Math.floor((start + done) / sectorBytes);
      const part = bytes.subarray(done, (sector + 1) * sectorBytes - start);
      await this.#fill(part, start + done).catch((error) => {
        const { size } = this.#badSectors.add(sector);
        if (!isUnreadable(error) || size > badSectorsMax || size * sectorBytes >= this.size) throw error;
        part.fill(0);
      });
      done += part.length;
    }
  }
}
