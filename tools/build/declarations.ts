/**
 * Copies the type declarations that users need next to the entries, where compilers find them.
 *
 * The declarations for CommonJS refer to those for ES modules. So a `Peer` has the same type in both, and the package
 * has only one copy.
 */
import { readFileSync } from "node:fs";
import { appendFile, mkdir, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { basename, dirname, join, posix, resolve } from "node:path";
import type { Plugin } from "rolldown";
import { withLayer, withoutLayer } from "./layers.ts";
import { usedDeclarations } from "./used-declarations.ts";

const mainEntry = "index.d.ts";
const peerFile = "api/peer.d.ts";

/**
 * Plugin for a build of CommonJS entries.
 *
 * @param from - the folder with all declarations of the compiler
 * @param allEntries - the names of the entries of all builds, which share files, and need different parts of them
 */
export function declarations(from: string, allEntries: readonly string[]): Plugin {
  return {
    name: "declarations",
    async writeBundle({ dir = "." }, bundle) {
      const entries = Object.values(bundle).filter((file) => file.type === "chunk" && file.isEntry);
      const types = allEntries.map((name) => `${name}.d.ts`);
      await copyUsed(types, from, dir);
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

/** Copies the declarations of the entries, and those that they refer to. */
async function copyUsed(entries: readonly string[], from: string, to: string): Promise<void> {
  for (const [file, text] of usedDeclarations(entries, (path) => read(path, from))) {
    await mkdir(dirname(join(to, file)), { recursive: true });
    await writeFile(join(to, file), text);
  }
}

/** Applications can't call the constructor of `Peer`, and the types of its parameters lead to those of the whole core. */
function withoutParameters(text: string): string {
  const changed = text.replace(/(?<=constructor\()traits: PeerTraits, [^)]+/, "internal: never");
  if (changed === text) throw new Error(`${peerFile} no longer declares its constructor as expected`);
  return changed;
}

/** The text of a declaration file. All paths are those of the package, without layers. */
function read(file: string, folder: string): string {
  const compiled = withLayer(folder, file);
  const text = readFileSync(join(folder, compiled), "utf8");
  return (file === peerFile ? withoutParameters(text) : text).replace(
    /(?<=(?:from |import\()")(\.[^"]+)\.ts(?=")/g,
    (_path, name: string) => {
      // These paths are compared with the bundler's, which use forward slashes on every system.
      const imported = withoutLayer(posix.join(posix.dirname(compiled), name));
      return `${posix.relative(posix.dirname(file), imported).replace(/^(?!\.\.\/)/, "./")}.js`;
    },
  );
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
