import { readdirSync } from "node:fs";
import MiniSearch from "minisearch";
import { searchOptions } from "./search-options.mjs";

/** Common searches, each with the page that explains its subject. A folder stands for its README.md. */
const expected = {
  "service discovery": "operate/network",
  backup: "operate/queues",
  StatefulSet: "operate/queues",
  "rate limit": "guides/queues",
  cron: "guides/schedules",
  "graceful shutdown": "operate/shutdown",
  seeds: "operate/seeds",
  OpenTelemetry: "operate/monitoring",
  serveAdmin: "http",
  Bentocache: "adapters/",
};

/** Searches the built site's index as a browser would. @throws if another page comes first */
export async function checkSearch() {
  const chunks = new URL("dist/assets/chunks/", import.meta.url);
  const file = readdirSync(chunks).find((name) => name.startsWith("@localSearchIndex"));
  const { default: json } = await import(new URL(file, chunks));
  const index = MiniSearch.loadJSON(json, { fields: ["title", "titles", "text"], searchOptions });
  const failures = Object.entries(expected).flatMap(([query, page]) => {
    const first = index.search(query)[0]?.id ?? "nothing";
    const found = first.replace(/(\.html)?(#.*)?$/, "");
    return found.endsWith(`/${page}`) ? [] : `a search for "${query}" finds ${first} instead of ${page}`;
  });
  if (failures.length > 0) throw new Error(failures.join("\n"));
}
