/**
 * Takes a socket's bytes before they enter its stream. After each chunk, a stream schedules a tick to read ahead, which
 * costs more than decoding a message. The option `onread` avoids that too, but accepted sockets can't have it.
 */
import type { Socket } from "node:net";

/**
 * Like a `data` listener. Bytes that arrive while the socket is paused still go through the stream, to stay in order.
 */
export function onBytes(socket: Socket, take: (bytes: Uint8Array) => void): void {
  const push = socket.push.bind(socket);
  socket.on("data", take);
  socket.push = (bytes: Uint8Array | null, encoding) => {
    if (bytes === null || !socket.readableFlowing || socket.readableLength > 0) return push(bytes, encoding);
    take(bytes);
    return true;
  };
}
