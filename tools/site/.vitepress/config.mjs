import { readFileSync } from "node:fs";
import { defineConfig } from "vitepress";
import { anchorOf } from "../../build/anchors.ts";
import { searchOptions } from "../search-options.mjs";

export default defineConfig({
  title: "Hearsay",
  description: "A peer-to-peer gossip network for Node.js, with pub/sub, requests and job queues.",
  srcDir: "pages",
  outDir: "dist",
  transformHead: (page) => [["link", { rel: "icon", href: `${page.siteData.base}icon.svg`, type: "image/svg+xml" }]],
  markdown: { anchor: { slugify: anchorOf } },
  // The search index is one file, loaded with the first search.
  vite: { build: { chunkSizeWarningLimit: 2_000 } },
  themeConfig: {
    logo: "/icon.svg",
    nav: [
      { text: "Getting started", link: "/start" },
      { text: "Guides", link: "/guides/publish-subscribe" },
      { text: "Production", link: "/operate/checklist" },
      { text: "API", link: "/api/" },
      { text: "Command line", link: "/cli/" },
      { text: "Internals", link: "/internals/" },
      // The playground is a separate application, which keeps its state in its URL.
      { text: "Playground", link: "/playground/index.html", target: "_self" },
    ],
    sidebar: {
      "/internals/": sidebarOf("/internals/"),
      "/": [...sidebarOf("/"), { text: "Types", items: [{ text: "Type reference", link: "/reference/" }] }],
    },
    outline: [2, 3],
    search: {
      provider: "local",
      options: { miniSearch: { searchOptions } },
    },
  },
});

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
        link: `${folder}${path.replace(/README$/, "")}${anchor}`,
      })),
    }));
}
