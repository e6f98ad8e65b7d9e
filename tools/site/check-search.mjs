import { readdirSync } from "node:fs";
import MiniSearch from "minisearch";
import { searchOptions } from "./search-options.mjs";

/** A search for each part of the site, and a page that it must find. */
const expected = {
  "getting started": "/start.html",
  openQueue: "/reference/types/",
  "allow-incomplete": "/reference/commands/queue.html",
  "retry-all": "/reference/routes.html",
  hearsay_ready: "/reference/metrics.html",
};

/** The search dialog lists this many results. */
const shownMax = 16;

/** Searches the built site's index as a browser would. @throws if the search misses a part of the site */
export async function checkSearch() {
  const chunks = new URL("dist/assets/chunks/", import.meta.url);
  const file = readdirSync(chunks).find((name) => name.startsWith("@localSearchIndex"));
  const { default: json } = await import(new URL(file, chunks));
  const index = MiniSearch.loadJSON(json, { fields: ["title", "titles", "text"], searchOptions });
  for (const [words, page] of Object.entries(expected)) {
    if (
      !index
        .search(words)
        .slice(0, shownMax)
        .some(({ id }) => id.includes(page))
    )
      throw new Error(`the site's search for ${words} does not find ${page}`);
  }
}
