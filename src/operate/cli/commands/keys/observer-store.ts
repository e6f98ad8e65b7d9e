/** Joins the network for a moment to use one store. */

import {
  checkStoreName,
  listStoresWithin,
  openStore,
  type StoreClient,
  visitStore,
} from "../../../../durable/keys/internal.ts";
import { Directory, queueOfStore } from "../../../../durable/queue/internal.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import type { ObserverOptions } from "../../observer.ts";
import type { Output } from "../../terminal/output.ts";
import { type CommandKind, withObserverVisit } from "../queue/observer-queue.ts";

/** Like `withObserverQueue`, for a store. */
export function withObserverStore(
  name: string,
  options: ObserverOptions,
  work: (store: StoreClient, output: Output, peer: Peer) => Promise<number>,
  command?: CommandKind,
): Promise<number> {
  checkStoreName(name);
  const { timeout: waitMs } = options;
  return withObserverVisit(queueOfStore(name), options, command, {
    create: (peer, output) => createStore(peer, name, waitMs, output),
    run: (peer, output) => visitStore(peer, name, { waitMs }, (store) => work(store, output, peer)),
  });
}

/** Only a command with a data directory creates a store. Its handle stays open until the peer closes. */
async function createStore(peer: Peer, name: string, waitMs: number, output: Output): Promise<void> {
  const directory = Directory.of(peer);
  if (directory === undefined) return;
  // Only after the listing does a directory know which stores it has.
  const stores = await listStoresWithin(peer, { waitMs });
  if (directory.hasFile(queueOfStore(name)) || stores.some((known) => known.name === name)) return;
  await (await openStore(peer, name)).queue.status({ waitMs });
  output.note(`Created the store ${name}`);
}
