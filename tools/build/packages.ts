/** Handles the third-party packages that the build bundles into the library, the command line and the web pages. */
import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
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

/**
 * Gives the bundled Zod its own schema registry and settings. All copies of Zod 4 share them through `globalThis`, so
 * our schemas would appear in the application's OpenAPI document, and our locale would replace its own.
 */
export function privateZod(): Plugin {
  const globals = "\0zod-globals";
  return {
    name: "private-zod",
    resolveId: { filter: { id: /^\0zod-globals$/ }, handler: () => globals },
    load: { filter: { id: /^\0zod-globals$/ }, handler: () => "export const zodGlobals = {};" },
    transform: {
      filter: { id: /[/\\]node_modules[/\\]zod[/\\]/, code: "__zod_" },
      handler: (code) =>
        `import { zodGlobals } from ${JSON.stringify(globals)};\n${code.replace(/\bglobalThis\b/g, "zodGlobals")}`,
    },
  };
}

/** Writes the full license text of each bundled package to one file. */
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

/**
 * Lists the packages of the license file as a CycloneDX bill of materials. `npm audit` does not see bundled packages,
 * but vulnerability scanners read this format.
 */
export function writeBillOfMaterials(): void {
  const titles = readFileSync(licensesFile, "utf8").matchAll(/^## (\S+) (\d\S+) \((.+)\)$/gm);
  const components = Array.from(titles, ([, name, version, expression]) => {
    const purl = `pkg:npm/${name!.replace("@", "%40")}@${version}`;
    return { type: "library", "bom-ref": purl, name, version, purl, licenses: [{ expression }] };
  });
  const bill = { bomFormat: "CycloneDX", specVersion: "1.5", version: 1, components };
  writeFileSync(`${folderOfAll}/sbom.cdx.json`, `${JSON.stringify(bill, undefined, 2)}\n`);
}

function addLicense(folder: string): void {
  const { name, version, license } = JSON.parse(readFileSync(`${folder}/package.json`, "utf8"));
  const title = `## ${name} ${version} (${license})\n`;
  const earlier = existsSync(licensesFile) ? readFileSync(licensesFile, "utf8") : "";
  if (earlier.includes(title)) return;
  // The Apache license also requires a copy of the package's NOTICE file.
  const files = readdirSync(folder).filter((file) => /^(?:licen[cs]e|notice)/i.test(file));
  if (!files.some((file) => /^licen/i.test(file)))
    throw new Error(`${name} has no license file, so it can't be bundled`);
  const texts = files.sort().map((file) => readFileSync(`${folder}/${file}`, "utf8").trim());
  mkdirSync(folderOfAll, { recursive: true });
  appendFileSync(licensesFile, `${title}\n${texts.join("\n\n")}\n\n`);
}
