/** Bundles the sources for the checker. That takes a second, and allows changes that must not be in the product. */
import { relative } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "rolldown";
import { applyEdits, type Edit } from "./edits.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const watcher = fileURLToPath(new URL("rate-limits.ts", import.meta.url));
/** The name that a rate limit is assigned to, and its construction, which may be the default of a map's entry. */
const rateLimit =
  /(\w+)((?: =|:) (?:\S+\.getOrInsertComputed\([^()]*\(\) => )?(?:[^=:\n]*\?\? )?)(new (?:TokenBucket|Throttle)\([^()]*\))/g;

/**
 * Writes one module with all that the entry imports. Each rate limit of the core in it reports its exhaustion.
 *
 * @param entry - a path from the root of the repository
 * @returns the names of those rate limits
 */
export async function bundle(entry: string, file: string, edits: readonly Edit[] = []): Promise<string[]> {
  const limits: string[] = [];
  const unpatched = new Set(edits.map((edit) => edit.file));
  const transform = (source: string, id: string): string => {
    const path = relative(root, id).replaceAll("\\", "/");
    const code = applyEdits(path, source, edits);
    unpatched.delete(path);
    // The bundle is in a temporary folder, from which no package can be found.
    if (path.startsWith("tools/")) return code.replaceAll("import.meta.url", JSON.stringify(pathToFileURL(id)));
    const count = path.startsWith("src/protocol/core/")
      ? (code.match(/new (?:TokenBucket|Throttle)\(/g)?.length ?? 0)
      : 0;
    if (count === 0) return code;
    if (code.match(rateLimit)?.length !== count) throw new Error(`a rate limit in ${path} is not assigned to a name`);
    const watched = code.replace(rateLimit, (_all, name: string, operator: string, construction: string) => {
      limits.push(`${path.slice("src/protocol/core/".length)} ${name}`);
      return `${name}${operator}watchLimit("${limits.at(-1)}", ${construction})`;
    });
    return `import { watchLimit } from ${JSON.stringify(watcher)};${watched}`;
  };
  await build({
    cwd: root,
    input: entry,
    platform: "node",
    checks: { pluginTimings: false },
    plugins: [{ name: "checker", transform }],
    output: { file },
  });
  for (const path of unpatched) throw new Error(`cannot patch ${path}: ${entry} does not import it`);
  return limits.sort();
}
