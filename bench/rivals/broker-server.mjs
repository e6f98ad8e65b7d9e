// Waits until the server of a broker listens.
import { connect } from "node:net";
import { setTimeout as pause } from "node:timers/promises";

const startLimitMs = 10_000;

/** Throws after ten seconds. */
export async function listening(port, host = "127.0.0.1") {
  for (const limit = performance.now() + startLimitMs; performance.now() < limit; await pause(50)) {
    const isUp = await new Promise((resolve) => {
      const socket = connect(port, host, () => resolve(true)).once("error", () => resolve(false));
      socket.once("connect", () => socket.destroy());
    });
    if (isUp) return;
  }
  throw new Error("the broker does not listen");
}
