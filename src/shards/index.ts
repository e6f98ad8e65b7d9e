/** `hearsay/shards`: spreads a fixed number of shards over the processes that host them. */

export { openShards } from "./open-shards.js";
export type {
  HostOptions,
  OpenShard,
  Shard,
  ShardContext,
  ShardHost,
  ShardQuestion,
  ShardRequestOptions,
  Shards,
  ShardsOptions,
} from "./types.js";
