import { readFileSync } from "node:fs";
import { join } from "node:path/posix";
import { defineConfig } from "vitepress";
import { anchorOf } from "../../build/anchors.ts";
import { sentence } from "../first-page.mjs";
import { indexOptions, searchOptions } from "../search-options.mjs";

/** The pages that build.mjs generates. */
const reference = {
  text: "Reference",
  items: [
    { text: "Types", link: "/reference/types/" },
    { text: "Commands", link: "/reference/commands/" },
    { text: "HTTP routes", link: "/reference/routes" },
    { text: "Metrics", link: "/reference/metrics" },
  ],
};

/** Where the playground and the tutorial store the reader's theme; see web/graph/theme-choice.ts. */
const themeKey = "hearsay-theme";

export default defineConfig({
  title: "Hearsay",
  description: sentence,
  srcDir: "pages",
  outDir: "dist",
  // Otherwise, each of the pages would contain the sidebars and the list of all pages.
  metaChunk: true,
  transformHead: (page) => [["link", { rel: "icon", href: `${page.siteData.base}icon.svg`, type: "image/svg+xml" }]],
  appearance: { storageKey: themeKey },
  // The script that sets the theme before the first paint ignores that option.
  transformHtml: (html) =>
    html.replace(/(<script id="check-dark-mode">[^<]*)vitepress-theme-appearance/, `$1${themeKey}`),
  transformPageData({ relativePath, frontmatter }) {
    if (/^(reference|api)\//.test(relativePath)) frontmatter.pageClass = "reference";
    // These pages are not in the sidebar, so their next page would be its first.
    if (/^(reference\/\w+\/(?!index)|source\/)/.test(relativePath)) frontmatter.next = false;
  },
  // Comments have too little contrast in the default themes.
  markdown: {
    config: (markdown) => markdown.core.ruler.push("column-names", ({ tokens }) => nameCells(tokens)),
    anchor: { slugify: anchorOf },
    theme: { light: "github-light-high-contrast", dark: "github-dark-default" },
  },
  // The search index is one file, loaded with the first search.
  vite: { build: { chunkSizeWarningLimit: 3_000, target: "es2022" } },
  themeConfig: {
    logo: "/icon.svg",
    nav: [
      { text: "Getting started", link: "/start" },
      { text: "Guides", link: "/guides/publish-subscribe" },
      { text: "Production", link: "/operate/checklist" },
      { text: "API", link: "/api/" },
      reference,
      { text: "Internals", link: "/internals/" },
      // The playground is a separate application, which keeps its state in its URL.
      { text: "Playground", link: "/playground/index.html", target: "_self" },
    ],
    sidebar: {
      "/internals/": sidebarOf("/internals/"),
      "/": [...sidebarOf("/"), reference],
    },
    outline: [2, 3],
    search: {
      provider: "local",
      options: { miniSearch: { options: indexOptions, searchOptions } },
    },
  },
});

/** Gives each cell its column's heading, which a phone shows in place of the table's head. */
function nameCells(tokens) {
  let headings = [];
  let column = 0;
  for (const [index, token] of tokens.entries()) {
    if (token.type === "table_open") headings = [];
    else if (token.type === "tr_open") column = 0;
    else if (token.type === "th_open") headings.push(tokens[index + 1].content.replaceAll("`", ""));
    else if (token.type === "td_open") token.attrSet("data-column", headings[column++]);
  }
}

/** The sidebar has the sections and links of the README.md in a folder of docs/, in the same order. */
function sidebarOf(folder) {
  return readFileSync(new URL(`../../../docs${folder}README.md`, import.meta.url), "utf8")
    .split(/^## /m)
    .slice(1)
    .map((section) => ({
      text: section.slice(0, section.indexOf("\n")),
      // The section of the current page opens by itself.
      collapsed: true,
      items: [...section.matchAll(/^- \[([^\]]+)\]\(([^)]+)\.md(#[^)]+)?\)/gm)].map(([, text, path, anchor = ""]) => ({
        text,
        link: `${linkOf(join("docs", folder, path))}${anchor}`,
      })),
    }));
}

/** The link to a page, by its path in the repository. build.mjs puts pages from outside docs/ under /source/. */
function linkOf(path) {
  return path.startsWith("docs/")
    ? path
        .slice("docs".length)
        .replace(/^\/README$/, "/contents")
        .replace(/README$/, "")
    : `/source/${path}`;
}
