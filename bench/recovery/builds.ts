/** The versions of the library that take turns in the benchmark. */
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "rolldown";
import type { ActorBuild } from "../../test/peer/net/actors.ts";
import { sourceIn } from "../../tools/build/layers.ts";
import { buildRelease, hasRelease, lastRelease } from "../../tools/build/release.ts";
import { BenchError } from "../harness/workspace.ts";

/** One version of the library, ready for the scenes. */
export interface Build extends ActorBuild {
  /** The URL of the module that `import "hearsay"` loads. */
  readonly library: string;
}

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Bundles the current checkout into a folder. */
export function currentBuild(folder: string): Promise<Build> {
  return bundleActor(root, folder);
}

/** Builds the last release from Git's history, in a folder. */
export async function releaseBuild(folder: string): Promise<Build> {
  if (!hasRelease(lastRelease))
    throw new BenchError(`this clone lacks release ${lastRelease.version}: run git fetch --unshallow`);
  await buildRelease(lastRelease, folder);
  return bundleActor(folder, join(folder, "actor"));
}

/** The actor crashes its peer, which the package does not offer. So it is bundled with the sources of a checkout. */
async function bundleActor(checkout: string, dir: string): Promise<Build> {
  const resolveId = (id: string): string | undefined => sourceIn(checkout, id);
  await build({
    cwd: root,
    input: { actor: "test/peer/net/actor.ts", program: "test/peer/net/actor-process.ts" },
    platform: "node",
    resolve: { modules: [join(root, "node_modules")] },
    plugins: [{ name: "sources", resolveId }],
    output: { dir, entryFileNames: "[name].mjs", chunkFileNames: "[name]-[hash].mjs" },
  });
  const { Actor } = await import(pathToFileURL(join(dir, "actor.mjs")).href);
  return { Actor, program: join(dir, "program.mjs"), library: pathToFileURL(join(checkout, "lib/index.js")).href };
}
