/**
 * Builds the library of a release from Git's history, for tests and benchmarks that run it together with this version.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build, type Plugin } from "rolldown";

/** A release, and its commit. */
export interface Release {
  readonly version: string;
  readonly commit: string;
}

/** The releases whose files this version must open, in `test/released/`. The commit of 0.3 calls itself 0.2.0. */
export const releases = {
  "0.2": { version: "0.2", commit: "3c00bd75a825ce371e2ecb4af17f4c558d3fcffb" },
  "0.3": { version: "0.3", commit: "d916d63848e3e8e527a187f93e099a5bf24404a5" },
  "0.4": { version: "0.4", commit: "6429825070831b96403434ce2ac0596f3d81191c" },
  "0.5": { version: "0.5", commit: "b828f28153a4de5632311b695d65cda1b09a421e" },
  "0.6": { version: "0.6", commit: "2ecdaf70f680fd29a35762b4da1c7034a1776543" },
  "0.7": { version: "0.7", commit: "7af616d3dd0216977c73c9247d0bf35dd1cce340" },
  "0.8": { version: "0.8", commit: "ac63d35ccfd1d8f7ec643fb81ef79b32507a7e75" },
  "0.9": { version: "0.9", commit: "60b53a049944bac8df2f13f1000a738c8075dfac" },
  "1.0": { version: "1.0", commit: "8061c24f3b01dce720b13be31a2a7755ff8e9ab4" },
  "1.1": { version: "1.1", commit: "8de1ac14cb271f24fc0ce05a32b80a1b4bec29cf" },
  "1.2": { version: "1.2", commit: "891f7276a121692812242cfaca1c699edea3c041" },
  "2.0": { version: "2.0", commit: "bfee06cd6d99ef2d1773b4431d1b89ea1c3b7a04" },
} as const satisfies Record<string, Release>;

/** A release, and all later ones. */
export function releasesSince(version: keyof typeof releases): Release[] {
  const all: Release[] = Object.values(releases);
  return all.slice(all.indexOf(releases[version]));
}

/** The newest of the {@link releases}. It is the only one that this version is compared with, or shares a network with. */
export const lastRelease: Release = releases["2.0"];

const cwd = fileURLToPath(new URL("../..", import.meta.url));

/** False in a shallow clone, and in a copy without history. */
export function hasRelease({ commit }: Release): boolean {
  return spawnSync("git", ["cat-file", "-e", commit], { cwd }).status === 0;
}

/**
 * The entry points that tests and benchmarks use. The CLI is left out, so a package that only its commands import need
 * not stay installed.
 */
const input = {
  index: "src/index.ts",
  queue: "src/durable/queue/index.ts",
  keys: "src/durable/keys/index.ts",
  shards: "src/durable/shards/index.ts",
};

/**
 * A peer loads the code of queues and stores by a computed path, which fits only the package's layout. If nothing is
 * there, the peer runs without that code and says nothing. So the path is pointed at the entry `keys.js`.
 */
const storageNextToIndex: Plugin = {
  name: "storage-next-to-index",
  transform: {
    filter: { id: /[/\\]src[/\\]peer[/\\]load-storage\.ts$/ },
    handler(code) {
      const path = /\["\.\.", "durable", "keys", "hearsay-storage\.[jt]s"\]/;
      if (!path.test(code)) this.error("load-storage.ts of this release does not import as expected");
      return code.replace(path, '[".", "keys.js"]');
    },
  },
};

/**
 * Unpacks and bundles the {@link lastRelease} in a folder. Takes about a second.
 *
 * @returns the path of the module that `import "hearsay"` loads in that release. `queue.js`, `keys.js` and `shards.js`
 * are next to it
 * @throws Error if the history lacks the commit
 */
export async function buildRelease(release: Release, folder: string): Promise<string> {
  const { version, commit } = release;
  if (!hasRelease(release)) {
    throw new Error(`release ${version} is commit ${commit}, which this clone lacks: run git fetch --unshallow`);
  }
  mkdirSync(folder, { recursive: true });
  const paths = ["src", "package.json", "tsconfig.json"];
  const archive = execFileSync("git", ["archive", commit, ...paths], { cwd, maxBuffer: 2 ** 30 });
  execFileSync("tar", ["-x", "-C", folder], { input: archive });
  await build({
    cwd: folder,
    input,
    platform: "node",
    // As in the package, the libraries that it uses are bundled. The folder has none of its own.
    resolve: { modules: [join(cwd, "node_modules")] },
    checks: { pluginTimings: false },
    // The bundler would only warn of a package that is no longer installed, and the build would fail when it is loaded.
    onLog: (level, log, report) => report(log.code === "UNRESOLVED_IMPORT" ? "error" : level, log),
    plugins: [storageNextToIndex],
    output: { dir: "lib" },
  });
  return join(folder, "lib/index.js");
}
