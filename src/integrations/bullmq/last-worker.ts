/**
 * BullMQ's usual shutdown is `await worker.close()`, and an exit with a `Queue` still open. The peer then does not
 * drain, and its data directory would leave without passing on its vote. So the close of the last `Worker` offers it.
 */

import { Directory } from "../../durable/queue/internal.ts";
import type { Peer } from "../../peer/api/peer.ts";
import type { Connection } from "./connection.ts";

const openWorkers = new WeakMap<Peer, Set<Connection>>();

/** Counts a `Worker` once its peer runs. @returns a function to call when it has closed */
export function countWorker(connection: Connection): () => Promise<void> {
  let peer: Peer | undefined;
  connection.onStart((queues) => {
    peer = queues.peer;
    openWorkers.getOrInsertComputed(peer, () => new Set()).add(connection);
    Directory.of(peer)?.withdrawOffer();
  });
  return async () => {
    const workers = peer && openWorkers.get(peer);
    if (workers?.delete(connection) && workers.size === 0 && !peer!.isDraining) await Directory.of(peer!)?.offerVote();
  };
}
