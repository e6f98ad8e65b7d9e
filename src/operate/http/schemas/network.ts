/** Answers of a network in one process (`hearsay up`). */
import * as z from "zod";
import { address, count, dialect, milliseconds, peerId, time } from "./parts.ts";

/** The state of a peer, by the latest liveness tests or by what other peers say. */
export const livenessSchema = z
  .discriminatedUnion("type", [
    z.object({ type: z.literal("untested") }),
    z.object({ type: z.literal("ok"), roundTripMs: milliseconds }),
    z.object({ type: z.literal("silent"), silences: count }),
    z.object({ type: z.literal("suspect") }),
    z.object({ type: z.literal("dead"), by: count.nullable(), of: count.nullable() }),
  ])
  .meta({ id: "Liveness", description: "dead: `by` counts the peers that say so, `of` all other peers." });

/** A peer of a network in one process. */
export const networkPeerSchema = z
  .object({
    name: z.string(),
    id: peerId.nullable(),
    address,
    dialect,
    status: z.enum(["joining", "joined", "frozen", "killed", "left"]),
    startedAt: time,
    endedAt: time.nullable(),
    neighbors: z.array(z.string()).describe("names of its neighbors"),
    published: count,
    expected: count.describe("number of messages that it should have received"),
    delivered: count.describe("number of those messages that it has received"),
    liveness: livenessSchema,
    group: count.nullable().describe("its group in the partition, counted from 0; null without a partition"),
    isOutside: z
      .literal(true)
      .optional()
      .describe(
        "it has joined a network with classic peers from another process. Its name is its address, and actions don't apply to it",
      ),
  })
  .meta({ id: "NetworkPeer" });

/** A seed of a network in one process. */
export const networkSeedSchema = z
  .object({
    name: z.string(),
    address,
    registered: count,
    group: count.nullable(),
  })
  .meta({ id: "NetworkSeed" });

/** A link between two peers. Either side may have dialed. */
export const networkLinkSchema = z
  .object({
    a: z.string(),
    b: z.string(),
    kind: z
      .enum(["eager", "lazy", "classic"])
      .describe("eager: a tree in use sends messages on it; lazy: only announcements; classic: one side is classic"),
    roots: z.array(z.string()).describe("roots (names or ids) of the trees in use that send messages over it"),
    isTwoWay: z.boolean().describe("true: both sides know the link"),
    isCut: z.boolean().describe("true: nothing gets through, and at least one side has not noticed yet"),
  })
  .meta({ id: "NetworkLink" });

/** The arrival of a message at one peer. */
export const hopSchema = z
  .object({
    peer: z.string().describe("the peer that received it"),
    from: z.string().nullable().describe("the peer that sent it; null at its origin, and if unknown"),
    round: count.nullable().describe("hops from the origin; null if unknown"),
    at: time,
  })
  .meta({ id: "Hop" });

/** A recent message, and its path. */
export const messagePathSchema = z
  .object({
    id: z.string(),
    origin: z.string().describe("name of the publisher, or its address if it has no name"),
    topic: z.string(),
    preview: z.string().describe("its first 100 characters, and an ellipsis if more follow; empty if it is not text"),
    publishedAt: time,
    expected: count.describe("number of other peers that should get it"),
    delivered: count,
    hops: z.array(hopSchema).describe("in order of time, beginning at the origin; at most 1,000"),
  })
  .meta({ id: "MessagePath" });

/** `GET /api/v1/network`: the whole network, as it is now. */
export const networkSchema = z
  .object({
    at: time,
    network: z.string(),
    dialect: z.enum(["native", "classic", "mixed"]),
    seeds: z.array(networkSeedSchema),
    peers: z.array(networkPeerSchema).describe("in order of start; includes the latest 1,000 that have ended"),
    links: z.array(networkLinkSchema),
    seedLists: z
      .array(z.object({ seed: z.string(), peers: z.array(z.string()) }))
      .describe("each seed's list in order of arrival: names, or else addresses"),
    misses: z
      .array(z.object({ peer: z.string(), observer: z.string(), count }))
      .describe("`peer` has missed the last `count` tests of its classic neighbor"),
    cuts: z.array(z.object({ a: z.string(), b: z.string() })).describe("paths that were cut one by one"),
    isPartitioned: z.boolean(),
    sendsStraight: z
      .boolean()
      .describe("true: all native peers send directly to each other, so hops need not follow the links"),
    messages: z.array(messagePathSchema).describe("the latest messages, newest first"),
  })
  .meta({ id: "Network" });

/** See {@link livenessSchema}. */
export type LivenessAnswer = z.infer<typeof livenessSchema>;
/** See {@link networkPeerSchema}. */
export type NetworkPeer = z.infer<typeof networkPeerSchema>;
/** See {@link networkSeedSchema}. */
export type NetworkSeed = z.infer<typeof networkSeedSchema>;
/** See {@link networkLinkSchema}. */
export type NetworkLink = z.infer<typeof networkLinkSchema>;
/** See {@link hopSchema}. */
export type Hop = z.infer<typeof hopSchema>;
/** See {@link messagePathSchema}. */
export type MessagePath = z.infer<typeof messagePathSchema>;
/** See {@link networkSchema}. */
export type NetworkAnswer = z.infer<typeof networkSchema>;
