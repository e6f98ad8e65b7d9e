/**
 * Gives one process the use of a file. Node.js has no `flock`, so a lock file names its owner. If a process can't
 * verify that the owner is running, for example because it is in another container, it takes the lock. The former owner
 * notices that before it acknowledges another write.
 *
 * The owner renews the lock file's modification time, which shows across containers that it is alive.
 */

import { close, closeSync, fstatSync, futimes, openSync, readFileSync, statSync, writeSync } from "node:fs";
import { uptime } from "node:os";
import { closesDescriptorsOfThreads } from "../../../peer/api/js-runtime.ts";
import { hostName } from "../../../peer/net/platform/machine.ts";
import { removeFile } from "../../../peer/storage/remove-file.ts";
import { lockLostMessage } from "./locked-storage.ts";

const renewalMs = 2_000;
/** A lock that has not been renewed for this long is abandoned. */
const abandonedMs = 10_000;

/**
 * The start time of a process, which tells it from an earlier one with the same ID. Empty without Linux's /proc, and
 * for a zombie.
 */
function startOf(pid: number): string {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, "latin1").split(") ").at(-1)!.split(" ");
    // Fields 3 and 22 of proc_pid_stat(5).
    return fields[0] === "Z" ? "" : fields[19]!;
  } catch {
    return "";
  }
}

/**
 * Whether a thread of this process still has a lock. Node.js closes the descriptors of a thread that ends. Other
 * runtimes may not, so there the age of the last renewal decides.
 */
function isHeldByThread(path: string, descriptor: unknown): boolean {
  const { ino, mtimeMs } = statSync(path, { bigint: true });
  if (typeof descriptor !== "number") return true;
  return closesDescriptorsOfThreads
    ? fstatSync(descriptor, { bigint: true }).ino === ino
    : Date.now() - Number(mtimeMs) <= abandonedMs;
}

function contentOf(file: string): { readonly kind?: string; readonly host?: string } | undefined {
  try {
    return JSON.parse(readFileSync(`${file}.lock`, "utf8"));
  } catch {
    return undefined;
  }
}

/**
 * Whether a holder of the file's data directory has taken its lock. The next holder need not wait for such a lock,
 * because the directory's own lock has decided between them. Release 1.2 also locked files outside data directories.
 */
export function isShared(file: string): boolean {
  return contentOf(file)?.kind === "shared";
}

function runningOwnerOf(path: string): number | undefined {
  try {
    const { pid, host, start, lockedAt, descriptor } = JSON.parse(readFileSync(path, "utf8"));
    const ageS = (Date.now() - lockedAt) / 1_000;
    if (host !== hostName() || start !== startOf(pid)) return undefined;
    // A restarted container reuses its process ids, and a sandbox may hide their start times.
    if (pid === process.pid) return ageS < process.uptime() && isHeldByThread(path, descriptor) ? pid : undefined;
    if (process.platform === "linux" && Number(start) === 0) return undefined;
    // Without a start time, as on Windows and macOS, only a renewal tells the owner from a process that reuses its id.
    if (start === "" && Date.now() - statSync(path).mtimeMs > abandonedMs) return undefined;
    // Signal 0 only checks that the process exists.
    return ageS < uptime() && process.kill(pid, 0) ? pid : undefined;
  } catch {
    return undefined;
  }
}

/** Watches a lock that another process has taken. It compares no clocks, because that process may be on another host. */
export class LockWatch {
  readonly #path: string;
  #last: { readonly renewal: string; readonly seenAt: number } | undefined;

  constructor(file: string) {
    this.#path = `${file}.lock`;
  }

  /**
   * Whether the lock is gone, or has not been renewed for a while. Only repeated calls can see the latter.
   */
  isFree(): boolean {
    try {
      const { ino, mtimeMs } = statSync(this.#path);
      const renewal = `${ino} ${mtimeMs}`;
      if (this.#last?.renewal !== renewal) this.#last = { renewal, seenAt: performance.now() };
      return performance.now() - this.#last.seenAt >= abandonedMs;
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === "ENOENT";
    }
  }
}

/** A lock file that this process has created, and renews until {@link FileLock.release}. */
export class FileLock {
  /** All locks share one timer. A process may have a hundred files, and a timer for each would keep waking it. */
  static readonly #held = new Set<FileLock>();
  static #timer: NodeJS.Timeout | undefined;
  #isRenewing = false;
  readonly #path: string;
  /** The lock file stays open, so that no other file can get its inode. */
  readonly #descriptor: number;
  readonly #inode: bigint;

  /** @throws Error if a running process has the file without holding its directory; the errors of Node.js */
  constructor(file: string) {
    this.#path = `${file}.lock`;
    const owner = isShared(file) ? undefined : runningOwnerOf(this.#path);
    if (owner !== undefined)
      throw new Error(`process ${owner} already uses it, according to ${this.#path}: stop that process`);
    removeFile(this.#path);
    this.#descriptor = openSync(this.#path, "wx", 0o600);
    this.#inode = fstatSync(this.#descriptor, { bigint: true }).ino;
    this.#writeOwner();
    FileLock.#held.add(this);
    FileLock.#renewLater();
  }

  #writeOwner(): void {
    const owner = { pid: process.pid, host: hostName(), start: startOf(process.pid), descriptor: this.#descriptor };
    const content = JSON.stringify({ ...owner, lockedAt: Date.now(), isRenewed: true, kind: "shared" });
    try {
      writeSync(this.#descriptor, content);
    } catch {
      // The disk may be full. Even an empty lock file lets the former owner detect the takeover.
    }
  }

  /** @throws Error if the lock was lost */
  check(): void {
    if (!this.isHeld) throw new Error(lockLostMessage);
  }

  /**
   * Deletes the lock file, unless another process has taken the lock. Only the first call does anything, even if it
   * throws, because the descriptor's number may have been reused by the time of a second call.
   *
   * @throws the errors of Node.js
   */
  release(): void {
    if (!FileLock.#held.delete(this)) return;
    let isHeld: boolean;
    try {
      isHeld = this.isHeld;
    } finally {
      // A renewal that is under way still uses the descriptor, and closes it when it ends.
      if (!this.#isRenewing) closeSync(this.#descriptor);
    }
    if (isHeld) removeFile(this.#path);
  }

  get isHeld(): boolean {
    return statSync(this.#path, { bigint: true, throwIfNoEntry: false })?.ino === this.#inode;
  }

  static #renewLater(): void {
    FileLock.#timer ??= setTimeout(() => {
      FileLock.#timer = undefined;
      for (const lock of FileLock.#held) lock.#renew();
      if (FileLock.#held.size > 0) FileLock.#renewLater();
    }, renewalMs).unref();
  }

  /**
   * Touches the lock through its descriptor, because another process may have taken the path. Errors are left to the
   * next write of the queue's file.
   */
  #renew(): void {
    if (this.#isRenewing) return;
    this.#isRenewing = true;
    futimes(this.#descriptor, new Date(), new Date(), () => {
      this.#isRenewing = false;
      if (!FileLock.#held.has(this)) close(this.#descriptor, () => {});
    });
  }
}
