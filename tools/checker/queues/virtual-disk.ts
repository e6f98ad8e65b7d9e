/** A queue's file in the simulator. It holds the real format, behind a page cache that takes time to sync. */
import { type LockedStorage, lockLostMessage } from "../../../src/queue/file/locked-storage.js";
import type { VirtualHost } from "../common/virtual-host.js";

/** The file of one slot. It outlives that slot's processes. */
export class VirtualDisk {
  syncedBytes = 0;
  isFull = false;
  readonly #syncMs: number;
  #chunks: Uint8Array[] = [];
  /** The process that has the lock. As between containers, that is the last one that has opened the file. */
  #owner: VirtualHost | undefined;

  constructor(syncMs: number) {
    this.#syncMs = syncMs;
  }

  get content(): Uint8Array {
    const content = new Uint8Array(this.#bytes);
    let at = 0;
    for (const chunk of this.#chunks) {
      content.set(chunk, at);
      at += chunk.length;
    }
    return content;
  }

  overwrite(...chunks: Uint8Array[]): void {
    this.#chunks = chunks;
    this.syncedBytes = this.#bytes;
  }

  /**
   * The file as one process uses it. Each step waits on that process's timers, so none happens while it is frozen or
   * dead.
   */
  storageFor(host: VirtualHost): LockedStorage {
    // A process that has lost the lock still appends to the file that it had open.
    let opened: Uint8Array[] = [];
    const checkLock = (): void => {
      if (this.#owner !== host) throw new Error(lockLostMessage);
    };
    return {
      path: "jobs.queue",
      wasEmpty: false,
      peek: async () => this.#owner && this.content,
      isHeld: () => this.#owner === host,
      isFree: () => this.#owner?.hasExited ?? true,
      open: async () => {
        await host.sleep(1);
        this.#owner = host;
        return this.content;
      },
      append: async (bytes) => {
        const chunks = opened;
        await host.sleep(1);
        chunks.push(Uint8Array.from(this.isFull ? bytes.subarray(0, bytes.length >> 1) : bytes));
        this.#checkSpace();
        const writtenBytes = this.#bytes;
        await host.sleep(this.#syncMs);
        if (chunks === this.#chunks) this.syncedBytes = writtenBytes;
        checkLock();
      },
      write: (bytes) => {
        opened.push(Uint8Array.from(this.isFull ? bytes.subarray(0, bytes.length >> 1) : bytes));
        this.#checkSpace();
        checkLock();
      },
      sync: async () => {
        const [chunks, writtenBytes] = [opened, this.#bytes];
        await host.sleep(this.#syncMs);
        if (chunks === this.#chunks) this.syncedBytes = writtenBytes;
        checkLock();
      },
      replace: async (source) => {
        const chunks: Uint8Array[] = [];
        for await (const chunk of source) {
          await host.sleep(1);
          this.#checkSpace();
          chunks.push(Uint8Array.from(chunk));
        }
        await host.sleep(this.#syncMs);
        checkLock();
        this.overwrite(...chunks);
        opened = this.#chunks;
      },
      setAside: async () => {
        this.#checkSpace();
        return "jobs.queue.damaged";
      },
      close: async () => {
        await host.sleep(1);
        if (this.#owner === host) this.#owner = undefined;
      },
    };
  }

  get #bytes(): number {
    return this.#chunks.reduce((sum, { length }) => sum + length, 0);
  }

  #checkSpace(): void {
    if (this.isFull) throw Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
  }
}
