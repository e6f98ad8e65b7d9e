/** A shard that reads `closingSignal`, and a test of it. */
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
const context: ShardContext = { signal, closingSignal: signal };
export const shard = await open(0, context);
