/** Adapter for `cacheable`: caches in several processes stay the same, without Redis. */

import { Cacheable, type CacheableOptions } from "cacheable";
import type { Peer } from "../../index.ts";
import { clearsCache, type GapRecovery } from "./qified/gap-recovery.ts";
import { HearsayMessageProvider, type HearsayMessageProviderOptions } from "./qified.ts";

export type { HearsayMessageProviderOptions } from "./qified.ts";

/**
 * Creates a cache that shares each `set` and `delete` with the caches of the same `namespace` at other peers. After a
 * `gap`, it clears its primary store, because the lost messages may have changed any key. A secondary store is kept.
 *
 * @param peer - a running peer, which stays open when the cache disconnects
 * @param options - Cacheable's own options, except `sync`
 * @param providerOptions - those of the provider that carries the messages
 * @throws TypeError without a peer, or with `sync`; HearsayError `bad-option` for an unknown option of the provider
 */
export function createCacheable(
  peer: Peer,
  options: Omit<CacheableOptions, "sync"> = {},
  providerOptions: HearsayMessageProviderOptions = {},
): Cacheable {
  if (typeof peer?.listen !== "function") throw new TypeError("createCacheable needs a peer from `await createPeer()`");
  if ((options as CacheableOptions).sync !== undefined)
    throw new TypeError("createCacheable sets the option sync itself: remove it");
  const recovery: GapRecovery = { [clearsCache]: () => cache.primary.clear() };
  const qified = new HearsayMessageProvider(peer, { ...providerOptions, ...recovery });
  const cache: Cacheable = new Cacheable({ ...options, sync: { qified } });
  return cache;
}
