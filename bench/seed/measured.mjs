// The common part of both seed processes. They report their port and their usage to the parent process, and end with
// it.
import { setImmediate as turn } from "node:timers/promises";

/**
 * Reports that the seed listens, and then answers the requests of the parent process: "usage", or "memory", which
 * collects garbage first. `size` returns the number of registered peers.
 */
export function measured(port, size) {
  process.on("message", async (question) => {
    const { user, system } = process.cpuUsage();
    // The second collection is needed because closed sockets hold memory until their callbacks have run.
    for (let i = 0; i < 2 && question === "memory"; i++) {
      globalThis.gc();
      await turn();
    }
    const { rss, heapUsed } = process.memoryUsage();
    const sockets = process.getActiveResourcesInfo().filter((name) => name === "TCPSocketWrap").length;
    process.send({ cpuMs: (user + system) / 1000, rss, heapUsed, sockets, size: size() });
  });
  process.on("disconnect", () => process.exit(0));
  process.send({ port });
}
