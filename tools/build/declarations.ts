/**
 * Copies the type declarations that users need next to the entries, where compilers find them.
 *
 * The declarations for CommonJS refer to those for ES modules. So a `Peer` has the same type in both, and the package
 * has only one copy.
 */
import { appendFile, mkdir, readFile, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { basename, dirname, join, posix, resolve } from "node:path";
import type { Plugin } from "rolldown";
import { withLayer, withoutLayer } from "./layers.ts";

const mainEntry = "index.d.ts";

/** Plugin for the build of CommonJS entries. `from` is the folder with all declarations of the compiler. */
export function declarations(from: string): Plugin {
  return {
    name: "declarations",
    async writeBundle({ dir = "." }, bundle) {
      const entries = Object.values(bundle).filter((file) => file.type === "chunk" && file.isEntry);
      const types = entries.map(({ fileName }) => fileName.replace(/\.cjs$/, ".d.ts"));
      await copyReached(types, from, dir);
      for (const file of types) if (file !== mainEntry) await appendFile(join(dir, file), importOfMainEntry(file));
      for (const { fileName } of entries) {
        const exported: object = createRequire(import.meta.url)(resolve(dir, fileName));
        const text = referringTo(exported, basename(fileName, ".cjs"));
        await writeFile(join(dir, fileName.replace(/\.cjs$/, ".d.cts")), text);
      }
    },
  };
}

/**
 * A program's declarations can name a type only through an entry that the compiler has loaded. Every entry hands out types
 * of the main one, which the program itself may not import.
 */
function importOfMainEntry(file: string): string {
  return `import "${posix.relative(posix.dirname(file), "index.js")}";\n`;
}

/** Copies the declaration files of the entries, and all files that these import. */
async function copyReached(entries: readonly string[], from: string, to: string): Promise<void> {
  const reached = new Set(entries);
  for (const file of reached) {
    const [text, needed] = await read(file, from);
    for (const imported of needed) reached.add(imported);
    await mkdir(dirname(join(to, file)), { recursive: true });
    await writeFile(join(to, file), text);
  }
}

/** The text of a declaration file, and the files that it imports. All paths are those of the package, without layers. */
async function read(file: string, folder: string): Promise<[text: string, needed: string[]]> {
  const compiled = withLayer(folder, file);
  const needed: string[] = [];
  const text = (await readFile(join(folder, compiled), "utf8")).replace(
    /(?<=(?:from |import\()")(\.[^"]+)\.ts(?=")/g,
    (_path, name: string) => {
      // These paths are compared with the bundler's, which use forward slashes on every system.
      const imported = withoutLayer(posix.join(posix.dirname(compiled), name));
      needed.push(`${imported}.d.ts`);
      return `${posix.relative(posix.dirname(file), imported).replace(/^(?!\.\.\/)/, "./")}.js`;
    },
  );
  return [text, needed];
}

/** The type parameters of the exported generic classes, which an alias must repeat. */
const typeParameters: Readonly<Record<string, string>> = { GlobIndex: "<Value>" };

function referringTo(exported: object, name: string): string {
  const source = `from "./${name}.js" with { "resolution-mode": "import" };`;
  const lines = Object.entries(exported).flatMap(([name, value]) => {
    const isClass = typeof value === "function" && /^class\b/.test(Function.prototype.toString.call(value));
    const constant = `export declare const ${name}: typeof all.${name};`;
    const parameters = typeParameters[name] ?? "";
    return isClass ? [constant, `export type ${name}${parameters} = all.${name}${parameters};`] : [constant];
  });
  return [`import type * as all ${source}`, `export type * ${source}`, ...lines, ""].join("\n");
}
