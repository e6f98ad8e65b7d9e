/** A private `redis-server`, for tests, benchmarks and the comparison with Redis. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";

const loopback = "127.0.0.1";

/** Where a server listens. */
export interface RedisAddress {
  readonly host: string;
  readonly port: number;
}

/** How a server differs from one that saves nothing, and accepts every client. */
export interface RedisSettings {
  /** The folder for its files. */
  readonly folder: string;
  readonly password?: string | undefined;
  /** The files of a certificate. The port then speaks only TLS. */
  readonly tls?: { readonly cert: string; readonly key: string } | undefined;
  /** Further arguments, such as `["--maxclients", "2"]`. */
  readonly flags?: readonly string[] | undefined;
}

/** The command of a server, for callers that must run it in a network namespace or beside other brokers. */
export function redisCommand({ host, port }: RedisAddress, settings: RedisSettings): string[] {
  const { folder, password, tls, flags = [] } = settings;
  const words = ["redis-server", "--bind", host, "--save", "", "--dir", folder, "--port", tls ? "0" : `${port}`];
  if (tls) words.push("--tls-port", `${port}`, "--tls-auth-clients", "no");
  if (tls) words.push("--tls-cert-file", tls.cert, "--tls-key-file", tls.key);
  if (password !== undefined) words.push("--requirepass", password);
  return [...words, ...flags];
}

/**
 * Starts a server on loopback, and waits until it accepts connections. Without a `port`, it takes a free one.
 *
 * @param adopt - gets the process at once, and must see to it that the process ends
 * @throws Error as a rejection, if the program is missing or does not start
 */
export async function startRedisServer(
  settings: RedisSettings & { readonly port?: number },
  adopt: (child: ChildProcess) => void,
): Promise<RedisAddress & { readonly child: ChildProcess }> {
  for (;;) {
    const address = { host: loopback, port: settings.port ?? (await freePort()) };
    const [program, ...words] = redisCommand(address, settings);
    const child = spawn(program!, words, { stdio: ["ignore", "pipe", "inherit"] });
    adopt(child);
    const log = await logOfFailure(child);
    if (log === undefined) return { ...address, child };
    // Redis can't choose its own port, and another process may take the free one first.
    const mayRetry = settings.port === undefined && log.includes("Address already in use");
    if (!mayRetry) throw new Error(`redis-server did not start:\n${log}`);
  }
}

async function freePort(): Promise<number> {
  const probe = createServer().listen(0, loopback);
  await once(probe, "listening");
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), "close");
  return port;
}

/** @returns undefined once the server is ready, or its log if it has ended */
function logOfFailure(server: ChildProcess): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    let log = "";
    server.stdout!.on("data", (chunk) => {
      log = log.slice(-2_000) + chunk;
      if (log.includes("Ready to accept connections")) resolve(undefined);
    });
    server.once("close", () => resolve(log));
    server.once("error", ({ message }) => reject(new Error(`cannot run redis-server (${message}): install it`)));
  });
}
