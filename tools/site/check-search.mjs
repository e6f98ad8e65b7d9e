import { readdirSync } from "node:fs";
import MiniSearch from "minisearch";
import { searchOptions } from "./search-options.mjs";

/** Searches the built site's index as a browser would. @throws if the search finds nothing */
export async function checkSearch() {
  const chunks = new URL("dist/assets/chunks/", import.meta.url);
  const file = readdirSync(chunks).find((name) => name.startsWith("@localSearchIndex"));
  const { default: json } = await import(new URL(file, chunks));
  const index = MiniSearch.loadJSON(json, { fields: ["title", "titles", "text"], searchOptions });
  if (index.search("createPeer").length === 0) throw new Error("the site's search does not find createPeer");
}
