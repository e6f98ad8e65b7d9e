/**
 * A real data directory that can lose power. Its process notes how much of a file each sync has covered, so that the
 * checker can discard the rest. The queue's own file code runs unchanged.
 */
import {
  appendFileSync,
  constants,
  cpSync,
  existsSync,
  fstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync,
} from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Disk } from "../queues/disk.ts";

const syncLogOf = (path: string): string => `${path}-syncs`;

/** The inode identifies a file across a rename. */
function noteSync(path: string, { ino, size }: Stats): void {
  appendFileSync(syncLogOf(path), `${ino} ${size}\n`);
}

/** Whether each write is a sync. The kernel is asked, so a queue that forgets the flag loses its writes. */
function isSynchronous(fd: number): boolean {
  if (process.platform !== "linux") return false;
  const [, flags] = /^flags:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, "utf8"))!;
  return (Number.parseInt(flags!, 8) & constants.O_DSYNC) !== 0;
}

/** Slows down and records all syncs of this process. They fail while `isFull` says so. */
export async function watchSyncs(path: string, syncMs: number, isFull: () => boolean): Promise<void> {
  const handle = await open(syncLogOf(path), "a");
  const prototype: FileHandle = Object.getPrototypeOf(handle);
  await handle.close();
  const delayed = async <Result>(operation: () => Promise<Result>): Promise<Result> => {
    if (isFull()) throw Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
    return (await Promise.all([operation(), sleep(syncMs)]))[0];
  };
  const { write } = prototype;
  prototype.write = async function (this: FileHandle, ...args: unknown[]): Promise<unknown> {
    const operation = (): Promise<unknown> => Reflect.apply(write, this, args);
    if (!isSynchronous(this.fd)) return operation();
    const result = await delayed(operation);
    noteSync(path, fstatSync(this.fd));
    return result;
  } as FileHandle["write"];
  for (const method of ["sync", "datasync"] as const) {
    const sync = prototype[method];
    prototype[method] = async function (this: FileHandle): Promise<void> {
      const stats = fstatSync(this.fd);
      await delayed(() => sync.call(this));
      noteSync(path, stats);
    };
  }
}

/** The checker's access to a real data directory. A backup is the path of a copy. */
export class RealDisk implements Disk<string> {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  get files(): string[] {
    return existsSync(this.path) ? readdirSync(this.path).filter((name) => name.endsWith(".queue")) : [];
  }

  read(file: string): Uint8Array {
    return new Uint8Array(readFileSync(join(this.path, file)));
  }

  syncedBytes(file: string): number {
    const { ino, size } = statSync(join(this.path, file));
    const line = readFileSync(syncLogOf(this.path), "utf8")
      .split("\n")
      .findLast((one) => one.startsWith(`${ino} `));
    return Math.min(size, Number(line?.split(" ")[1] ?? 0));
  }

  write(file: string, content: Uint8Array): void {
    writeFileSync(join(this.path, file), content);
    noteSync(this.path, statSync(join(this.path, file)));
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
    for (const file of this.files) noteSync(this.path, statSync(join(this.path, file)));
  }
}
