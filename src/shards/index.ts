/** `hearsay/shards`: spreads a fixed number of shards over the processes that host them, and moves them with their state. */

export { openShards } from "./open-shards.js";
export type {
  HostOptions,
  OpenShard,
  SavedState,
  Shard,
  ShardContext,
  ShardHost,
  ShardQuestion,
  ShardRequestOptions,
  Shards,
  ShardsOptions,
} from "./types.js";
