import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { EntriesAnswer } from "../../src/operate/http/schemas.ts";
import { keyOf } from "../graph/picture.ts";
import { open } from "./action-client.ts";
import type { Endpoint } from "./endpoint.ts";
import { counted, formatNumber } from "./format.ts";
import { Poller } from "./poller.ts";
import { type ShardSet, shardSetsOf, shardsPrefix } from "./shard-sets.ts";
import { nameOf } from "./state.ts";

const pace = { soonMs: 200, restMs: 2_000 };
/** Limit for the hosts that are read, over all sets. */
const hostsMax = 500;

const sets = signal<readonly ShardSet[]>([]);

interface ShardsViewProps {
  readonly endpoint: Endpoint;
  /** The search for topics, in lower case. A set is shown if its topic matches. */
  readonly wanted: string;
}

/** Where the shards of `hearsay/shards` are: one table for each set. They are read only while they are shown. */
export function ShardsView({ endpoint, wanted }: ShardsViewProps) {
  useEffect(() => follow(endpoint), [endpoint]);
  const matching = sets.value.filter(({ name }) => `${shardsPrefix}${name}`.toLowerCase().includes(wanted));
  return (
    <>
      {matching.map(({ name, count, running, hosts }) => (
        <table key={name} class="shards" aria-label={`Shards of ${name}`}>
          <caption class={running === count ? "" : "bad"}>
            {name}: {formatNumber(running)} of {counted(count, "shard")} running on {counted(hosts.length, "host")}
          </caption>
          <thead>
            <tr>
              <th scope="col">Host</th>
              <th scope="col">Shards</th>
            </tr>
          </thead>
          <tbody>
            {hosts.map(({ peer, size, ranges }) => (
              <tr key={keyOf(peer)}>
                <th scope="row">
                  <button type="button" class="link" onClick={() => open(keyOf(peer))}>
                    {nameOf(peer)}
                  </button>
                </th>
                <td>
                  {counted(size, "shard")} <span>{ranges}</span>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      ))}
    </>
  );
}

/** Polls the hosts' presence entries. Returns a function that stops polling. */
function follow(endpoint: Endpoint): () => void {
  const poller = new Poller(async () => {
    if (document.visibilityState !== "visible") return;
    const query = { kind: "presence", key: "shards", search: shardsPrefix, limit: hostsMax };
    sets.value = shardSetsOf((await endpoint.read<EntriesAnswer>("entries", query)).entries);
  }, pace);
  poller.start();
  return () => poller.stop();
}
