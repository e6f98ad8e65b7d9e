/** Ports for the servers of a test, and for the programs that it starts. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { atEnd } from "./cleanup.ts";

/** Lets a server listen on a free port, and returns that. The server and its connections end with the test. */
export async function serve(server: Server, host = "127.0.0.1"): Promise<number> {
  const sockets = new Set<Socket>();
  server.on("connection", (socket) => {
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
  });
  await once(server.listen(0, host), "listening");
  atEnd(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return (server.address() as AddressInfo).port;
}

/** Ports that were handed out. Their programs may not listen yet. */
const promised = new Set<number>();

/**
 * A port that is free, and still will be when a process has started. It is below those that systems give to outgoing
 * connections (32768 and up on Linux). It has five digits, so addresses sort like their ports.
 *
 * A process whose port must refuse connections after its death needs one too: port 0 gets a port of that upper range,
 * which a test in another worker may get next.
 */
export async function freePort(): Promise<number> {
  for (let tries = 0; tries < 1_000; tries++) {
    const port = 10_000 + Math.floor(Math.random() * 22_000);
    if (promised.has(port)) continue;
    promised.add(port);
    if (await isFree(port)) return port;
  }
  throw new Error("no free port");
}

/** In ascending order. */
export async function freePorts(count: number): Promise<number[]> {
  return (await Promise.all(Array.from({ length: count }, freePort))).sort((a, b) => a - b);
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen(port, () => server.close(() => resolve(true)));
  });
}
