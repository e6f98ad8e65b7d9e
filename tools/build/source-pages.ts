/** Adds pages with source code to the build, so that readers of a page can see its code on any web server. */
import { readFileSync } from "node:fs";
import type { Plugin } from "rolldown";

/**
 * Adds a page for each file to the folder `code`. Its name is the path with dashes.
 *
 * @param script - the path of a module that each page runs
 */
export function sourcePages(paths: readonly string[], script: string): Plugin {
  let chunk = "";
  return {
    name: "source-pages",
    buildStart() {
      chunk = this.emitFile({ type: "chunk", id: script });
    },
    generateBundle() {
      for (const path of new Set(paths)) {
        const source = pageOf(path, this.getFileName(chunk));
        this.emitFile({ type: "asset", fileName: `code/${path.replaceAll("/", "-")}.html`, source });
      }
    },
  };
}

function pageOf(path: string, script: string): string {
  const code = readFileSync(path, "utf8").replaceAll("&", "&amp;").replaceAll("<", "&lt;");
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${path}</title>
<link rel="icon" href="../icon.svg" type="image/svg+xml">
<script type="module" src="../${script}"></script>
<h1>${path}</h1>
<pre>${code}</pre>
</html>
`;
}
