/**
 * Lets a process read only a few files at a time. Each read needs a buffer, and briefly holds jobs that later records
 * remove. So reading hundreds of files at once would take more memory than the process needed before its restart.
 *
 * A custom storage returns its whole content, and may spend most of its turn waiting for a server. So more of those are
 * read at a time, if the first ones have been small.
 */
import type { Schedule } from "../../api/scheduling/schedule.js";
import { perProcess } from "./per-process.js";

/** The limit for concurrent reads, which is the size of the thread pool of Node.js. */
const readersMax = 4;
/** More than {@link readersMax} custom storages are read at once only if their expected total size fits into this. */
const wholeMaxBytes = 16_777_216;
/** A file that is large or hangs keeps the others waiting only for this long. It then continues in parallel. */
const turnMaxMs = 1_000;

/** The replica that wants to read its file. */
export interface Reader {
  readonly schedule: Schedule;
  /** Whether an application is waiting for the queue, in which case its file is read first. Default: true. */
  readonly isAwaited?: (() => boolean) | undefined;
}

/** Reads a file. @param opened - must be called with the file's size if the whole file was read into memory */
type Read = (opened: (wholeBytes: number) => void) => Promise<void>;

interface Turn {
  readonly isWhole: boolean;
  readonly reader: Reader;
  begin?: () => void;
  cancelTimeout?: () => void;
}

class ReadTurns {
  readonly #reading = new Set<Turn>();
  readonly #waiting = new Set<Turn>();
  /** The size of the largest file that was read into memory whole. It is reset when no read is in progress. */
  #largestBytes: number | undefined;

  async run(reader: Reader, isWhole: boolean, read: Read): Promise<void> {
    const turn: Turn = { reader, isWhole };
    const begun = new Promise<void>((resolve) => {
      turn.begin = reader.schedule.resuming(resolve);
    });
    this.#waiting.add(turn);
    const stopWatching = reader.schedule.whenEnded(() => this.#end(turn));
    try {
      this.#admit();
      if (!this.#reading.has(turn)) await begun;
      if (reader.schedule.isEnded) throw new Error("its peer has closed");
      await read((bytes) => {
        this.#largestBytes = Math.max(this.#largestBytes ?? 0, bytes);
        this.#admit();
      });
    } finally {
      stopWatching();
      this.#end(turn);
    }
  }

  #end(turn: Turn): void {
    turn.cancelTimeout?.();
    if (this.#waiting.delete(turn)) turn.begin!();
    if (this.#reading.delete(turn)) this.#admit();
    if (this.#reading.size === 0) this.#largestBytes = undefined;
  }

  #next(): Turn | undefined {
    const { size } = this.#reading;
    if (size >= readersMax && (size + 1) * (this.#largestBytes ?? wholeMaxBytes) > wholeMaxBytes) return undefined;
    const fitting = [...this.#waiting].filter(({ isWhole }) => isWhole || size < readersMax);
    return fitting.find(({ reader }) => reader.isAwaited?.() ?? true) ?? fitting[0];
  }

  #admit(): void {
    for (let turn = this.#next(); turn !== undefined; turn = this.#next()) {
      this.#waiting.delete(turn);
      this.#reading.add(turn);
      turn.begin!();
    }
    if (this.#waiting.size === 0) return;
    for (const turn of this.#reading) {
      const { schedule } = turn.reader;
      if (!schedule.isEnded) turn.cancelTimeout ??= schedule.after(turnMaxMs, () => this.#end(turn));
    }
  }
}

const turnsOf = perProcess(() => new ReadTurns());

/**
 * Calls `read` when it is this reader's turn.
 *
 * @param isWhole - whether the storage returns its whole content at once
 * @throws Error if its peer ends first; the errors of `read`
 */
export function inTurn(reader: Reader, isWhole: boolean, read: Read): Promise<void> {
  return turnsOf(reader.schedule).run(reader, isWhole, read);
}
