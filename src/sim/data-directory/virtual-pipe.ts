/** A connection of the short path in virtual time. */
import type { Pipe, PipeListener } from "../../peer/api/data-directory.ts";

/** What Linux buffers for a Unix socket by default. */
const bufferBytes = 212_992;
/** Reads are cut at this size, which is prime, so that they end anywhere in a frame. */
const readMaxBytes = 4_093;

/** One end of a pipe. Bytes arrive in order, and those that the kernel has taken arrive even after a close. */
export class VirtualPipe implements Pipe {
  /** Gets what the other end writes. It is set when the process accepts the connection. */
  listener: PipeListener | undefined;
  readonly #transit: () => Promise<void>;
  readonly #onClose: () => void;
  #other!: VirtualPipe;
  /** The bytes that this end has written, and the other has not read. */
  #unreadBytes = 0;
  #readBytes = 0;
  /** After a close: the offset at which the kernel's buffer has ended. */
  #lostFrom = Number.POSITIVE_INFINITY;
  #arrivals: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  /** @param transit - resolves when this end's process can read what is written now */
  constructor(transit: () => Promise<void>, onClose: () => void) {
    this.#transit = transit;
    this.#onClose = onClose;
  }

  /** Joins two ends. */
  connect(other: VirtualPipe): void {
    this.#other = other;
    other.#other = this;
  }

  get unsentBytes(): number {
    return this.#isClosed ? 0 : Math.max(0, this.#unreadBytes - bufferBytes);
  }

  write(bytes: Uint8Array): void {
    if (this.#isClosed) return;
    const written = Buffer.from(bytes);
    this.#unreadBytes += written.length;
    this.#other.arrive(() => {
      const kept = written.subarray(0, Math.max(0, this.#lostFrom - this.#readBytes));
      this.#unreadBytes -= written.length;
      this.#readBytes += written.length;
      for (let at = 0; at < kept.length && !this.#other.#isClosed; at += readMaxBytes)
        this.#other.listener?.onBytes(kept.subarray(at, at + readMaxBytes));
    });
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#lostFrom = Math.min(this.#lostFrom, this.#readBytes + bufferBytes);
    this.#onClose();
    this.#other.#arriveEnd();
  }

  /** Fails the connection for both ends. What is on its way is lost. */
  reset(): void {
    for (const end of [this, this.#other]) {
      end.#lostFrom = end.#readBytes;
      end.#arriveEnd();
    }
  }

  /** Runs code in this end's process, after all that was sent to it before. */
  arrive(code: () => void): void {
    if (this.#isClosed) return;
    this.#arrivals = Promise.all([this.#arrivals, this.#transit()]).then(() => this.#isClosed || code());
  }

  #arriveEnd(): void {
    this.arrive(() => {
      this.close();
      this.listener?.onClose();
    });
  }
}
