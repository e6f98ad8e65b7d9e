/**
 * Decides when native connections write what the core has sent. A connection normally writes right after the input, but
 * a busy connection writes at most once per millisecond. A write costs the sender and the receiver about 10 µs each,
 * whether it carries one message or hundreds.
 */
import type { NativeConnection } from "../connections/native-connection.ts";

/** Shortest time between two writes on a link, in milliseconds. */
const pauseMs = 1;
/**
 * The pause while a loop awaits each `publish`. The loop waits for only one receiver's ack, so writes to the others can
 * wait longer. With seven receivers, these writes would otherwise take more than half of all CPU time.
 */
const loopPauseMs = 3;
/** With this many bytes, a connection writes at once. */
const worthwhileBytes = 65_536;

/**
 * The connections of one driver that have unwritten messages. Each connection was either added since the last flush, or
 * waits for the shared timer. Urgent messages never wait.
 */
export class WriteCoalescing {
  /** Whether connections were added since the last flush. Other classes hold a `Readonly<WriteCoalescing>`. */
  hasNew = false;
  readonly #onWritten: () => void;
  #unflushed: Readonly<NativeConnection>[] = [];
  /** Connections that have just written, and wait for the timer. */
  #waiting: Readonly<NativeConnection>[] = [];
  #timer: NodeJS.Timeout | undefined;

  /** @param onWritten - called after the waiting connections have written */
  constructor(onWritten: () => void) {
    this.#onWritten = onWritten;
  }

  add(connection: Readonly<NativeConnection>): void {
    this.#unflushed.push(connection);
    this.hasNew = true;
  }

  /** Writes on all added connections. A connection that has written very recently waits for the timer instead. */
  flush(): void {
    if (!this.hasNew) return;
    const unflushed = this.#unflushed;
    this.hasNew = false;
    this.#unflushed = [];
    const at = performance.now();
    let waitMs = loopPauseMs;
    for (let i = 0; i < unflushed.length; i++) {
      const connection = unflushed[i]!;
      const itsMs = connection.isInLoop ? loopPauseMs : pauseMs;
      const mayWait = !connection.hasUrgent && at - connection.writtenAt < itsMs && connection.isOpen;
      if (mayWait && connection.collectedBytes < worthwhileBytes) {
        this.#waiting.push(connection);
        waitMs = Math.min(waitMs, itsMs);
      } else connection.flush(at);
    }
    if (this.#waiting.length === 0) return;
    this.#timer ??= setTimeout(() => {
      this.#flushWaiting();
      this.#onWritten();
    }, waitMs).unref();
  }

  flushAll(): void {
    this.hasNew = false;
    for (const connection of this.#unflushed.splice(0)) connection.flush(performance.now());
    this.#flushWaiting();
  }

  /** Stops the timer. Connections that wait for it need {@link flushAll} then. */
  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #flushWaiting(): void {
    this.stop();
    for (const connection of this.#waiting.splice(0)) connection.flush(performance.now());
  }
}
