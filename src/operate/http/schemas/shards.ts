/** The sets of `hearsay/shards`, and their hosts. */
import * as z from "zod";
import { count, peerRefSchema, time } from "./parts.ts";

/** One host of one set. */
export const shardHostSchema = z
  .object({
    peer: peerRefSchema,
    state: z
      .enum(["answering", "silent", "dead"])
      .describe("silent: it has not answered within 2 s; dead: it was declared dead, and its shards are still missing"),
    shards: z
      .string()
      .describe("the shards that it has last listed, such as 0-3,7; for a silent host, without those that have moved"),
    listed: count.describe("the number of these shards"),
    running: count.describe("how many of them run: none unless it answers, and none that is failing"),
    trouble: z.string().nullable().describe("what keeps shards from running there, in the host's own words"),
  })
  .meta({ id: "ShardHost" });

/** One set. */
export const shardSetSchema = z
  .object({
    name: z.string(),
    count,
    running: count.describe("the sum over all hosts; it also differs from `count` during a move"),
    hosts: z.array(shardHostSchema),
  })
  .meta({ id: "ShardSet" });

/** `GET /api/v1/shards`. */
export const shardsSchema = z
  .object({ at: time, observer: peerRefSchema, sets: z.array(shardSetSchema).describe("sorted by name") })
  .meta({ id: "Shards" });

/** The query of `GET /api/v1/shards/key`. */
export const shardKeyQuerySchema = z.strictObject({
  key: z.string().describe("the key, as in `request`"),
  name: z.string().optional().describe("only the set with this name, as in `openShards`; default: all sets"),
});

/** `GET /api/v1/shards/key`. */
export const shardKeySchema = z
  .object({
    at: time,
    observer: peerRefSchema,
    key: z.string(),
    sets: z
      .array(
        z.object({
          name: z.string(),
          count,
          shard: count.describe("the key's shard, from 0 to `count` - 1"),
          hosts: z
            .array(shardHostSchema)
            .describe("the host that has this shard; none or two during a move, and none while it can't open"),
        }),
      )
      .describe("sorted by name"),
  })
  .meta({ id: "ShardKey" });

/** See {@link shardHostSchema}. */
export type ShardHostAnswer = z.infer<typeof shardHostSchema>;
/** See {@link shardSetSchema}. */
export type ShardSetAnswer = z.infer<typeof shardSetSchema>;
/** See {@link shardsSchema}. */
export type ShardsAnswer = z.infer<typeof shardsSchema>;
/** See {@link shardKeySchema}. */
export type ShardKeyAnswer = z.infer<typeof shardKeySchema>;
/** See {@link shardKeyQuerySchema}. */
export type ShardKeyQuery = z.infer<typeof shardKeyQuerySchema>;
