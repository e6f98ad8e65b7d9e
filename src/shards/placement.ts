/** Shows where the shards are, for `Shards.placement` and the dashboard. No decision depends on it. */
import type { Peer } from "../index.js";
import { countMax, publicName } from "./protocol.js";
import type { ShardHost } from "./types.js";

const key = "shards";

/** Writes numbers as ranges: `0-3,7`. */
export function rangesOf(shards: Iterable<number>): string {
  const ranges: [first: number, last: number][] = [];
  for (const shard of [...shards].sort((one, other) => one - other)) {
    const range = ranges.at(-1);
    if (range?.[1] === shard - 1) range[1] = shard;
    else ranges.push([shard, shard]);
  }
  return ranges.map(([first, last]) => (first === last ? first : `${first}-${last}`)).join(",");
}

/** The entry of a host with these shards. */
export function placementEntry(count: number, shards: Iterable<number>): string {
  return JSON.stringify({ count, shards: rangesOf(shards) });
}

/** Publishes this host's entry. Undefined removes it. */
export function writePlacement(peer: Peer, name: string, entry: string | undefined): void {
  const list = peer.presence(publicName(name));
  if (entry === undefined) list.untrack(key);
  else list.track(key, entry);
}

/** Implements `Shards.placement`. */
export function readPlacement(peer: Peer, name: string): ShardHost[] {
  return peer
    .presence(publicName(name))
    .list()
    .filter((entry) => entry.key === key)
    .map((entry) => {
      const shards: number[] = [];
      for (const [, first, last = first] of entry.json<{ shards: string }>().shards.matchAll(/(\d+)(?:-(\d+))?/g)) {
        for (let shard = Number(first); shard <= Math.min(Number(last), countMax); shard++) shards.push(shard);
      }
      return { peer: entry.peer, shards };
    });
}
