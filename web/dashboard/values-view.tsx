import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { EntriesAnswer, EntryAnswer } from "../../src/operate/http/schemas.ts";
import { keyOf } from "../graph/picture.ts";
import { open } from "./action-client.ts";
import type { Endpoint } from "./endpoint.ts";
import { formatDuration, formatNumber, startOf } from "./format.ts";
import { KindChips } from "./kind-chips.tsx";
import { now } from "./now.ts";
import { Poller } from "./poller.ts";
import { read } from "./reader.tsx";
import { Rows } from "./rows.tsx";
import { connection, dock, nameOf, self, view } from "./state.ts";

type Kind = EntryAnswer["kind"];

const kinds: readonly (readonly [kind: Kind, words: string])[] = [
  ["latest", "latest values"],
  ["presence", "present"],
];
/** How many entries are read and shown. The search finds the others. */
const shownMax = 500;
const valueMax = 300;
const rowHeight = 34;
const pace = { soonMs: 200, restMs: 2_000 };

const search = signal("");
const shown = signal<ReadonlySet<Kind>>(new Set(kinds.map(([kind]) => kind)));
const answer = signal<EntriesAnswer | undefined>(undefined);

/** The entries of shared maps: latest values, and presence. They are read regularly while they are visible. */
export function ValuesView({ endpoint }: { readonly endpoint: Endpoint }) {
  const isRead =
    connection.value.type === "live" &&
    self.value?.kind !== "seed" &&
    (dock.value === "values" || view.value === "values");
  useEffect(() => (isRead ? follow(endpoint) : undefined), [endpoint, isRead]);
  const entries = (answer.value?.entries ?? []).filter(({ kind }) => shown.value.has(kind));
  return (
    <section class="values" aria-label="Shared maps">
      <Filter />
      <Rows
        label="Shared maps"
        columns={4}
        rowHeight={rowHeight}
        rows={entries}
        empty={emptyText()}
        head={
          <tr>
            <th scope="col" class="column-map">
              Map
            </th>
            <th scope="col" class="column-key">
              Key
            </th>
            <th scope="col">Value</th>
            <th scope="col" class="column-written wide">
              Written
            </th>
          </tr>
        }
        render={(entry) => <Row key={`${entry.kind} ${entry.map} ${entry.key} ${keyOf(entry.writer)}`} entry={entry} />}
      />
    </section>
  );
}

/** Polls the entries. Returns a function that stops polling. */
function follow(endpoint: Endpoint): () => void {
  const poller = new Poller(async () => {
    const [kind, ...others] = shown.value;
    const query = { kind: others.length === 0 ? kind : undefined, search: search.value, limit: shownMax };
    answer.value = await endpoint.read<EntriesAnswer>("entries", query);
  }, pace);
  poller.start();
  const stops = [search, shown].map((asked) => asked.subscribe(() => poller.soon()));
  return () => {
    for (const stop of stops) stop();
    poller.stop();
  };
}

function emptyText(): string {
  if (self.value?.kind === "seed") return "Seeds hold no shared maps.";
  if (answer.value === undefined) return "Connecting to the endpoint …";
  const { latest, presence } = answer.value.counts;
  return latest + presence === 0
    ? "No peer has set a value or tracked a presence yet."
    : "Nothing matches. Clear the search to see everything.";
}

function Filter() {
  const counts = answer.value?.counts;
  return (
    <div class="filter">
      <input
        type="search"
        id="search-values"
        aria-label="Search the shared maps"
        placeholder="map or key"
        value={search.value}
        onInput={({ currentTarget }) => {
          search.value = currentTarget.value;
        }}
      />
      <KindChips kinds={kinds} shown={shown} countOf={(kind) => counts?.[kind] ?? 0} />
      <span class="whose">{whoseText()}</span>
    </div>
  );
}

function whoseText(): string {
  if (answer.value === undefined) return "";
  const { observer, entries, matching } = answer.value;
  const part =
    entries.length < matching ? `the first ${formatNumber(entries.length)} of ${formatNumber(matching)}` : "";
  const whose = self.value?.kind === "network" ? `as ${nameOf(observer)} knows it` : "";
  return [part, whose].filter((text) => text !== "").join(" · ");
}

function Row({ entry }: { readonly entry: EntryAnswer }) {
  const { kind, map, key, writer, writtenAt } = entry;
  const peer = (
    <button type="button" class="link" onClick={() => open(keyOf(writer))} title={writer.id ?? writer.address}>
      {nameOf(writer)}
    </button>
  );
  const text = entry.text === null ? "(binary)" : startOf(entry.text, valueMax) || "(empty)";
  return (
    <tr data-key={key}>
      <td title={map}>{map}</td>
      <td title={key}>{key}</td>
      <td>
        <div class="what">
          {kind === "presence" ? <span>at {peer} </span> : null}
          <button
            type="button"
            class="link words"
            title="Read the whole value"
            onClick={() => void read(`${map} / ${key}`, entry)}
          >
            {text}
          </button>
        </div>
      </td>
      <td class="wide">
        {formatDuration(now.value - writtenAt)} ago{kind === "latest" ? <> by {peer}</> : null}
      </td>
    </tr>
  );
}
