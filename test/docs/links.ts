import { readFileSync } from "node:fs";
import { dirname, join } from "node:path/posix";
import { anchorOf } from "../../tools/build/anchors.ts";

/** A page without its blocks of code. */
export const proseOf = (path: string) => readFileSync(path, "utf8").replace(/^ *```[\s\S]*?^ *```$/gm, "");

/** The anchors of a page's headings. A repeated heading gets a numeric suffix. */
export function anchorsOf(path: string): Set<string> {
  const anchors = new Set<string>();
  for (const [, heading] of proseOf(path).matchAll(/^#+ (.+)$/gm)) {
    const anchor = anchorOf(heading!.replace(/\[([^\]]*)\]\([^)]*\)/g, "$1"));
    let unique = anchor;
    for (let number = 1; anchors.has(unique); number++) unique = `${anchor}-${number}`;
    anchors.add(unique);
  }
  return anchors;
}

/** The links in these pages whose file or heading is missing. */
export function deadLinks(paths: readonly string[], exists: (file: string) => boolean): string[] {
  return paths.flatMap((path) =>
    [...proseOf(path).matchAll(/\]\((?!\w+:)([^)#]*)(?:#([^)]*))?\)/g)]
      .filter(([, target, anchor]) => {
        const file = target === "" ? path : join(dirname(path), target!);
        return !exists(file) || (anchor !== undefined && !anchorsOf(file).has(anchor));
      })
      .map(([link]) => `${path}: ${link}`),
  );
}
