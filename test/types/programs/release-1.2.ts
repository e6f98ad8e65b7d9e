// Calls and test doubles that compiled with release 1.2, which added `closingSignal`.
import { once } from "node:events";
import type { OpenShard, Shard, ShardContext } from "hearsay/shards";

const open: OpenShard = (_shard, { closingSignal }): Shard => ({
  async answer() {
    if (!closingSignal.aborted) await once(closingSignal, "abort");
    return "ask again";
  },
});

// Test doubles.
const { signal } = new AbortController();
const context: ShardContext = { saved: undefined, signal, closingSignal: signal };
export const shard = await open(0, context);
