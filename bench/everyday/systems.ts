/** The systems that are compared, and what must be there before they run. */
import { execFileSync } from "node:child_process";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { createSecret } from "../../src/net/security/secret.js";
import { buildRelease, lastRelease } from "../../tools/build/release.js";
import { installRivals } from "../broadcast/systems.js";

/** The ways to run Hearsay, as changes to the options of `createPeer` and `publish`. `release` is the last release. */
const variants: Readonly<Record<string, { readonly peer?: object; readonly publish?: object }>> = {
  hearsay: {},
  unretained: { publish: { retain: false } },
  trees: { peer: { config: { broadcast: { straightPeersMax: 0 } } } },
  straight: { peer: { config: { broadcast: { straightPeersMax: 10_000 } } } },
  release: {},
  plain: { peer: { secret: undefined } },
};

/** The names of all systems. */
export const everydaySystems = [
  "hearsay",
  "unretained",
  "trees",
  "straight",
  "release",
  "plain",
  "nats",
  "redis",
  "mesh",
] as const;
export type EverydaySystem = (typeof everydaySystems)[number];

/** How to run a system. */
export interface Setup {
  /** The module with its `connect`, as `worker.mjs` imports it. */
  readonly client: string;
  readonly options: object;
  /** The command of its broker. */
  readonly server?: (port: number) => string[];
}

/** The system `release` from the folder of a built checkout or an installed package. */
export function baselineSetup(build: string): Setup {
  const library = pathToFileURL(resolve(build, "lib/index.js")).href;
  return { client: "./hearsay.mjs", options: { library, peer: { secret: createSecret() } } };
}

/** Builds or installs what a system needs. Its files go into the folder. */
export async function prepare(name: EverydaySystem, folder: string, progress: (line: string) => void): Promise<Setup> {
  if (name !== "nats" && name !== "redis" && name !== "mesh") {
    const library = name === "release" ? await buildRelease(lastRelease, join(folder, name)) : "../../lib/index.js";
    const peer = { secret: createSecret(), ...variants[name]!.peer };
    return { client: "./hearsay.mjs", options: { library, peer, publish: variants[name]!.publish } };
  }
  const [cert, key] = [join(folder, `${name}-cert.pem`), join(folder, `${name}-key.pem`)];
  const request = "req -x509 -newkey ed25519 -nodes -subj /CN=bench -addext subjectAltName=DNS:localhost,IP:127.0.0.1";
  execFileSync("openssl", [...request.split(" "), "-out", cert, "-keyout", key], { stdio: "pipe" });
  const options = { cert, key };
  if (name === "mesh") return { client: "./mesh.mjs", options };
  await installRivals(progress);
  const servers = {
    nats: (port: number) => [
      ...["nats-server", "--addr", "127.0.0.1", "--port", `${port}`],
      ...["--tls", "--tlscert", cert, "--tlskey", key],
    ],
    redis: (port: number) => [
      ...["redis-server", "--bind", "127.0.0.1", "--port", "0", "--tls-port", `${port}`, "--dir", folder],
      ...["--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no"],
      ...["--save", "", "--client-output-buffer-limit", "pubsub 0 0 0"],
    ],
  };
  return { client: `../rivals/everyday-${name}.mjs`, options, server: servers[name] };
}
