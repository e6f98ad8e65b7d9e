/**
 * The package has all code twice, and a quarter of each copy is doc comments. Node.js, Bun, Deno and current bundlers
 * load the ES modules, which keep the library's. In the CommonJS copy, the modules behind the public classes go
 * without: their names, layout and inline comments stay, and editors take their help from the declarations.
 */
import { relative } from "node:path";
import type { Plugin } from "rolldown";
import { parseSync } from "rolldown/utils";

const internal =
  /^src\/(?:core|classic|seed|wire|compat|net|storage|sim|http|observe|api\/[^/]+|(?:queue|redis|bullmq)(?!\/index\.ts))\//;

/** The modules that only the command line runs. No program can import them, so they go without in every copy. */
export const commandLineOnly: RegExp = /^src\/(?:cli|sim\/checker)\//;

/** Plugin that drops the doc comments of these modules. Default: the internal ones. */
export function shortenInternals(modules: RegExp = internal): Plugin {
  return {
    name: "shorten-internals",
    transform(code, id) {
      if (!modules.test(relative(".", id).replaceAll("\\", "/"))) return null;
      // An annotation such as `@__PURE__` or `@license` is meant for a bundler.
      const docs = parseSync(id, code).comments.filter(
        ({ type, value }) => type === "Block" && value.startsWith("*") && !/[@#]__|@license|@preserve/.test(value),
      );
      return docs.reduceRight((rest, { start, end }) => rest.slice(0, start) + rest.slice(end), code);
    },
  };
}
