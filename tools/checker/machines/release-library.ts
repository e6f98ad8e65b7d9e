/** The library of the last release, for `--upgrade-from`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { lastRelease } from "../../build/release.ts";
import { resolveCommit } from "../compare/commits.ts";
import { bundleCommit } from "../compare/sources.ts";
import type { Edit } from "../edits.ts";
import type { LibraryWithQueues } from "../queues/simulate.ts";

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

/**
 * Release 2.0 asks its driver for how long it has not been blocked, which today's simulator does not track. Without an
 * answer it sends no nudges or copies, as on Bun and Deno.
 */
const withoutLossReports: Edit = { file: "src/sim/virtual-peer.ts", from: "effects.responsiveMs!()", to: "0" };

/**
 * Bundles the last release's library into a folder. Its checker and its virtual network are left out: they would not know what
 * today's plans ask for, and a difference between two simulators would look like one between two versions.
 *
 * @returns the URL of the bundle
 * @throws Error if the clone lacks the release's commit
 */
export async function bundleRelease(folder: string): Promise<string> {
  const exports = Object.entries(files).map(([name, file]) => (file === undefined ? name : { name, file }));
  exports.push("DirectoryStorage", "VirtualDirectory", "recoverQueue", "deleteQueue", "openKeys", "openShards");
  const script = join(folder, "release.mjs");
  writeFileSync(script, await bundleCommit(resolveCommit(lastRelease.version).hash, exports, [withoutLossReports]));
  return pathToFileURL(script).href;
}
