/**
 * A real data directory that can lose power, and be full. The replica's thread notes how much of a file each sync has
 * covered, so that the checker can discard the rest. The storage code runs unchanged.
 */
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import threads from "node:worker_threads";
import type { Disk } from "../queues/disk.ts";

/** Each line has an inode, which identifies a file across a rename, and the number of its bytes that are synced. */
const syncLogOf = (path: string): string => `${path}-syncs`;
/** The disk is full while this file exists. */
const fullMarkOf = (path: string): string => `${path}-full`;

/** See https://sqlite.org/walformat.html. */
const wal = { headerBytes: 32, frameHeaderBytes: 24, pageBytesAt: 8, checkpointedFramesAt: 128 } as const;

/** Slows down and records the syncs of one thread. It gets there as text, so it can use nothing of this module. */
function watchThread(syncLog: string, fullMark: string, syncMs: number): void {
  const fs = process.getBuiltinModule("node:fs");
  const { fdatasync, fdatasyncSync, writeSync, closeSync } = fs;
  /** By descriptor, where the last write has ended. The zeros that the log writes ahead of its records don't count. */
  const ends = new Map<number, number>();
  const noteLater = (descriptor: number): (() => void) => {
    const { ino, size } = fs.fstatSync(descriptor);
    const line = `${ino} ${ends.get(descriptor) ?? size}\n`;
    return () => void writeSync(log, line);
  };
  const log = fs.openSync(syncLog, "a");
  Object.assign(fs, {
    writeSync(descriptor: number, bytes: Uint8Array, offset: number, length: number, position: number): number {
      if (fs.existsSync(fullMark)) throw Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
      const count = writeSync(descriptor, bytes, offset, length, position);
      if (bytes.some((byte) => byte !== 0)) ends.set(descriptor, position + count);
      return count;
    },
    closeSync(descriptor: number): void {
      ends.delete(descriptor);
      closeSync(descriptor);
    },
    fdatasyncSync(descriptor: number): void {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, syncMs);
      fdatasyncSync(descriptor);
      noteLater(descriptor)();
    },
    fdatasync(descriptor: number, done: (error: Error | null) => void): void {
      const note = noteLater(descriptor);
      const end = (error: Error | null): void => {
        if (error === null) note();
        done(error);
      };
      setTimeout(() => fdatasync(descriptor, end), syncMs);
    },
  });
  process.getBuiltinModule("node:module").syncBuiltinESMExports();
}

/** The code that lets a thread's writes meet the faults of the directory at this path. */
export function threadWatcherOf(path: string, syncMs: number): string {
  return `(${watchThread})(...${JSON.stringify([syncLogOf(path), fullMarkOf(path), syncMs])});`;
}

/** Runs that code first in each thread that this process starts from a text, as the package starts its replica. */
export function watchThreads(path: string, syncMs: number): void {
  threads.Worker = class extends threads.Worker {
    constructor(program: string | URL, options?: threads.WorkerOptions) {
      super(options?.eval ? threadWatcherOf(path, syncMs) + program : program, options);
    }
  };
  syncBuiltinESMExports();
}

/** The checker's access to a real data directory. A backup is the path of a copy. */
export class RealDisk implements Disk<string> {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  get files(): string[] {
    return existsSync(this.path)
      ? readdirSync(this.path).filter((name) => /^hearsay.*\.(raft|db|db-wal)$/.test(name))
      : [];
  }

  read(file: string): Uint8Array {
    return new Uint8Array(readFileSync(join(this.path, file)));
  }

  syncedBytes(file: string): number {
    const { ino, size } = statSync(join(this.path, file));
    if (file.endsWith(".db")) return size;
    if (file.endsWith("-wal")) return Math.min(size, this.#syncedWalBytes(file));
    const line = readFileSync(syncLogOf(this.path), "utf8")
      .split("\n")
      .findLast((one) => one.startsWith(`${ino} `));
    return Math.min(size, Number(line?.split(" ")[1] ?? 0));
  }

  write(file: string, content: Uint8Array): void {
    writeFileSync(join(this.path, file), content);
    this.#noteSync(file);
  }

  /** While the disk is full, the writes of the log and of snapshots fail. Those of SQLite can't be intercepted. */
  setFull(isFull: boolean): void {
    if (isFull) writeFileSync(fullMarkOf(this.path), "");
    else rmSync(fullMarkOf(this.path), { force: true });
  }

  wipe(): void {
    rmSync(this.path, { recursive: true, force: true });
  }

  backUp(): string {
    const backup = mkdtempSync(`${this.path}-backup-`);
    // A socket can't be copied, and the running process may delete a temporary file at any time.
    const filter = (path: string): boolean => statSync(path, { throwIfNoEntry: false })?.isSocket() === false;
    if (existsSync(this.path)) cpSync(this.path, backup, { recursive: true, filter });
    return backup;
  }

  restore(backup: string): void {
    this.wipe();
    mkdirSync(this.path, { mode: 0o700 });
    cpSync(backup, this.path, { recursive: true });
    for (const file of this.files) this.#noteSync(file);
  }

  #noteSync(file: string): void {
    const { ino, size } = statSync(join(this.path, file));
    appendFileSync(syncLogOf(this.path), `${ino} ${size}\n`);
  }

  /** SQLite syncs its WAL only before a checkpoint, and its index says how far the last one was to go. */
  #syncedWalBytes(file: string): number {
    const indexPath = join(this.path, file.replace(/wal$/, "shm"));
    const [frames, index] = [this.read(file), existsSync(indexPath) ? readFileSync(indexPath) : undefined];
    if (frames.length < wal.headerBytes || !index || index.length <= wal.checkpointedFramesAt) return frames.length;
    const frameBytes = wal.frameHeaderBytes + Buffer.from(frames).readUInt32BE(wal.pageBytesAt);
    return wal.headerBytes + frameBytes * index.readUInt32LE(wal.checkpointedFramesAt);
  }
}
