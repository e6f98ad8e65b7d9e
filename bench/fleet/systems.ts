/** The systems that can run a fleet, and their setup. */
import { execFileSync } from "node:child_process";
import { resolve } from "node:path";
import { buildSetup, type Setup } from "../systems/setup.ts";

/** The systems that can be chosen by name. */
export const fleetSystems = ["hearsay", "nats", "mesh"] as const;
/** `baseline` is a second build of Hearsay. */
export type FleetSystem = (typeof fleetSystems)[number] | "baseline";

/**
 * Hearsay from the folder of a built checkout or an installed package, with a secret of its `hearsay secret`.
 *
 * @param peerOptions - further options of `createPeer`
 */
export function hearsaySetup(build: string, peerOptions: object = {}): Setup {
  const command = [resolve(build, "lib/cli/main.js"), "secret"];
  const secret = execFileSync(process.execPath, command, { encoding: "utf8", stdio: "pipe" }).trim();
  return buildSetup(build, { peer: { secret, ...peerOptions } });
}
