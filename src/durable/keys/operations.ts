/** What operators do to whole stores. None of it creates a store. */

import { checkNames } from "../../peer/api/options/option-names.ts";
import type { Peer } from "../../peer/api/peer.ts";
import type { DeletionResult, QueueListing, RecoveryOptions, RecoveryResult } from "../queue/index.ts";
import {
  checkHasReplica,
  deleteVisited,
  listQueuesAndStores,
  listQueuesAndStoresWithin,
  optionsOf,
  queueOfStore,
  recoverQueue,
  storeOfQueue,
  waitMsOf,
} from "../queue/internal.ts";
import { checkStoreName, openStore } from "./open-store.ts";
import type { StoreClient } from "./store-client.ts";
import type { StoreListing } from "./store-status.ts";
import type { KeyCallOptions } from "./types.ts";

function storesAmong(queues: readonly QueueListing[]): StoreListing[] {
  return queues.flatMap(({ name: queue, replicas }) => {
    const name = storeOfQueue(queue);
    return name === undefined ? [] : { name, replicas };
  });
}

/**
 * The stores of the network that have a running replica, sorted by name. It sends nothing. The list includes those of
 * shards, `shards/<name>`, and those of elections, `hearsay/leaders` and `hearsay/leaders/<service>`.
 *
 * @throws HearsayError as a rejection: `bad-option`, `aborted`, `closed`
 */
export async function listStores(peer: Peer, options: Pick<KeyCallOptions, "signal"> = {}): Promise<StoreListing[]> {
  return storesAmong(await listQueuesAndStores(peer, options));
}

/**
 * Like {@link listStores}, with a timeout.
 *
 * @throws HearsayError as a rejection: `timeout` if the peer has not finished joining; `aborted`, `closed`
 */
export async function listStoresWithin(peer: Peer, options: KeyCallOptions): Promise<StoreListing[]> {
  return storesAmong(await listQueuesAndStoresWithin(peer, options));
}

/**
 * Opens an existing store for the duration of `use`.
 *
 * @throws HearsayError as a rejection: `no-responder` if it has no replica, so that a mistyped name fails at once
 */
export async function visitStore<Result>(
  peer: Peer,
  name: string,
  options: KeyCallOptions,
  use: (store: StoreClient) => Promise<Result>,
): Promise<Result> {
  checkStoreName(name);
  await checkHasReplica(peer, queueOfStore(name), options);
  const store = await openStore(peer, name, {}, "visitor");
  try {
    return await use(store);
  } finally {
    await store.close();
  }
}

/**
 * Deletes a store with all its keys. Close its handles first. If a deletion is interrupted, repeat it.
 * `hearsay keys drop` does the same.
 *
 * @param options - `waitMs` applies to each step, because a large store is deleted in pages
 * @throws HearsayError as a rejection: `busy` while one of its locks is held; `no-responder` if no replica of it is
 * running, as for an unknown name; `storage`, `timeout`, `aborted`, `bad-topic`, `bad-option`, `closed`
 */
export async function deleteStore(peer: Peer, name: string, options: KeyCallOptions = {}): Promise<DeletionResult> {
  checkNames(options, optionsOf.call);
  const call = { waitMs: waitMsOf(options), signal: options.signal };
  return await visitStore(peer, name, call, ({ queue }) => deleteVisited(peer, queue, call));
}

/**
 * Continues all stores and queues of a store's deployment with the replicas that are running, after it has lost a majority
 * of its voters. Writes that only the missing voters had are lost, and a lock that they have granted can be granted
 * again. So first make sure that they are gone for good, and never call it automatically after a timeout.
 *
 * ```ts
 * const { missing } = await recoverStore(peer, "sessions", { copies: 1 });
 * ```
 *
 * @throws HearsayError as a rejection: `failed` while a majority is in reach; `no-responder` if no replica is running;
 * `storage`, `timeout`, `aborted`, `bad-topic`, `bad-option`, `closed`
 */
export async function recoverStore(peer: Peer, name: string, options: RecoveryOptions = {}): Promise<RecoveryResult> {
  checkNames(options, { ...optionsOf.call, copies: true });
  const call = { waitMs: waitMsOf(options), signal: options.signal };
  return await visitStore(peer, name, call, ({ queue }) => recoverQueue(queue, options));
}
