/** What a closing peer may be the last to know: recent messages, and which peers have just left. */

import { intersect } from "../collections/ranges.ts";
import type { EpochView, History } from "../history/history.ts";
import { type Batch, type EpochId, lastOfBatch } from "../model/batch.ts";
import type { PeerId } from "../model/identity.ts";
import type { Want } from "../model/message.ts";

/** After this time, gossip has spread a batch or a departure, even if it had to be repaired. */
export const spreadMs = 10_000;

/** What is read of the history. */
export type RecentHistory = Pick<History, "allEpochs" | "epoch" | "next">;

/** The members, as far as their departures go. */
export interface Departures {
  ids(): Iterable<PeerId>;
  statusOf(id: PeerId): string | undefined;
  endedAgo(now: number, id: PeerId): number | undefined;
}

/** The retained messages that may not have spread yet, of the publishers that pass a test. */
export function recentMessages(now: number, history: RecentHistory, isWanted: (id: EpochId) => boolean): Want[] {
  const wants: Want[] = [];
  for (const log of history.allEpochs()) {
    // Messages of classic peers have epoch 0, and no publisher that could confirm them.
    if (log.epoch === 0 || now - log.heardAt >= spreadMs || !isWanted(log)) continue;
    const [first] = recentBatchesOf(now, history, log);
    if (first === undefined) continue;
    const seqs = intersect(log.kept.bounds, [first.seq, log.kept.last]);
    wants.push({ type: "want", origin: log.origin, epoch: log.epoch, seqs });
  }
  return wants;
}

/** The retained batches of one publisher that may not have spread yet, oldest first. */
export function* recentBatchesOf(now: number, history: RecentHistory, log: EpochView): Generator<Batch> {
  const { origin, epoch } = log;
  for (let one = history.next(origin, epoch, 1); one; one = history.next(origin, epoch, lastOfBatch(one.batch) + 1))
    if (now - one.arrivedAt < spreadMs) yield one.batch;
}

/** The peers whose departure may not have spread yet. */
export function recentDepartures(now: number, members: Departures): PeerId[] {
  return [...members.ids()].filter(
    (id) => members.statusOf(id) === "left" && (members.endedAgo(now, id) ?? spreadMs) < spreadMs,
  );
}
