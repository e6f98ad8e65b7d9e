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

/** What users ask, and the page that must be among the first results. */
const questions = {
  "Dead Node": "/classic.html",
  priority: "/guides/queues.html#delays-and-priorities",
  sharding: "/guides/shards.html",
  "exactly once": "/guides/queues.html#idempotent-jobs",
  "exactly-once": "/guides/queues.html#idempotent-jobs",
  "leader-election": "/guides/membership.html",
  mutex: "/guides/keys.html#locks",
  "distributed lock": "/guides/keys.html",
  "fencing token": "/guides/keys.html#locks",
  "compare-and-set": "/guides/keys.html#changing-a-value-safely",
  "compare and swap": "/guides/keys.html#changing-a-value-safely",
  "key-value": "/guides/keys.html",
  "key value store": "/guides/keys.html",
  CAS: "/guides/keys.html#changing-a-value-safely",
  kv: "/guides/keys.html",
  RPC: "/guides/requests.html",
  actor: "/guides/shards.html",
  mTLS: "/operate/security.html",
  "--allow-incomplete": "/reference/commands/queue.html",
};

/** A reader looks at this many results. */
const readMax = 3;

/** The search dialog lists this many results. */
const shownMax = 16;

/**
 * Searches the built site's index as a browser would.
 *
 * @throws if the search misses a part of the site, or ranks an answer low
 */
export async function checkSearch() {
  const chunks = new URL("dist/assets/chunks/", import.meta.url);
  const file = readdirSync(chunks).find((name) => name.startsWith("@localSearchIndex"));
  const { default: json } = await import(new URL(file, chunks));
  const index = MiniSearch.loadJSON(json, { fields: ["title", "titles", "text"], searchOptions });
  const expectFound = ([words, page], count) => {
    const first = index
      .search(words)
      .slice(0, count)
      .map(({ id }) => id);
    if (!first.some((id) => id.includes(page)))
      throw new Error(`the site's search for ${words} does not find ${page}, but:\n${first.join("\n")}`);
  };
  for (const search of Object.entries(expected)) expectFound(search, shownMax);
  for (const search of Object.entries(questions)) expectFound(search, readMax);
}
