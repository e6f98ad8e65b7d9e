/**
 * Builds the documentation site from docs/, into tools/site/dist. `npm run site -- --base /hearsay/` builds it for a folder of a server.
 *
 * VitePress reads from tools/site/pages, where this program puts
 * - the first page,
 * - the Markdown of docs/, with its links as the site needs them, and with links from public names to the reference,
 * - a page for each other file of the repository that a page links to,
 * - the reference: the types in lib/, the help of the commands, the routes and the metrics,
 * - the playground, as `npm run build` has made it.
 */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, extname, join, relative } from "node:path/posix";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { checkLinks } from "./check-links.mjs";
import { checkSearch } from "./check-search.mjs";
import { firstPage } from "./first-page.mjs";
import { withNameLinks } from "./name-links.mjs";
import { writeTypes } from "./types.mjs";

const { base = "/" } = parseArgs({ options: { base: { type: "string" } } }).values;

// All paths below are relative, with forward slashes, as in links.
process.chdir(fileURLToPath(new URL("../..", import.meta.url)));
const pages = "tools/site/pages";
for (const built of ["lib/index.d.ts", "lib/playground/index.html"]) {
  if (!existsSync(built)) throw new Error(`${built} is missing: run npm run build first`);
}
rmSync(pages, { recursive: true, force: true });

// This bypasses node_modules/.bin, because Windows can start those files only in a shell.
const node = (...args) => execFileSync(process.execPath, args, { stdio: "inherit" });
const reference = await writeTypes(join(pages, "reference/types"));
node("tools/build/reference/main.ts", join(pages, "reference"));

const files = readdirSync("docs", { recursive: true, withFileTypes: true })
  .filter((entry) => entry.isFile())
  .map((entry) => join(entry.parentPath.replaceAll("\\", "/"), entry.name));
/** The files that need a page. Linked files are added during the iteration. */
const wanted = new Set(files);
for (const path of wanted) {
  const page = join(pages, placeOf(path));
  mkdirSync(dirname(page), { recursive: true });
  if (extname(path) === ".md") writeFileSync(page, manualPage(path));
  else if (!path.startsWith("docs/")) writeFileSync(page, sourcePage(path));
  else cpSync(path, page);
}
writeFileSync(join(pages, "index.md"), firstPage());
// Pages link to this file by its URL, so it keeps its name.
cpSync("docs/internals/protocol-vectors.json", join(pages, "public/internals/protocol-vectors.json"));
cpSync("lib/playground", join(pages, "public/playground"), { recursive: true });
// The playground and the tutorial link to this page, which elsewhere only says where the manual is.
writeFileSync(
  join(pages, "public/playground/manual.html"),
  '<!doctype html><html lang="en"><title>The manual</title><meta http-equiv="refresh" content="0; url=../contents.html">',
);
cpSync("web/public/icon.svg", join(pages, "public/icon.svg"));

node("tools/site/node_modules/vitepress/bin/vitepress.js", "build", "tools/site", "--base", base);
checkLinks(base);
await checkSearch();

/** Maps a path in the repository to its path on the site. */
function placeOf(path) {
  if (path === "docs/README.md") return "contents.md";
  if (path.startsWith("docs/")) return path.slice("docs/".length).replace(/README\.md$/, "index.md");
  return `source/${path}${extname(path) === ".md" ? "" : ".md"}`;
}

function manualPage(path) {
  const markdown = withLinks(readFileSync(path, "utf8"), path);
  // The specification has names of its own, and the changelog those of earlier releases.
  const isManual = path.startsWith("docs/") && !path.startsWith("docs/internals/");
  return isManual ? withNameLinks(markdown, path.slice("docs/".length), reference) : markdown;
}

/** Links to other files of the repository become links between pages. Code stays as it is. */
function withLinks(markdown, path) {
  return markdown.replace(/^ *```[\s\S]*?^ *```$|\]\((?!\w+:|#)([^)#]+)/gm, (text, target) => {
    if (target === undefined) return text;
    const file = join(dirname(path), target);
    // VitePress reports a link to a file that is not there.
    if (!existsSync(file)) return text;
    wanted.add(file);
    return `](${relative(dirname(placeOf(path)), placeOf(file))}`;
  });
}

function sourcePage(path) {
  if (statSync(path).isDirectory()) {
    const list = readdirSync(path).map((name) => `- [${name}](${basename(path)}/${name})\n`);
    return withLinks(`# ${path}\n\n${list.join("")}`, path);
  }
  // Highlighting thousands of lines of tests would take longer than building all other pages.
  const language = path.startsWith("examples/") ? "ts" : "text";
  const code = `\`\`\`\`${language}\n${readFileSync(path, "utf8")}\`\`\`\`\n`;
  return `---\nsearch: false\n---\n# ${path}\n\n${code}`;
}
