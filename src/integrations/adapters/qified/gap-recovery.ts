/**
 * How `createCacheable` lets its provider clear the cache. Cacheable's messages can only name single keys, and a
 * provider never learns of the keys that a cache has read from its secondary store.
 */

/** An internal option of the provider, which calls it after each gap. */
export const clearsCache: unique symbol = Symbol("hearsay.clearsCache");

/** The option that {@link clearsCache} names. */
export interface GapRecovery {
  readonly [clearsCache]?: () => Promise<unknown>;
}
