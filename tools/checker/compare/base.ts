/** The commit that the working tree is compared with. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { bundleCommit } from "../../fingerprint/build.js";
import { resolveCommit } from "../../fingerprint/commits.js";
import type { Plan } from "../common/plan.js";
import { isAtLeast } from "../common/release.js";
import type { LibraryWithQueues } from "../queues/simulate.js";
import type { OtherLibrary } from "../simulator.js";

/** The exports that make up a library. If several files export a name, its entry says which file to use. */
const files: Readonly<Record<Exclude<keyof LibraryWithQueues, "release">, string | undefined>> = {
  VirtualPeer: undefined,
  AnswerError: undefined,
  ownTags: undefined,
  peerConfig: undefined,
  openQueue: "open-queue.ts",
  localQueues: undefined,
  SeedCore: undefined,
  seedDefaults: "seed-core.ts",
  virtualClassicSide: undefined,
  messageBytes: undefined,
  trustingSignatures: undefined,
};

/** The bundled library of a commit. */
export interface Base extends OtherLibrary {
  /** As the user has given it. */
  readonly name: string;
  readonly hash: string;
}

/**
 * Bundles a commit's library into a folder. Its checker and its virtual network are left out: they would not know what
 * today's plans ask for, and a difference between two simulators would look like one between two versions.
 *
 * @param more - further names to export
 * @throws Error if the commit is unknown, or too old
 */
export async function buildBase(name: string, folder: string, more: readonly string[] = []): Promise<Base> {
  const { hash, version = "0" } = resolveCommit(name);
  if (!isAtLeast("0.5", version)) throw new Error(`${name} is too old: plans need release 0.5 or later`);
  const exports = Object.entries(files).map(([name, file]) => (file === undefined ? name : { name, file }));
  const script = join(folder, "base.mjs");
  writeFileSync(script, await bundleCommit(hash, [...exports, ...more]));
  // A version that supports everything in the plans is treated as current, so that equal behavior gives equal runs.
  const release = isAtLeast("0.6", version) ? undefined : version;
  return { name, hash, url: pathToFileURL(script).href, release };
}

/** Release 0.5 lacks the newer features of queues, and can't tell whose file it has opened. */
export function canRun(base: Pick<Base, "release">, { features, slots }: Plan): boolean {
  return (
    isAtLeast("0.6", base.release) || (features === undefined && slots.every(({ volume }) => volume === undefined))
  );
}
