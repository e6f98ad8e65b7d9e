/** Reads the presence entries in which the hosts of `hearsay/shards` list their shards. */
import type { EntryAnswer, PeerRef } from "../../src/operate/http/schemas.ts";

/** The start of the names of those presence lists, and of the topics on which hosts answer. */
export const shardsPrefix = "hearsay/shards/";

/** One set of shards. */
export interface ShardSet {
  readonly name: string;
  readonly count: number;
  /** The sum over all hosts. It differs from `count` during a move, and if shards run twice. */
  readonly running: number;
  readonly hosts: readonly { readonly peer: PeerRef; readonly size: number; readonly ranges: string }[];
}

/** Groups the entries by set. Any application can write to these lists, so other entries are skipped. */
export function shardSetsOf(entries: readonly Pick<EntryAnswer, "map" | "text" | "writer">[]): ShardSet[] {
  const sets = new Map<string, ShardSet>();
  for (const { map, text, writer } of entries) {
    const [, count, list] = /^\{"count":(\d+),"shards":"([\d,-]*)"/.exec(text ?? "") ?? [];
    if (list === undefined || !map.startsWith(shardsPrefix)) continue;
    let size = 0;
    for (const [, first, last = first] of list.matchAll(/(\d+)(?:-(\d+))?/g)) size += Number(last) - Number(first) + 1;
    const name = map.slice(shardsPrefix.length);
    const set = sets.get(name);
    sets.set(name, {
      name,
      // A host with another count has no shards.
      count: set === undefined || size > 0 ? Number(count) : set.count,
      running: (set?.running ?? 0) + size,
      hosts: [...(set?.hosts ?? []), { peer: writer, size, ranges: list.replaceAll(",", ", ") }],
    });
  }
  return [...sets.values()];
}
