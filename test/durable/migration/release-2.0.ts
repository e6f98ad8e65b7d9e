/** The code of release 2.0, which writes the files that the migration reads, and knows what is in them. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { hasRelease, releases } from "../../../tools/build/release.ts";
import { bundleCommit } from "../../../tools/checker/compare/sources.ts";

const exports = [
  ...["createTestNetwork", "diskOf", "openKeys", "deleteQueue", "recoverQueue", "fileNameOf"],
  ...["asFileBytes", "readHead"],
  { name: "openQueue", file: "index.ts" },
  { name: "load", file: "load.ts" },
  { name: "Store", file: "store.ts" },
];

async function bundled() {
  const folder = mkdtempSync(join(tmpdir(), "hearsay-release-"));
  try {
    writeFileSync(join(folder, "release.mjs"), await bundleCommit(releases["2.0"].commit, exports));
    return await import(pathToFileURL(join(folder, "release.mjs")).href);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Undefined in a clone without the history. */
export const release = hasRelease(releases["2.0"]) ? await bundled() : undefined;
