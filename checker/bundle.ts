/** Bundles the sources for the checker. That takes a second, and allows changes that must not be in the product. */
import { relative } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "rolldown";
import type { PlantedBug } from "./planted-bugs.js";

const root = fileURLToPath(new URL("..", import.meta.url));
const watcher = fileURLToPath(new URL("rate-limits.ts", import.meta.url));
/** The name that a rate limit is assigned to, and its construction. */
const rateLimit = /(\w+)((?: =|:) (?:[^=:\n]*\?\? )?)(new (?:TokenBucket|Throttle)\([^()]*\))/g;

/**
 * Writes one module with all that the entry imports. Each rate limit of the core in it reports its exhaustion.
 *
 * @param entry - a path from the root of the repository
 * @returns the names of those rate limits
 */
export async function bundle(entry: string, file: string, bug?: PlantedBug): Promise<string[]> {
  const limits: string[] = [];
  const unplanted = new Set(bug?.edits);
  const transform = (source: string, id: string): string => {
    const path = relative(root, id).replaceAll("\\", "/");
    let code = source;
    for (const edit of unplanted) {
      if (edit.file === path && code.split(edit.from).length === 2 && unplanted.delete(edit))
        code = code.replace(edit.from, () => edit.to);
    }
    const count = path.startsWith("src/core/") ? (code.match(/new (?:TokenBucket|Throttle)\(/g)?.length ?? 0) : 0;
    if (count === 0) return code;
    if (code.match(rateLimit)?.length !== count) throw new Error(`a rate limit in ${path} is not assigned to a name`);
    const watched = code.replace(rateLimit, (_all, name: string, operator: string, construction: string) => {
      limits.push(`${path.slice("src/core/".length)} ${name}`);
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
  for (const { file: path, from } of unplanted) throw new Error(`${path} must contain this exactly once: ${from}`);
  return limits.sort();
}
