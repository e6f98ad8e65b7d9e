/**
 * A log file that never blocks the program: lines are written in the background. A disk that is full, gone or read-only
 * is reported once, and tried again later. Both the unwritten text and the file have a size limit. A full file is
 * renamed to `<name>.1`, and replaces the earlier one. Only its owner can read a new file.
 *
 * `rotating-file-stream` would spend a system call on each line, and refuses a link to a device or a pipe.
 */

import { copyFileSync, createWriteStream, existsSync, fstatSync, renameSync, type WriteStream } from "node:fs";
import { mkdir } from "node:fs/promises";
import { dirname } from "node:path";
import { now } from "../net/platform/clock.ts";
import { fileTrouble } from "../storage/file-trouble.ts";

/** Limit of unwritten text. If the disk is too slow, further lines are dropped and counted. */
const maxWaitingBytes = 4_194_304;
/** A file with more bytes than this is full. */
const fileMaxBytes = 10_485_760;
const reopenPauseMs = 5_000;

/** Appends lines to one file. */
export class LogFile {
  readonly path: string;
  /** How long lines are collected for one write. With 0, the lines of one tick share a write. */
  collectMs = 0;
  readonly #onTrouble: (message: string) => void;
  #stream: WriteStream | undefined;
  /** Size of the file, including unwritten text. */
  #bytes = 0;
  /** The earliest time to try opening the file again. `Infinity` while it is being opened, and after it is closed. */
  #reopenAt = 0;
  #isClosed = false;
  #dropped = 0;
  /** Lines that were given to the stream, but may not be on the disk yet. */
  #unwritten = 0;
  #isBroken = false;

  private constructor(path: string, onTrouble: (message: string) => void) {
    this.path = path;
    this.#onTrouble = onTrouble;
  }

  /**
   * Opens the file, and creates its folder if needed. Never fails: if it can't open the file, later lines try again.
   *
   * @param onTrouble - gets a message when lines can't be written, and when they can again
   */
  static async open(path: string, onTrouble: (message: string) => void): Promise<LogFile> {
    const file = new LogFile(path, onTrouble);
    await file.#open();
    return file;
  }

  /** Appends one line. Never throws, and never waits. */
  line(text: string): void {
    if (this.#stream === undefined && now() >= this.#reopenAt) void this.#open();
    if (this.#bytes > fileMaxBytes && this.#stream !== undefined) this.#rotate(this.#stream);
    if (this.#stream === undefined || this.#stream.writableLength > maxWaitingBytes) {
      this.#dropped++;
      return;
    }
    if (this.#dropped > 0) this.#noteMissing(this.#stream);
    this.#unwritten++;
    this.#bytes += Buffer.byteLength(text) + 1;
    collectWrites(this.#stream, this.collectMs);
    this.#stream.write(`${text}\n`, (error) => {
      if (!error) this.#unwritten--;
    });
  }

  async #open(): Promise<void> {
    this.#reopenAt = Number.POSITIVE_INFINITY;
    try {
      await makeFolder(dirname(this.path));
    } catch (error) {
      this.#failed(error as Error);
      return;
    }
    if (this.#isClosed) return;
    const stream = this.#use("a");
    await new Promise<void>((resolve) => {
      stream.once("open", () => resolve()).once("error", () => resolve());
    });
  }

  /** Starts a new file. If the full one can't be renamed, as on Windows while it is open, it is copied and emptied. */
  #rotate(full: WriteStream): void {
    full.end();
    try {
      renameSync(this.path, `${this.path}.1`);
      this.#use("a");
    } catch {
      try {
        copyFileSync(this.path, `${this.path}.1`);
      } catch {
        // The copy failed too. Losing the old lines is better than letting the log grow without limit.
      }
      this.#use("w");
    }
  }

  #noteMissing(stream: WriteStream): void {
    const count = this.#dropped;
    this.#dropped = 0;
    // The last line may be incomplete, because the disk was full.
    stream.write(`${this.#isBroken ? "\n" : ""}(${count} lines are missing here)\n`, (error) => {
      if (error) {
        this.#dropped += count;
      } else if (this.#isBroken) {
        this.#isBroken = false;
        this.#onTrouble(`the log ${this.path} can be written again; ${count} lines are missing`);
      }
    });
  }

  /** Writes the remaining lines, and closes the file. Gives up after `limitMs`. */
  async close(limitMs = 2_000): Promise<void> {
    const stream = this.#stream;
    this.#stream = undefined;
    this.#reopenAt = Number.POSITIVE_INFINITY;
    this.#isClosed = true;
    if (stream === undefined) return;
    await new Promise<void>((resolve) => {
      const limit = setTimeout(resolve, limitMs);
      stream.once("close", () => {
        clearTimeout(limit);
        resolve();
      });
      stream.end();
    });
  }

  #use(flags: "a" | "w"): WriteStream {
    // A classic peer logs every message, and a warning may quote refused bytes.
    const stream = createWriteStream(this.path, { flags, mode: 0o600 });
    this.#stream = stream;
    this.#bytes = 0;
    stream.once("open", (file) => {
      try {
        if (this.#stream === stream) this.#bytes += fstatSync(file).size;
      } catch (error) {
        stream.destroy(error as Error);
      }
    });
    stream.on("error", (error) => {
      // Ignore errors of a replaced stream, except after `close`, which clears `#stream` but still waits for the last
      // lines.
      if (this.#stream !== stream && !this.#isClosed) return;
      this.#stream = undefined;
      this.#dropped += this.#unwritten;
      this.#unwritten = 0;
      this.#failed(error);
    });
    return stream;
  }

  #failed(error: Error): void {
    if (!this.#isClosed) this.#reopenAt = now() + reopenPauseMs;
    if (this.#isBroken) return;
    this.#isBroken = true;
    const outcome = this.#isClosed
      ? "its last lines are lost"
      : `going on without it, next try in ${reopenPauseMs / 1000} s`;
    this.#onTrouble(`cannot write the log ${this.path}: ${fileTrouble(error)}; ${outcome}`);
  }
}

/** An event has several lines, and each write wakes a thread. Ending the stream writes what it has collected. */
function collectWrites(stream: WriteStream, forMs: number): void {
  if (stream.writableCorked > 0) return;
  stream.cork();
  if (forMs === 0) process.nextTick(() => stream.uncork());
  else setTimeout(() => stream.uncork(), forMs).unref();
}

/** Creates a folder and its parents. The recursive `mkdir` of Node.js never returns on file systems like /proc. */
async function makeFolder(path: string): Promise<void> {
  try {
    await mkdir(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EEXIST") return;
    const above = dirname(path);
    if (code !== "ENOENT" || above === path || existsSync(above)) throw error;
    await makeFolder(above);
    await mkdir(path);
  }
}
