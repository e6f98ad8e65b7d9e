/** A real `redis-server` of a test's own. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { killedAtEnd, tempFolder } from "../support/cleanup.js";
import { freePort } from "../support/ports.js";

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

export interface RedisServerOptions {
  /** Default: a free one. */
  readonly port?: number;
  readonly password?: string;
  /** The port then speaks only TLS. See {@link selfSignedCertificate}. */
  readonly tls?: { readonly cert: string; readonly key: string };
  /** Further arguments, such as `["--maxclients", "2"]`. */
  readonly flags?: readonly string[];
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
  const { port = await freePort(), password, tls, flags = [] } = options;
  const words = ["--bind", "127.0.0.1", "--save", "", "--dir", tempFolder(), "--port", tls ? "0" : `${port}`];
  if (tls) words.push("--tls-port", `${port}`, "--tls-auth-clients", "no");
  if (tls) words.push("--tls-cert-file", tls.cert, "--tls-key-file", tls.key);
  if (password !== undefined) words.push("--requirepass", password);
  const child = killedAtEnd(spawn("redis-server", [...words, ...flags], { stdio: ["ignore", "pipe", "inherit"] }));
  await new Promise<void>((resolve, reject) => {
    let log = "";
    child.stdout.on("data", (chunk) => {
      log += chunk;
      if (log.includes("Ready to accept connections")) resolve();
    });
    child.once("error", reject).once("exit", () => reject(new Error(`redis-server did not start:\n${log}`)));
  });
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
