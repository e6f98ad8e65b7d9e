/** Puts the dashboard's files into a module, in the place of `src/operate/http/dashboard-files.ts`. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative, sep } from "node:path";
import { brotliCompressSync } from "node:zlib";
import type { Plugin } from "rolldown";

const folder = "lib/web";
/** CommonJS, because both formats can load that, and the package then has one copy. */
const moduleFile = "lib/chunks/dashboard-files.cjs";

/** Writes the module from the built dashboard. It ends up in applications' bundles, so the files are compressed. */
export function writeDashboardModule(): void {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const files = entries.map(({ parentPath, name }) => {
    const file = join(parentPath, name);
    const path = `/${relative(folder, file).split(sep).join("/")}`;
    return [path, brotliCompressSync(readFileSync(file)).toString("base64")];
  });
  mkdirSync("lib/chunks", { recursive: true });
  writeFileSync(moduleFile, `module.exports = ${JSON.stringify(Object.fromEntries(files.sort()), undefined, 1)};\n`);
}

/** Plugin that lets the bundles load that module. */
export function embedDashboard(): Plugin {
  return {
    name: "embed-dashboard",
    resolveId: {
      filter: { id: /^\.\/dashboard-files\.ts$/ },
      // All files that load it are one folder below `lib`.
      handler: () => ({ id: moduleFile.replace("lib/", "../"), external: true }),
    },
  };
}
