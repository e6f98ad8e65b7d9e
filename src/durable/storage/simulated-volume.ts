/** A replica's files in a virtual data directory, whose disk takes time, fills up, fails and loses power. */
import type { DataDirectory } from "../../peer/api/data-directory.ts";
import { fencedError } from "./damage.ts";
import { type MemoryFile, MemoryFiles, type MemoryFolder, MemoryVolume } from "./memory-volume.ts";
import type { Storage, Volume } from "./types.ts";

/** A virtual data directory, as one of its processes sees it. */
export interface SimulatedDisk extends MemoryFolder {
  /** Whether writes have only the reserve. */
  readonly isFull: boolean;
  /** What is left of the reserve. Files take from it and give back to it only while the disk is full. */
  reserveBytes: number;
  readonly capacityBytes: number;
  /** The code of a killed process may still run for a moment, but must have no effect. */
  readonly hasEnded: boolean;
  /**
   * Takes the files from their holder.
   *
   * @returns a test of whether they are still held, or nothing if this process doesn't have the directory's lock
   */
  take(): (() => boolean) | undefined;
  /** Waits for the disk, and for the end of a freeze. It rejects if the disk is broken. */
  wait(call: "open" | "sync"): Promise<void>;
  record(did: "open" | "write" | "close"): void;
}

/** The volume of a virtual data directory. Undefined for a real one. */
export function volumeOf(directory: DataDirectory): Volume | undefined {
  const { simulatedDisk } = directory as { readonly simulatedDisk?: SimulatedDisk };
  return simulatedDisk && new SimulatedVolume(simulatedDisk);
}

class SimulatedVolume extends MemoryVolume {
  readonly #disk: SimulatedDisk;

  constructor(disk: SimulatedDisk) {
    super(disk);
    this.#disk = disk;
  }

  override async open(): Promise<Storage> {
    await this.#disk.wait("open");
    return await super.open();
  }

  protected override takeFiles(): MemoryFiles {
    const isHeld = this.#disk.take();
    if (isHeld === undefined) throw fencedError(this.#disk.path);
    this.#disk.record("open");
    return new SimulatedFiles(this.#disk, isHeld);
  }
}

class SimulatedFiles extends MemoryFiles {
  readonly #disk: SimulatedDisk;
  #databaseBytes = 0;

  constructor(disk: SimulatedDisk, isHeld: () => boolean) {
    super(disk, isHeld);
    this.#disk = disk;
  }

  /** A checkpoint copies the whole database here, so a large one gets fewer of them. */
  override get segmentBytes(): number {
    return Math.max(super.segmentBytes, this.#databaseBytes / 4);
  }

  override get isShortOfSpace(): boolean {
    return this.#hasReserve;
  }

  override remove(name: string): void {
    if (this.#hasReserve) this.#disk.reserveBytes += this.files.get(name)?.size ?? 0;
    super.remove(name);
  }

  override adjustReserve(databaseBytes: number): boolean {
    this.#databaseBytes = databaseBytes;
    return false;
  }

  /** The log doesn't count, so that a test can fill a small disk, and free it again, with a few jobs. */
  override freeBytes(): number {
    return this.#disk.isFull ? 0 : Math.max(0, this.#disk.capacityBytes - this.#databaseBytes);
  }

  override close(): void {
    this.#disk.record("close");
  }

  protected override publish(name: string, file: MemoryFile): void {
    this.#takeSpace(file.size);
    super.publish(name, file);
  }

  protected override append(file: MemoryFile, bytes: Uint8Array): void {
    this.#mustRun();
    super.append(file, this.#fits(bytes.length) ? bytes : bytes.subarray(0, bytes.length >> 1));
    this.#takeSpace(bytes.length);
  }

  /** A sync covers only what was written before it began. */
  protected override sync(file: MemoryFile, done: (error?: Error) => void): void {
    const { size } = file;
    const synced = this.#disk.wait("sync").then(() => {
      this.#mustRun();
      file.syncedSize = Math.max(file.syncedSize, size);
      if (this.isHeld()) this.#disk.record("write");
    });
    void synced.then(() => done(), done);
  }

  protected override syncNow(file: MemoryFile): void {
    this.#mustRun();
    file.syncedSize = file.size;
  }

  protected override checkpoint(file: MemoryFile, image: () => Uint8Array): void {
    const bytes = image();
    this.#takeSpace(bytes.length - file.size);
    file.bytes = bytes;
    file.size = file.syncedSize = bytes.length;
  }

  #mustRun(): void {
    if (this.#disk.hasEnded) throw fencedError(this.path);
  }

  get #hasReserve(): boolean {
    return this.#disk.isFull && this.#disk.reserveBytes > 0;
  }

  #fits(bytes: number): boolean {
    return !this.#disk.isFull || (this.#hasReserve && bytes < this.#disk.reserveBytes);
  }

  #takeSpace(bytes: number): void {
    if (!this.#fits(bytes)) throw Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
    if (this.#disk.isFull) this.#disk.reserveBytes -= bytes;
  }
}
