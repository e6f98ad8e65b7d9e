/** The files that earlier releases wrote, as samples for fuzzers. */
import { readdirSync, readFileSync } from "node:fs";

/** The content of each file in `test/released/` whose path matches. */
export function releasedFiles(pattern: RegExp): Buffer[] {
  const paths = readdirSync("test/released", { recursive: true, encoding: "utf8" }).filter((path) =>
    pattern.test(path),
  );
  if (paths.length === 0) throw new Error(`no released file matches ${pattern}`);
  return paths.sort().map((path) => readFileSync(`test/released/${path}`));
}
