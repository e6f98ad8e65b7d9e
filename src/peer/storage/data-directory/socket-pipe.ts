/** A connection to the socket of a process, as a {@link Pipe}. */
import type { Socket } from "node:net";
import type { Pipe, PipeListener, PipeTaker } from "../../api/data-directory.ts";
import type { Bytes } from "../../api/messages/payload.ts";
import { onBytes } from "../../net/connections/direct-reads.ts";
import { readToEnd } from "../../net/connections/read-to-end.ts";

/** Gives a connected socket to the short path, which gets all that the socket reads from now on. */
export function pipeOver(socket: Socket, take: PipeTaker): PipeListener {
  const pipe: Pipe = {
    get unsentBytes() {
      return socket.writableLength;
    },
    write: (bytes) => void socket.write(bytes),
    close: () => void socket.destroy(),
  };
  readToEnd(socket);
  const listener = take(pipe);
  socket.removeAllListeners("data").once("close", () => listener.onClose());
  onBytes(socket, (bytes) => listener.onBytes(bytes as Bytes));
  return listener;
}
