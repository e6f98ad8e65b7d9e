/** The systems that run a fleet, and what must be there before they do. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { prepare, type Setup } from "../everyday/systems.js";

/** The systems that can be chosen by name. */
export const fleetSystems = ["hearsay", "nats", "mesh"] as const;
/** `baseline` is a second build of Hearsay. */
export type FleetSystem = (typeof fleetSystems)[number] | "baseline";

/** The folder of this checkout. */
export const ownBuild = fileURLToPath(new URL("../../", import.meta.url));

/**
 * Hearsay from the folder of a built checkout or an installed package, with a secret of its `hearsay secret`.
 *
 * @param peerOptions - further options of `createPeer`
 */
export function hearsaySetup(build: string, peerOptions: object = {}): Setup {
  const library = resolve(build, "lib/index.js");
  const command = [resolve(build, "lib/cli/main.js"), "secret"];
  const secret = execFileSync(process.execPath, command, { encoding: "utf8", stdio: "pipe" }).trim();
  const options = { library: pathToFileURL(library).href, peer: { secret, ...peerOptions } };
  return { client: "./hearsay.mjs", options };
}

/** NATS with TLS. Installs its client, and writes its certificate into the folder. */
export async function natsSetup(folder: string, progress: (line: string) => void): Promise<Setup> {
  return { ...(await prepare("nats", folder, progress)), client: "../rivals/fleet-nats.mjs" };
}

/** The bare mesh, with a new key. */
export function meshSetup(): Setup {
  return { client: "./mesh.mjs", options: { key: randomBytes(32).toString("hex") } };
}
