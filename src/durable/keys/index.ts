/** `hearsay/keys`: a small linearizable store of keys and locks, in the data directories. */
import { keyStores } from "../../peer/api/data-directory.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { KeysHandle } from "./handle.ts";
import { openStore } from "./open-store.ts";
import type { Keys, KeysOptions } from "./types.ts";

export type {
  DeletionResult,
  FoundingWait,
  JobOptions,
  RecoveryOptions,
  RecoveryResult,
  ReplicaRole,
  ReplicaStatus,
  VoterStatus,
  VotingStatus,
} from "../queue/index.ts";
export { deleteStore, listStores, recoverStore } from "./operations.ts";
export type { LocalStore, StoreListing, StoreStatus } from "./store-status.ts";
export { localStores } from "./store-status.ts";
export type {
  AddStep,
  AtomicResult,
  AtomicStep,
  CheckStep,
  Counter,
  Defined,
  DeleteOptions,
  DeleteStep,
  IncrementOptions,
  KeyCallOptions,
  KeyEntry,
  KeyState,
  Keys,
  KeysOptions,
  ListOptions,
  Lock,
  LockOptions,
  SetOptions,
  SetStep,
  TargetQueue,
} from "./types.ts";

/**
 * Opens a store of keys and locks.
 *
 * ```ts
 * const peer = await createPeer({ dataDir: "/var/lib/shop" });
 * const keys = await openKeys<number>(peer, "limits");
 * const used = await keys.increment("calls/ann", { ttlMs: 60_000 });
 * ```
 *
 * The data directories of the network keep the store, as they keep queues. A peer without a directory uses theirs.
 *
 * @typeParam Value - the type of the values, which nothing checks at run time. Default: `unknown`
 * @param name - 1 to 180 bytes of UTF-8, without `*` at the end
 * @throws HearsayError as a rejection: `bad-option`, also if the peer has neither a data directory nor peers to join;
 *   `storage` if the data directory can't be used; `bad-topic`, `closed`
 */
export async function openKeys<Value = unknown>(
  peer: Peer,
  name: string,
  options: KeysOptions = {},
): Promise<Keys<Value>> {
  return new KeysHandle<Value>(await openStore(peer, name, options), peer);
}

// Elections and shards release their locks when their work has ended, and a drain has its own rules for that work.
keyStores.open = async (peer, name) => new KeysHandle<string>(await openStore(peer as Peer, name), undefined);
