/** Counts what happens to the shards of one host, for the metrics. */
import { processOf } from "./protocol.js";
import type { View } from "./roster.js";
import type { ShardCounts } from "./runtime.js";

/** Adds the events of one host to the counts of its peer. */
export class Tally {
  readonly counts: ShardCounts;
  /** The shards that this host has inherited from one that ended without handing them over, and has yet to open. */
  readonly #orphans = new Set<number>();

  constructor(counts: ShardCounts) {
    this.counts = counts;
  }

  /** A host that has crashed can't count its own loss, so its successors do. */
  noteChange(before: View, view: View): void {
    const hosts = new Set(view.hosts.map(({ peer }) => processOf(peer)));
    for (const [shard, { peer }] of before.owners.entries()) {
      if (view.owners[shard]?.peer.isSelf !== true) this.#orphans.delete(shard);
      else if (!peer.isSelf && !hosts.has(processOf(peer))) this.#orphans.add(shard);
    }
  }

  /** @param lacksState - whether the shard has `save`, and has opened without saved state */
  noteOpen(shard: number, lacksState: boolean): void {
    if (this.#orphans.delete(shard) && lacksState) this.counts.lostStates++;
  }
}
