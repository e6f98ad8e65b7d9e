import { signal } from "@preact/signals";
import type { DirectoryEntryAnswer, RegistrationAnswer } from "../../src/operate/http/schemas.ts";
import { keyOf } from "../graph/picture.ts";
import { StatusIcon, statusLabels } from "../graph/status-icon.tsx";
import { open } from "./action-client.ts";
import { type ListedStatus, rowsOf, type SortKey, type TableSettings, tagText } from "./directory-rows.ts";
import { formatDuration, formatLatency, formatNumber } from "./format.ts";
import { now } from "./now.ts";
import { Rows } from "./rows.tsx";
import { directory, nameOf, registrations, selected, self, shownStatusOf } from "./state.ts";

const statuses = ["alive", "suspect", "unreachable", "frozen", "dead", "left", "replaced"] as const;
/** These have a chip only while a peer has them. */
const rare: readonly ListedStatus[] = ["unreachable", "frozen", "replaced"];
const rowHeight = 34;
const look = signal<TableSettings>({ text: "", statuses: new Set(statuses), sort: "name", isDescending: false });
const columns: readonly (readonly [key: SortKey, title: string, isWide: boolean])[] = [
  ["name", "Peer", false],
  ["status", "Status", false],
  ["since", "Since", false],
  ["rtt", "Round trip", true],
  ["tags", "Tags", true],
];

/** The member list of a peer: of the endpoint's own, or of one in its network. For a seed, the registered peers. */
export function DirectoryView() {
  if (self.value?.kind === "seed") return <Registrations />;
  const entries = directory.value?.entries ?? [];
  const rows = rowsOf(entries, look.value, nameOf, shownStatusOf);
  return (
    <section class="directory" aria-label="Directory">
      <Filter entries={entries} matching={rows.length} />
      <Rows
        label="Directory"
        columns={columns.length}
        rowHeight={rowHeight}
        rows={rows}
        empty={entries.length === 0 ? emptyText() : "No peer matches. Clear the search to see all."}
        head={
          <tr>
            {columns.map(([key, title, isWide]) => (
              <Heading key={key} sort={key} title={title} isWide={isWide} />
            ))}
          </tr>
        }
        render={(entry) => <Row key={entry.id ?? entry.address} entry={entry} />}
      />
    </section>
  );
}

function emptyText(): string {
  return directory.value === undefined
    ? "Classic peers keep no directory. They know only their neighbors."
    : "No peer is known yet.";
}

function Filter({
  entries,
  matching,
}: {
  readonly entries: readonly DirectoryEntryAnswer[];
  readonly matching: number;
}) {
  const counts = { alive: 0, suspect: 0, unreachable: 0, frozen: 0, dead: 0, left: 0, replaced: 0 };
  for (const entry of entries) counts[shownStatusOf(entry)]++;
  const offered = statuses.filter((status) => counts[status] > 0 || !rare.includes(status));
  const toggle = (status: (typeof statuses)[number]) => {
    const next = new Set(look.value.statuses);
    if (!next.delete(status)) next.add(status);
    look.value = { ...look.value, statuses: next };
  };
  const observer = directory.value?.observer;
  return (
    <div class="filter">
      <input
        type="search"
        id="search"
        aria-label="Search the directory"
        placeholder="name, address, tag=value"
        value={look.value.text}
        onInput={({ currentTarget }) => {
          look.value = { ...look.value, text: currentTarget.value };
        }}
      />
      <fieldset class="chips">
        <legend class="unseen">Filter by status</legend>
        {offered.map((status) => (
          <button
            type="button"
            key={status}
            class="chip"
            aria-pressed={look.value.statuses.has(status)}
            onClick={() => toggle(status)}
          >
            <Status status={status} /> {formatNumber(counts[status])}
          </button>
        ))}
      </fieldset>
      <span class="whose">
        {matching === entries.length ? "" : `${formatNumber(matching)} of ${formatNumber(entries.length)} · `}
        {observer === undefined || self.value?.kind !== "network" ? "" : `as ${nameOf(observer)} sees it`}
      </span>
    </div>
  );
}

function Heading(props: { readonly sort: SortKey; readonly title: string; readonly isWide: boolean }) {
  const { sort, isDescending } = look.value;
  const isSorted = sort === props.sort;
  const onClick = () => {
    look.value = { ...look.value, sort: props.sort, isDescending: isSorted && !isDescending };
  };
  return (
    <th
      scope="col"
      class={`column-${props.sort}${props.isWide ? " wide" : ""}`}
      aria-sort={isSorted ? (isDescending ? "descending" : "ascending") : "none"}
    >
      <button type="button" onClick={onClick}>
        {props.title}
        <span class="arrow" aria-hidden="true">
          {isSorted ? (isDescending ? "↓" : "↑") : ""}
        </span>
      </button>
    </th>
  );
}

function Row({ entry }: { readonly entry: DirectoryEntryAnswer }) {
  const key = keyOf(entry);
  const status = shownStatusOf(entry);
  return (
    <tr aria-selected={selected.value === key} data-peer={key} data-status={status}>
      <td>
        <button type="button" class="link" onClick={() => open(key)} title={entry.id ?? entry.address}>
          {nameOf(entry)}
        </button>
        {entry.isSelf ? <span class="self">this peer</span> : null}
        {entry.isObserver ? <span class="self">observer</span> : null}
        {nameOf(entry).includes(entry.address) ? null : <span class="address wide">{entry.address}</span>}
      </td>
      <td>
        <Status status={status} />
      </td>
      <td>{formatDuration(now.value - entry.since)}</td>
      <td class="wide">{formatLatency(entry.rttMs)}</td>
      <td class="wide tags">
        {entry.zone === undefined ? null : <span class="self">zone {entry.zone}</span>}{" "}
        {entry.tasks === undefined ? null : <span class="self">runs {entry.tasks.join(", ")}</span>}{" "}
        {tagText(entry.tags)}
        {entry.dialect === "classic" ? <span class="self">classic</span> : null}
      </td>
    </tr>
  );
}

function Status({ status }: { readonly status: ListedStatus }) {
  return (
    <>
      <StatusIcon status={status === "replaced" ? "left" : status} />{" "}
      {status === "replaced" ? status : statusLabels[status]}
    </>
  );
}

function Registrations() {
  const all = registrations.value?.registrations ?? [];
  const search = look.value.text.toLowerCase();
  const rows = all.filter(({ address, id, name }) => `${address} ${id} ${name}`.toLowerCase().includes(search));
  return (
    <section class="directory" aria-label="Registrations">
      <div class="filter">
        <input
          type="search"
          id="search"
          aria-label="Search the registrations"
          placeholder="address or id"
          value={look.value.text}
          onInput={({ currentTarget }) => {
            look.value = { ...look.value, text: currentTarget.value };
          }}
        />
        <span class="whose">{formatNumber(registrations.value?.total ?? 0)} registered</span>
      </div>
      <Rows
        label="Registrations"
        columns={3}
        rowHeight={rowHeight}
        rows={rows}
        empty={all.length === 0 ? "No peer is registered with this seed." : "No peer matches."}
        head={
          <tr>
            <th scope="col">Peer</th>
            <th scope="col">Since</th>
            <th scope="col">Renewed</th>
          </tr>
        }
        render={(entry) => <Registration key={entry.address} entry={entry} />}
      />
    </section>
  );
}

function Registration({ entry }: { readonly entry: RegistrationAnswer }) {
  return (
    <tr>
      <td>
        <button type="button" class="link" onClick={() => open(entry.address)} title={entry.id ?? entry.address}>
          {entry.address}
        </button>
      </td>
      <td>{formatDuration(now.value - entry.since)}</td>
      <td>{formatDuration(now.value - entry.renewedAt)} ago</td>
    </tr>
  );
}
