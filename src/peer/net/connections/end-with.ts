/** Tells the other side why its connection ends. */
import type { Socket } from "node:net";

/** Longest time for the last message to arrive. */
const lingerMs = 1_000;

/** Sends a last message, and closes. Keeps reading: otherwise the kernel sends a reset, and the message is lost. */
export function endWith(socket: Socket, message: Uint8Array): void {
  const limit = setTimeout(() => socket.destroy(), lingerMs).unref();
  socket.on("error", () => {}).on("close", () => clearTimeout(limit));
  socket.resume().end(message);
}
