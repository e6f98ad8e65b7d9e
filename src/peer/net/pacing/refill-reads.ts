/**
 * Reads a socket repeatedly within one turn of the event loop, after the application has blocked that loop.
 *
 * While a process is blocked, each socket's receive buffer fills up, and the rest waits at the sender. Reading empties
 * the buffer, and the sender refills it within a round trip. But Node.js reads a socket that it has emptied only in the
 * next turn, and the application may block again before that. Linux enlarges a buffer only if more than its size is read
 * at a time, so such a process would be stuck at about 100 kB per turn, however fast its link is.
 */
import { readSync } from "node:fs";
import type { Socket } from "node:net";
import { canReadToEnd } from "../connections/read-to-end.ts";
import { inNextTurn } from "../platform/next-turn.ts";
import type { StallWatch } from "./stall-watch.ts";

/** These reads may take this fraction of the time for which the event loop was blocked. They never wait for data. */
const stallShare = 0.1;
const chunkBytes = 65_536;

/** Node.js has no public call for a synchronous read. `receive` passes encrypted bytes to the TLS layer. */
type Internals = { readonly _handle?: { readonly fd?: number; receive?(bytes: Uint8Array): void } | null };

/** The additional reads of one driver. */
export class RefillReads {
  readonly #stalls: Pick<StallWatch, "lastStallMs">;
  readonly #sockets = new Set<Socket>();

  constructor(stalls: Pick<StallWatch, "lastStallMs">) {
    this.#stalls = stalls;
  }

  /** A socket has read bulk data. After a stall, it is read again before the next timer runs. */
  bulkRead(socket: Socket): void {
    if (!canReadToEnd || this.#stalls.lastStallMs === 0) return;
    if (this.#sockets.size === 0) inNextTurn(() => this.#readAll());
    this.#sockets.add(socket);
  }

  /** Reads the sockets in turns, which gives each sender time to refill. */
  #readAll(): void {
    const endsAt = performance.now() + stallShare * this.#stalls.lastStallMs;
    while (this.#sockets.size > 0 && performance.now() < endsAt) {
      for (const socket of this.#sockets) if (!readChunk(socket)) this.#sockets.delete(socket);
    }
    this.#sockets.clear();
  }
}

/** Reads as Node.js would, which also reports the end of the stream in its next turn. @returns whether there was data */
function readChunk(socket: Socket): boolean {
  const handle = (socket as Internals)._handle;
  const fd = handle?.fd ?? -1;
  if (fd < 0 || socket.destroyed || !socket.readableFlowing) return false;
  const buffer = Buffer.allocUnsafeSlow(chunkBytes);
  let length = 0;
  try {
    length = readSync(fd, buffer, 0, chunkBytes, null);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EAGAIN") socket.destroy(error as Error);
  }
  if (length === 0) return false;
  if (handle?.receive === undefined) socket.push(buffer.subarray(0, length));
  else handle.receive(buffer.subarray(0, length));
  return true;
}
