/** Bundles chosen exports of a commit or of the working tree, straight from the sources. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { build, type Plugin } from "esbuild";
import { applyEdits, type Edit } from "../edits.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
/** Where exports are looked for. */
const sourceFolders = ["src", "tools/checker"];

/** The name of an export. If several files export that name, the name of the right file comes with it. */
export type Export = string | { readonly name: string; readonly file: string };

/** Returns the bundled code of the working tree, including uncommitted changes. */
export function bundleWorkingTree(exports: readonly Export[], edits: readonly Edit[] = []): Promise<string> {
  return bundleSources(root, exports, edits);
}

/** Returns the bundled code of a commit. It uses the packages that are installed now. */
export async function bundleCommit(
  commit: string,
  exports: readonly Export[],
  edits: readonly Edit[] = [],
): Promise<string> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "hearsay-sources-")));
  try {
    const paths = [...sourceFolders, "package.json", "tsconfig.json"];
    execFileSync("git", ["archive", "--output", join(folder, "sources.tar"), commit, ...paths], { cwd: root });
    execFileSync("tar", ["-xf", "sources.tar"], { cwd: folder });
    return await bundleSources(folder, exports, edits);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function bundleSources(folder: string, exports: readonly Export[], edits: readonly Edit[]): Promise<string> {
  // An edit of a file that has moved would never be applied, and the build would run without it.
  for (const { file } of edits) {
    if (!existsSync(join(folder, file)))
      throw new Error(`${file} cannot be edited, because these sources have no such file`);
  }
  const patch: Plugin = {
    name: "patch",
    setup: (bundler) =>
      bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => ({
        contents: applyEdits(relative(folder, path).replaceAll("\\", "/"), readFileSync(path, "utf8"), edits),
        loader: "ts",
      })),
  };
  const { outputFiles } = await build({
    stdin: { contents: entryOf(folder, exports), resolveDir: folder },
    nodePaths: [join(root, "node_modules")],
    bundle: true,
    write: false,
    platform: "node",
    format: "esm",
    target: "node26",
    // Drops comments and paths, so that a change to them alone reuses the cached results.
    minifyWhitespace: true,
    legalComments: "none",
    plugins: edits.length > 0 ? [patch] : [],
  });
  return outputFiles[0]!.text;
}

/** Finds each export by its name, because its file may have moved between the two commits. */
function entryOf(folder: string, exports: readonly Export[]): string {
  const files = sourceFolders
    .map((name) => join(folder, name))
    .flatMap((path) => readdirSync(path, { recursive: true, encoding: "utf8" }).map((name) => join(path, name)))
    .filter((path) => path.endsWith(".ts"))
    .map((path) => ({ path, source: readFileSync(path, "utf8") }));
  const lines = exports.map((wanted) => {
    const { name, file } = typeof wanted === "string" ? { name: wanted, file: undefined } : wanted;
    const declaration = new RegExp(`^export (?:async )?(?:function|class|const) ${name}\\b`, "m");
    const found = files.filter(
      ({ path, source }) => (file === undefined || file === basename(path)) && declaration.test(source),
    );
    if (found.length !== 1)
      throw new Error(`exactly one file in ${sourceFolders.join(" or ")} must export ${name}, but ${found.length} do`);
    return `export { ${name} } from ${JSON.stringify(found[0]!.path)};`;
  });
  return lines.join("\n");
}
