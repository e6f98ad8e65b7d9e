/**
 * Minifies the package's JavaScript. It is there twice, as ES modules and as CommonJS, and is most of the package.
 */
import { relative } from "node:path";
import type { Plugin, RenderedChunk } from "rolldown";
import { minifySync, parseSync, Visitor } from "rolldown/utils";
import { packageNameOf } from "./packages.js";

/** Plugin that removes spaces and shortens local names. Functions and classes keep their names, for stack traces. */
export function compact(): Plugin {
  return {
    name: "compact",
    renderChunk(code, chunk, { format }) {
      const isThirdParty = chunk.moduleIds.length > 0 && chunk.moduleIds.every((id) => packageNameOf(id));
      const keepNames = { function: !isThirdParty, class: true };
      const small = minifySync(chunk.fileName, code, {
        module: format === "es",
        // Statements are not joined, so that each can have a line of its own.
        compress: { target: "node20", keepNames, sequences: isThirdParty, joinVars: isThirdParty },
        mangle: { toplevel: true, keepNames },
      });
      if (small.errors.length > 0) this.error(`${chunk.fileName} can't be minified: ${small.errors[0]!.message}`);
      const text = isThirdParty ? small.code : withLineBreaks(chunk.fileName, small.code);
      return `${text}\n${origins(chunk)}`;
    },
  };
}

/** Puts each statement on its own line. Node.js prints the whole line that threw an uncaught error. */
function withLineBreaks(fileName: string, code: string): string {
  const starts = new Set([0]);
  const add = ({ body }: { readonly body: readonly { readonly start: number }[] }): void => {
    for (const { start } of body) starts.add(start);
  };
  new Visitor({ Program: add, BlockStatement: add, ClassBody: add }).visit(parseSync(fileName, code).program);
  const sorted = [...starts].sort((a, b) => a - b);
  return sorted.map((start, at) => code.slice(start, sorted[at + 1])).join("\n");
}

/** Comments that name the source files and the packages in a chunk. */
function origins({ moduleIds }: RenderedChunk): string {
  const paths = moduleIds.map((id) => relative(".", id).replaceAll("\\", "/"));
  const lines = paths.filter((path) => path.startsWith("src/"));
  const packages = new Set(moduleIds.flatMap((id) => packageNameOf(id) ?? []));
  if (packages.size > 0) lines.push(`${[...packages].join(", ")}: see ../THIRD-PARTY-LICENSES.md`);
  return lines.map((line) => `// ${line}\n`).join("");
}
