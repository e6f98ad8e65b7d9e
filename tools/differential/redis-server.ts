/** A `redis-server` of the tool's own. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";

const host = "127.0.0.1";

/** Where the server listens. */
export interface RedisAddress {
  readonly host: string;
  readonly port: number;
}

/**
 * Starts a server on loopback that saves nothing, and is killed when this process exits.
 *
 * @throws Error as a rejection, if the program is missing or does not start
 */
export async function startRedisServer(folder: string): Promise<RedisAddress> {
  for (;;) {
    const port = await freePort();
    const log = await start(["--bind", host, "--port", `${port}`, "--save", "", "--dir", folder]);
    if (log === undefined) return { host, port };
    // Redis can't choose its own port, and another process may take the free one first.
    if (!log.includes("Address already in use")) throw new Error(`redis-server did not start:\n${log}`);
  }
}

async function freePort(): Promise<number> {
  const probe = createServer().listen(0, host);
  await once(probe, "listening");
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), "close");
  return port;
}

/** @returns undefined once the server is ready, or its log if it has ended */
function start(words: readonly string[]): Promise<string | undefined> {
  const server = spawn("redis-server", words, { stdio: ["ignore", "pipe", "inherit"] });
  process.on("exit", () => server.kill("SIGKILL"));
  return new Promise((resolve, reject) => {
    let log = "";
    server.stdout.on("data", (chunk) => {
      log += chunk;
      if (log.includes("Ready to accept connections")) resolve(undefined);
    });
    server.once("close", () => resolve(log));
    server.once("error", ({ message }) => reject(new Error(`cannot run redis-server (${message}): install it`)));
  });
}
