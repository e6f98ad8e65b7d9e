/**
 * Handles third-party packages in the build. The command line and the pages include them, so that users need not
 * install them.
 */
import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { isAbsolute } from "node:path";
import type { Plugin } from "rolldown";

const folderOfAll = "lib";
const licensesFile = `${folderOfAll}/THIRD-PARTY-LICENSES.md`;

/** Whether an import names a package. Bundlers also ask about resolved paths, which begin with a drive on Windows. */
export function isPackage(specifier: string): boolean {
  return !specifier.startsWith(".") && !isAbsolute(specifier);
}

/** The folder of the package that a module belongs to. It has forward slashes on every system. */
function packageFolderOf(id: string): string | undefined {
  return /(?:\b[A-Za-z]:)?(?:\/.*)?\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(id.replaceAll("\\", "/"))?.[0];
}

/** The name of the package that a module belongs to. The project's own modules have none. */
export function packageNameOf(id: string): string | undefined {
  return packageFolderOf(id)?.replace(/.*\/node_modules\//, "");
}

/** Whether the bundler has generated a module for a package's `require` of a module of Node.js. */
export function isRequireShim(id: string): boolean {
  return id.includes("builtin:esm-external-require-");
}

/**
 * Leaves out the parts of prom-client that Hearsay does not use. One of them loads `node:cluster` late on purpose,
 * because some application servers forbid it, and the bundle would load it at once.
 */
export function withoutUnusedParts(): Plugin {
  return {
    name: "without-unused-parts",
    load: {
      filter: { id: /prom-client[/\\]lib[/\\](?:cluster|pushgateway)\.js$/ },
      handler: () => "module.exports = undefined;",
    },
  };
}

/** Writes the licence of each bundled package to one file. */
export function licenses(): Plugin {
  return {
    name: "licenses",
    generateBundle(_options, bundle) {
      const ids = Object.values(bundle).flatMap((file) => (file.type === "chunk" ? file.moduleIds : []));
      const folders = new Set(ids.flatMap((id) => packageFolderOf(id) ?? []));
      for (const folder of [...folders].sort()) addLicense(folder);
    },
  };
}

function addLicense(folder: string): void {
  const { name, version, license } = JSON.parse(readFileSync(`${folder}/package.json`, "utf8"));
  const title = `## ${name} ${version} (${license})\n`;
  const earlier = existsSync(licensesFile) ? readFileSync(licensesFile, "utf8") : "";
  if (earlier.includes(title)) return;
  const file = readdirSync(folder).find((name) => /^licen[cs]e/i.test(name));
  if (file === undefined) throw new Error(`${name} has no licence file, and can't be given to others without`);
  mkdirSync(folderOfAll, { recursive: true });
  appendFileSync(
    licensesFile,
    `${title}\n${withoutRepeats(readFileSync(`${folder}/${file}`, "utf8").trim(), earlier)}\n\n`,
  );
}

/** Refers to terms that the file has already, word for word. The copyright notice around them stays. */
function withoutRepeats(license: string, earlier: string): string {
  const words = (text: string) => text.replace(/\s+/g, " ");
  const standardTerms =
    /Permission (?:is hereby|to use).*?SOFTWARE\.|TERMS AND CONDITIONS.*?END OF TERMS AND CONDITIONS/s;
  return license.replace(standardTerms, (terms) => {
    const first = earlier.split(/^## /m).find((section) => words(section).includes(words(terms)));
    return first === undefined ? terms : `[The same terms as printed above for ${first.split("\n")[0]}.]`;
  });
}
