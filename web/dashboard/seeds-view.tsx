import { computed, signal } from "@preact/signals";
import { statusOf } from "../graph/picture.ts";
import { StatusIcon, statusLabels } from "../graph/status-icon.tsx";
import { open } from "./action-client.ts";
import { counted, formatNumber } from "./format.ts";
import { network, removals } from "./state.ts";

/** How many peers of one list are shown. The search finds the others. */
const listedMax = 60;
const removedMax = 5;
const search = signal("");
const peersByName = computed(() => new Map(network.value?.peers.map((peer) => [peer.name, peer])));

/** The list of each seed of a network. */
export function SeedsView() {
  return (
    <section class="seeds" aria-label="Seeds’ lists">
      <div class="filter">
        <input
          type="search"
          id="search-seeds"
          aria-label="Search the seeds’ lists"
          placeholder="name or address"
          value={search.value}
          onInput={({ currentTarget }) => {
            search.value = currentTarget.value;
          }}
        />
        <span class="whose">In order of arrival. Each classic peer registers with a majority of the seeds</span>
      </div>
      <ul class="rows">
        {network.value?.seeds.map(({ name, address, registered }) => (
          <li key={name} data-seed={name}>
            <p>
              <StatusIcon status="seed" />{" "}
              <button type="button" class="link" onClick={() => open(name)}>
                {name}
              </button>
              <span class="address">
                {address} · {counted(registered, "peer")}
              </span>
            </p>
            <SeedList seed={name} search={search.value.trim().toLowerCase()} />
          </li>
        ))}
      </ul>
    </section>
  );
}

/** The peers on one seed's list whose name or address contains `search`, and those that it has removed lately. */
export function SeedList({ seed, search = "" }: { readonly seed: string; readonly search?: string }) {
  const all = network.value?.seedLists?.find((list) => list.seed === seed)?.peers ?? [];
  const matches = (name: string) => `${name} ${peersByName.value.get(name)?.address ?? ""}`.includes(search);
  const listed = all.filter(matches);
  // A peer that was only cut off registers again.
  const gone = removals.value.filter((one) => one.seed === seed && matches(one.peer) && !all.includes(one.peer));
  const removed = [...new Set(gone.map(({ peer }) => peer))].slice(-removedMax);
  return (
    <ol class="seed-list" aria-label={`The list of ${seed}`}>
      {listed.length === 0 ? <li class="more">{all.length === 0 ? "No peer is registered." : "No match."}</li> : null}
      {listed.slice(0, listedMax).map((name) => (
        <ListedPeer key={name} name={name} />
      ))}
      {listed.length > listedMax ? <li class="more">and {formatNumber(listed.length - listedMax)} more</li> : null}
      {removed.map((name) => (
        <li key={name} class="more" data-removed={name}>
          <button type="button" class="link" onClick={() => open(name)}>
            <s>{name}</s>
          </button>{" "}
          removed
        </li>
      ))}
    </ol>
  );
}

function ListedPeer({ name }: { readonly name: string }) {
  const peer = peersByName.value.get(name);
  // Of a peer from outside this process, only the address is known.
  if (peer === undefined) return <li data-peer={name}>{name}</li>;
  const status = statusOf(peer);
  return (
    <li data-peer={name} data-status={status}>
      <StatusIcon status={status} />{" "}
      <button type="button" class="link" title={peer.address} onClick={() => open(name)}>
        {name}
      </button>
      {status === "alive" ? null : <span class="more"> {statusLabels[status]}</span>}
    </li>
  );
}
