import { existsSync, readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/**
 * Follows every link and picture of the built pages. VitePress checks neither anchors, nor the navigation.
 *
 * @param base - the site's path on its server, such as `/hearsay/`
 * @throws if a file or an anchor is missing
 */
export function checkLinks(base) {
  const dist = fileURLToPath(new URL("dist/", import.meta.url));
  const names = readdirSync(dist, { recursive: true }).map((name) => name.replaceAll("\\", "/"));
  const pages = new Map(
    names.filter((name) => name.endsWith(".html")).map((name) => [name, readFileSync(dist + name, "utf8")]),
  );
  const broken = new Set();
  for (const [name, html] of pages) {
    // The playground is an application, with tests of its own.
    if (name.startsWith("playground/")) continue;
    for (const [, target] of html.matchAll(/<(?:a|img)\b[^>]*? (?:href|src)="(?!\w+:)([^"]*)"/g)) {
      const { pathname, hash } = new URL(target, `https://site${base}${name}`);
      const file = decodeURIComponent(pathname.replace(/\/$/, "/index.html").slice(base.length));
      const hasAnchor = hash === "" || pages.get(file)?.includes(` id="${decodeURIComponent(hash.slice(1))}"`);
      if (!pathname.startsWith(base) || !existsSync(dist + file) || !hasAnchor) broken.add(`${name}: ${target}`);
    }
  }
  if (broken.size > 0) throw new Error(`the site has broken links:\n${[...broken].join("\n")}`);
}
