/**
 * Lets a process read only a few files at a time. Each read needs a buffer, and briefly holds jobs that later records
 * remove. So reading hundreds of files at once would take more memory than the process needed before its restart.
 */
import type { Schedule } from "../../../peer/api/scheduling/schedule.ts";
import { perProcess } from "./per-process.ts";

/** The limit for concurrent reads, which is the size of the thread pool of Node.js. */
const readersMax = 4;
/** A file that is large or hangs keeps the others waiting only for this long. It then continues in parallel. */
const turnMaxMs = 1_000;

/** The replica that wants to read its file. */
export interface Reader {
  readonly schedule: Schedule;
  /** Whether an application is waiting for the queue, in which case its file is read first. Default: true. */
  readonly isAwaited?: (() => boolean) | undefined;
}

interface Turn {
  readonly reader: Reader;
  begin?: () => void;
  cancelTimeout?: () => void;
}

class ReadTurns {
  readonly #reading = new Set<Turn>();
  readonly #waiting = new Set<Turn>();

  async run(reader: Reader, read: () => Promise<void>): Promise<void> {
    const turn: Turn = { reader };
    const begun = new Promise<void>((resolve) => {
      turn.begin = reader.schedule.resuming(resolve);
    });
    this.#waiting.add(turn);
    const stopWatching = reader.schedule.whenEnded(() => this.#end(turn));
    try {
      this.#admit();
      if (!this.#reading.has(turn)) await begun;
      if (reader.schedule.isEnded) throw new Error("its peer has closed");
      await read();
    } finally {
      stopWatching();
      this.#end(turn);
    }
  }

  #end(turn: Turn): void {
    turn.cancelTimeout?.();
    if (this.#waiting.delete(turn)) turn.begin!();
    if (this.#reading.delete(turn)) this.#admit();
  }

  #next(): Turn | undefined {
    if (this.#reading.size >= readersMax) return undefined;
    const waiting = [...this.#waiting];
    return waiting.find(({ reader }) => reader.isAwaited?.() ?? true) ?? waiting[0];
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
 * @throws Error if its peer ends first; the errors of `read`
 */
export function inTurn(reader: Reader, read: () => Promise<void>): Promise<void> {
  return turnsOf(reader.schedule).run(reader, read);
}
