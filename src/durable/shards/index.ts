/** `hearsay/shards`: spreads a fixed number of shards over the processes that host them, and stores the state of each key. */

export type { JobOptions, TargetQueue } from "../keys/internal.ts";
export { openShards } from "./open-shards.ts";
export type {
  HostOptions,
  KeyHandler,
  OpenShard,
  Shard,
  ShardContext,
  ShardHost,
  ShardQuestion,
  ShardRequestOptions,
  Shards,
  ShardsOptions,
  StatefulCall,
} from "./types.ts";
