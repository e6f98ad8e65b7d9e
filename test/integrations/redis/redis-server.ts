/** A real `redis-server` of a test's own. */
import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { type RedisSettings, startRedisServer as startServer } from "../../../tools/redis-server.ts";
import { killedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { freePort } from "../../support/ports.ts";

/**
 * Whether a command succeeds, for `describe.runIf`. If not, it says which Debian package is missing. With CI=true the
 * answer is always yes, so that the tests fail.
 */
export function isInstalled(debianPackage: string, program: string, ...words: string[]): boolean {
  if (process.env.CI === "true" || spawnSync(program, words).status === 0) return true;
  console.warn(`Some tests are skipped, because the package ${debianPackage} is not installed.`);
  return false;
}

export const hasRedisServer: boolean = isInstalled("redis-server", "redis-server", "--version");

/** Files of a certificate for `localhost` and 127.0.0.1. It signs itself, so clients take `cert` as their authority. */
export function selfSignedCertificate(): { cert: string; key: string } {
  const folder = tempFolder();
  const [cert, key] = [join(folder, "cert.pem"), join(folder, "key.pem")];
  const kind = ["-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"];
  const names = ["-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1"];
  execFileSync("openssl", ["req", ...kind, ...names, "-keyout", key, "-out", cert], { stdio: "pipe" });
  return { cert, key };
}

/** For `tls`, see {@link selfSignedCertificate}. */
export interface RedisServerOptions extends Omit<RedisSettings, "folder"> {
  /** Default: a free one. */
  readonly port?: number;
}

export interface RealRedis {
  readonly port: number;
  /** `redis://127.0.0.1:port`, or `rediss://`, with the password if there is one. */
  readonly url: string;
  readonly pid: number;
  /** Kills it, and waits until its port is free. */
  kill(): Promise<void>;
}

/** Starts a server on loopback that saves nothing. It ends with the test, or with the file if no test runs. */
export async function startRedisServer(options: RedisServerOptions = {}): Promise<RealRedis> {
  const { port = await freePort(), password, tls } = options;
  const { child } = await startServer({ ...options, port, folder: tempFolder() }, killedAtEnd);
  const user = password === undefined ? "" : `:${encodeURIComponent(password)}@`;
  return {
    port,
    url: `${tls ? "rediss" : "redis"}://${user}127.0.0.1:${port}`,
    pid: child.pid!,
    async kill() {
      if (child.kill("SIGKILL")) await once(child, "exit");
    },
  };
}
