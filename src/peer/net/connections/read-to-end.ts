/**
 * Lets a socket deliver all that it has received, although the other process has ended.
 *
 * The kernel answers a write to an ended process with a reset, and fails the next write. Node.js then destroys the
 * socket, with its unread data. A process that was busy usually writes before it reads, so it would lose the last
 * messages of a process that has ended meanwhile. Linux keeps that data readable, so it is enough to ignore the failed
 * writes: the read side reports the end of the connection after the data.
 */

import { Socket } from "node:net";
import { hasNodeSockets } from "../../api/js-runtime.ts";

type Written = (error?: Error | null) => void;

/** Whether {@link readToEnd} is known to work here. Other systems may discard unread data at a reset. */
export const canReadToEnd: boolean = process.platform === "linux" && hasNodeSockets;

/** Makes a socket drop its writes once the other side has reset the connection, instead of failing. */
export function readToEnd(socket: Socket): void {
  if (!canReadToEnd || !(socket instanceof Socket)) return;
  const inherited: Socket = Object.getPrototypeOf(socket);
  let isReset = false;
  const ignoringReset =
    (callback: Written): Written =>
    (error) => {
      const code = (error as NodeJS.ErrnoException | null | undefined)?.code;
      isReset = code === "EPIPE" || code === "ECONNRESET";
      callback(isReset ? null : error);
    };
  socket._write = (chunk, encoding, callback) =>
    isReset ? callback() : inherited._write.call(socket, chunk, encoding, ignoringReset(callback));
  socket._writev = (chunks, callback) =>
    isReset ? callback() : inherited._writev!.call(socket, chunks, ignoringReset(callback));
}
