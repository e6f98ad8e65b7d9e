/** Builds or installs what a system needs before it runs. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { buildRelease, lastRelease } from "../../tools/build/release.ts";
import { redisCommand } from "../../tools/redis-server.ts";
import { isThirdParty, type System } from "./catalog.ts";
import { installRivals } from "./install.ts";

/** How to run a system. */
export interface Setup {
  /** The URL of its adapter. */
  readonly adapter: string;
  readonly options: object;
  /** The command of its broker. */
  readonly server?: (port: number) => string[];
}

/** The files of a server's TLS identity. */
export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

/** The folder of this checkout. */
export const ownBuild: string = fileURLToPath(new URL("../../", import.meta.url));

/** Prepares a system whose broker listens on `host`. Its files go into the folder. */
export async function prepare(
  system: System,
  folder: string,
  progress: (line: string) => void,
  host = "127.0.0.1",
): Promise<Setup> {
  const adapter = new URL(`${isThirdParty(system) ? "../rivals" : "."}/${system.adapter}.mjs`, import.meta.url).href;
  const dir = mkdtempSync(join(folder, `${system.adapter}-`));
  if (isThirdParty(system)) await installRivals(progress);
  switch (system.adapter) {
    case "hearsay":
      if (system.isRelease) await buildRelease(lastRelease, dir);
      return buildSetup(system.isRelease ? dir : (system.build ?? ownBuild), system);
    case "mesh":
      return { adapter, options: { key: randomBytes(32).toString("hex") } };
    default: {
      const tls = createCertificate(dir, host);
      const server = (port: number): string[] =>
        system.adapter === "redis"
          ? redisBroker(host, port, tls, dir)
          : [...natsCommand(host, port, tls), ...(system.adapter === "jetstream" ? ["-js", "-sd", dir] : [])];
      return { adapter, options: { ...tls, connection: system.connection }, server };
    }
  }
}

/** Hearsay from the folder of a built checkout or an installed package. */
export function buildSetup(build: string, { isPlain, peer, publish }: Partial<System> = {}): Setup {
  const library = pathToFileURL(resolve(build, "lib/index.js")).href;
  const options = {
    library,
    peer: { ...(isPlain ? { insecure: true } : { secret: createSecret() }), ...peer },
    publish,
  };
  return { adapter: new URL("./hearsay.mjs", import.meta.url).href, options };
}

/** Writes a self-signed certificate for the host, and its key, into the folder. */
export function createCertificate(dir: string, host: string): Certificate {
  const [cert, key] = [join(dir, "cert.pem"), join(dir, "key.pem")];
  const request = `req -x509 -newkey ed25519 -nodes -subj /CN=bench -addext subjectAltName=DNS:localhost,IP:${host}`;
  execFileSync("openssl", [...request.split(" "), "-out", cert, "-keyout", key], { stdio: "pipe" });
  return { cert, key };
}

function natsCommand(host: string, port: number, tls: Certificate): string[] {
  const security = ["--tls", "--tlscert", tls.cert, "--tlskey", tls.key];
  return ["nats-server", "--addr", host, "--port", `${port}`, ...security];
}

/** The command of a Redis server that keeps slow subscribers. */
export function redisBroker(host: string, port: number, tls: Certificate | undefined, folder: string): string[] {
  return redisCommand({ host, port }, { folder, tls, flags: ["--client-output-buffer-limit", "pubsub 0 0 0"] });
}
