/** Turns a disk that hangs into one that fails, so that the queue continues with its other replicas. */
import type { Schedule } from "../../../peer/api/scheduling/schedule.ts";
import type { QueueStorage } from "./queue-folder.ts";

/** A write may take this many seconds, and one more for each megabyte that it syncs. */
const stallMaxS = 10;
const slowestBytesPerS = 1_000_000;

/** Starts the timeout for a step that may sync this many bytes. @returns a function that cancels it */
type StartTimeout = (bytes: number) => () => void;

/** The writes of a {@link QueueStorage}, with timeouts. */
export class Watchdog {
  readonly #storage: QueueStorage;
  readonly #schedule: Schedule;
  /** Calls of the storage that have timed out. They can't be canceled, so no other call may begin until they return. */
  readonly #stalled = new Set<Promise<void>>();

  constructor(storage: QueueStorage, schedule: Schedule) {
    this.#storage = storage;
    this.#schedule = schedule;
  }

  append(bytes: Uint8Array): Promise<void> {
    return this.#watch((startTimeout) => {
      startTimeout(bytes.length);
      return this.#storage.append(bytes);
    });
  }

  /** Watches a sync, or another call that may sync this many bytes. */
  sync(sync: () => Promise<void>, bytes: number): Promise<void> {
    return this.#watch((startTimeout) => {
      startTimeout(bytes);
      return sync();
    });
  }

  /** @returns the size of the new file */
  async replace(chunks: AsyncIterable<Uint8Array>): Promise<number> {
    const stalled = this.#stalled;
    let bytes = 0;
    async function* watched(cancel: () => void, startTimeout: StartTimeout): AsyncIterable<Uint8Array> {
      // The timeout is suspended while the next chunk is produced, because that may include an append with its own
      // timeout.
      const pause = (): void => {
        cancel();
        if (stalled.size > 0) throw stallError();
      };
      try {
        pause();
        for await (const chunk of chunks) {
          bytes += chunk.length;
          cancel = startTimeout(chunk.length);
          yield chunk;
          pause();
        }
      } finally {
        startTimeout(bytes);
      }
    }
    await this.#watch((startTimeout) => this.#storage.replace(watched(startTimeout(0), startTimeout)));
    return bytes;
  }

  /**
   * Closes the storage. After a stall it resolves at once, and the file stays locked until the stalled write has
   * returned.
   */
  async close(): Promise<void> {
    if (this.#stalled.size > 0) {
      // The stall has been reported already.
      Promise.allSettled(this.#stalled)
        .then(() => this.#storage.close())
        .catch(() => {});
      return;
    }
    await this.#watch((startTimeout) => {
      startTimeout(0);
      return this.#storage.close();
    });
  }

  #watch(begin: (startTimeout: StartTimeout) => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#stalled.size > 0) throw stallError();
      let cancel: (() => void) | undefined;
      // The timeout counts down in steps of one second. A stall of this process then uses up only one step, and is not
      // blamed on the disk.
      const countDown = (leftS: number): void => {
        cancel?.();
        if (leftS <= 0) {
          this.#stalled.add(call);
          reject(stallError());
        } else if (!this.#schedule.isEnded) cancel = this.#schedule.after(1_000, () => countDown(leftS - 1));
      };
      const startTimeout: StartTimeout = (bytes) => {
        countDown(stallMaxS + Math.floor(bytes / slowestBytesPerS));
        return () => cancel?.();
      };
      const call: Promise<void> = (async () => await begin(startTimeout))()
        .then(resolve, reject)
        .then(() => {
          cancel?.();
          this.#stalled.delete(call);
        });
    });
  }
}

function stallError(): Error {
  return new Error("the disk is not responding");
}
