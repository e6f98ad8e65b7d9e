/**
 * Gives one process the use of a file. Node.js has no `flock`, so a lock file names its owner. An owner that can't be
 * shown to run, as in another container, loses the lock, and notices that before it acknowledges another write.
 */
import { closeSync, fstatSync, openSync, readFileSync, rmSync, statSync, writeSync } from "node:fs";
import { hostname, uptime } from "node:os";

/** Tells a process from an earlier one with its id. Empty without Linux's /proc, and for a zombie. */
function startOf(pid: number): string {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, "latin1").split(") ").at(-1)!.split(" ");
    // Fields 3 and 22 of proc_pid_stat(5).
    return fields[0] === "Z" ? "" : fields[19]!;
  } catch {
    return "";
  }
}

function runningOwnerOf(path: string): number | undefined {
  try {
    const { pid, host, start, lockedAt } = JSON.parse(readFileSync(path, "utf8"));
    const ageS = (Date.now() - lockedAt) / 1_000;
    if (host !== hostname() || start !== startOf(pid)) return undefined;
    // A restarted container reuses its process ids, and a sandbox may hide their start times.
    if (pid === process.pid) return ageS < process.uptime() ? pid : undefined;
    if (process.platform === "linux" && Number(start) === 0) return undefined;
    // Signal 0 only checks that the process exists.
    return ageS < uptime() && process.kill(pid, 0) ? pid : undefined;
  } catch {
    return undefined;
  }
}

/** A held lock. */
export class FileLock {
  readonly #path: string;
  /** It stays open, so that no other file can get its inode. */
  readonly #descriptor: number;
  readonly #inode: bigint;

  /** @throws Error if a running process has the file; the errors of Node.js */
  constructor(file: string) {
    this.#path = `${file}.lock`;
    const owner = runningOwnerOf(this.#path);
    if (owner !== undefined)
      throw new Error(
        `process ${owner} already uses it, according to ${this.#path}; give each replica of each queue its own file`,
      );
    const content = JSON.stringify({
      pid: process.pid,
      host: hostname(),
      start: startOf(process.pid),
      lockedAt: Date.now(),
    });
    rmSync(this.#path, { force: true });
    this.#descriptor = openSync(this.#path, "wx", 0o600);
    this.#inode = fstatSync(this.#descriptor, { bigint: true }).ino;
    try {
      writeSync(this.#descriptor, content);
    } catch {
      // On a full disk, an empty lock still shows a takeover.
    }
  }

  /** @throws Error if the lock was lost */
  check(): void {
    if (!this.#isHeld) throw new Error("another process has taken it over, or its lock file was deleted");
  }

  release(): void {
    const isHeld = this.#isHeld;
    closeSync(this.#descriptor);
    if (isHeld) rmSync(this.#path, { force: true });
  }

  get #isHeld(): boolean {
    return statSync(this.#path, { bigint: true, throwIfNoEntry: false })?.ino === this.#inode;
  }
}
