/** Answers of one peer or seed. */
import * as z from "zod";
import {
  address,
  count,
  cursor,
  dialect,
  milliseconds,
  name,
  peerId,
  peerRefSchema,
  peerStatus,
  time,
} from "./parts.ts";

/** Actions that an endpoint may offer. */
export const actionNames = [
  "publish",
  "ask",
  "set",
  "delete",
  "add-peer",
  "kill",
  "freeze",
  "thaw",
  "leave",
  "cut",
  "partition",
  "heal",
] as const;

/** `GET /api/v1/self`: the peer, seed or network of this endpoint. */
export const selfSchema = z
  .object({
    kind: z.enum(["peer", "seed", "network"]).describe("network: seeds and peers of one process (hearsay up)"),
    version: z.string().describe("version of hearsay"),
    id: peerId.nullable(),
    address: address.nullable().describe("null for kind network"),
    network: z.string(),
    dialect: z.enum(["native", "classic", "mixed"]),
    tags: z.record(z.string(), z.string()),
    isExposed: z.boolean().describe("true: other machines can link to it without encryption"),
    certificateExpiresAt: time.nullable().describe("end of its own certificate; null without one, as with a secret"),
    startedAt: time,
    now: time,
    isReady: z.boolean(),
    notReady: z.array(z.string()).describe("reasons why it is not ready, as in /readyz"),
    actions: z
      .array(z.enum(actionNames))
      .describe("the POST requests that this endpoint accepts, apart from those for queues"),
    hasPlayground: z.boolean().describe("true: it serves /playground/"),
  })
  .meta({ id: "Self" });

/** One peer of a member list. */
export const directoryEntrySchema = z
  .object({
    id: peerId.nullable(),
    name,
    address,
    dialect,
    status: peerStatus,
    epoch: z.int().min(0).describe("when its process started, by its own clock; 0 for a classic peer"),
    incarnation: count,
    tags: z.record(z.string(), z.string()),
    since: time.describe("when it got this status"),
    seenAt: time.nullable().describe("last contact of the observer itself; null if there was none"),
    rttMs: milliseconds.nullable().describe("the last round trip from the observer"),
    isSelf: z.boolean(),
    isObserver: z.boolean().describe("a tool that owns no keys, and is `alive` or has `left`"),
    zone: z.string().optional().describe("its availability zone; missing if it has none"),
    stableName: z.string().optional().describe("its option `stableName`; missing if it has none"),
    tasks: z
      .array(z.string())
      .optional()
      .describe("the elected tasks that it runs; missing if there are none, and in events"),
  })
  .meta({ id: "DirectoryEntry" });

/** How many peers of a member list are in each state. */
export const statusCounts = z
  .object({ alive: count, suspect: count, dead: count, left: count })
  .meta({ id: "StatusCounts" });

/** `GET /api/v1/directory`: the peers that one peer knows. */
export const directorySchema = z
  .object({
    observer: peerRefSchema.describe("the peer whose directory this is"),
    counts: statusCounts.describe("number of peers with each status, in the whole directory"),
    matching: count.describe("number of peers that match the filter, on all pages"),
    peers: z.array(directoryEntrySchema).describe("sorted by id; classic peers come last, sorted by address"),
    next: cursor,
  })
  .meta({ id: "Directory" });

/** How a link is secured: by the network's secret, by certificates, or not at all (`plain` and `classic`). */
export const linkSecurities = ["secret", "certificate", "plain", "classic"] as const;

/** One neighbor. */
export const neighborSchema = z
  .object({
    id: peerId.nullable(),
    name,
    address,
    dialect,
    security: z
      .enum(linkSecurities)
      .describe("secret, certificate: encrypted, with a proven identity; plain, classic: not encrypted"),
    secret: z.string().nullable().describe("digits that name the secret, without revealing it"),
    since: time,
    rttMs: milliseconds.nullable(),
    isCongested: z.boolean().describe("true: it reads too slowly, so it gets only announcements of messages"),
    queuedBytes: count.nullable().describe("bytes that wait to be written to it; null for classic neighbors"),
    eager: z.array(peerId).describe("roots of the trees on which it gets every message"),
    lazy: z.array(peerId).describe("roots of the trees on which it gets only announcements"),
  })
  .meta({ id: "Neighbor" });

const sendsStraight = z
  .boolean()
  .describe("true: this peer sends its messages to every peer itself, and not on a tree");

/** `GET /api/v1/neighbors`. */
export const neighborsSchema = z
  .object({ observer: peerRefSchema, sendsStraight, neighbors: z.array(neighborSchema) })
  .meta({ id: "Neighbors" });

/** One peer's place in one broadcast tree. */
export const treeSchema = z
  .object({
    root: peerRefSchema.describe("the peer at the root of the tree; its address is empty if unknown"),
    isOwn: z.boolean(),
    isInUse: z.boolean().describe("true: it carried a message in the last minute"),
    distance: count.nullable().describe("milliseconds from the root, at least one for each hop"),
    parent: peerRefSchema.nullable().describe("the next neighbor on the path to the root"),
    eager: z.array(peerRefSchema).describe("neighbors that get every message of this tree"),
    lazy: z.array(peerRefSchema).describe("neighbors that get only announcements"),
    activeAt: time.nullable().describe("when it last carried a message"),
  })
  .meta({ id: "Tree" });

/** `GET /api/v1/trees`. */
export const treesSchema = z
  .object({ observer: peerRefSchema, sendsStraight, trees: z.array(treeSchema) })
  .meta({ id: "Trees" });

/** The history of one process of a publisher. */
export const watermarkSchema = z
  .object({
    origin: peerRefSchema,
    epoch: time.describe("when that process started"),
    contiguous: count.describe("every message from number 1 to this one was received, or is lost"),
    last: count.describe("the highest message number seen"),
    missing: count.describe("number of earlier messages that were not received"),
    kept: count.describe("number of its messages in the history"),
    heardAt: time,
  })
  .meta({ id: "Mark" });

/** `GET /api/v1/history`. */
export const historySchema = z
  .object({
    observer: peerRefSchema,
    messages: count.describe("number of messages in the history"),
    bytes: count.describe("size of the history: payloads, and 100 bytes for each message"),
    total: count.describe("number of marks on all pages"),
    marks: z.array(watermarkSchema).describe("one for each process of each publisher, sorted by origin and epoch"),
    next: cursor,
  })
  .meta({ id: "History" });

/** Counts of one peer since its start, or sums of a whole network. */
const peerCounters = z.object({
  delivered: count.describe("messages from other peers, each counted once"),
  published: count,
  duplicates: count.describe("payloads that arrived again"),
  gaps: count.describe("lost messages"),
  dials: count.describe("connections dialed"),
  checks: count.describe("checks begun of whether a peer is alive"),
  repairs: count.describe("repair frames received"),
  crossZoneBytes: count.optional().describe("bytes sent to peers of other zones; missing without a zone"),
});

/** A metric that was added with `addMetrics`. */
const customMetricSchema = z
  .object({
    name: z.string(),
    help: z.string(),
    type: z.enum(["counter", "gauge"]),
    value: z.number().nullable(),
  })
  .meta({ id: "CustomMetric" });

/** `GET /api/v1/counters`: counts since the start. To get rates, compare two answers. */
export const countersSchema = z
  .discriminatedUnion("kind", [
    peerCounters.extend({
      kind: z.literal("peer"),
      at: time,
      upMs: milliseconds,
      neighbors: count,
      connections: count,
      directory: statusCounts,
      historyMessages: count,
      historyBytes: count,
      custom: z.array(customMetricSchema).describe("what addMetrics has added"),
    }),
    z.object({
      kind: z.literal("seed"),
      at: time,
      upMs: milliseconds,
      registered: count,
      connections: count,
      registrations: count.describe("new registrations since the start"),
      removals: count.describe("removed registrations since the start"),
    }),
    peerCounters.extend({
      kind: z.literal("network"),
      at: time,
      upMs: milliseconds,
      peers: count.describe("living peers"),
      seeds: count,
      links: count.describe("links that both sides know"),
      messages: count.describe("messages that any peer published"),
      expected: count.describe("number of deliveries that there should be"),
      happened: count.describe("number of those deliveries that have happened"),
      missing: count,
    }),
  ])
  .meta({ id: "Counters" });

/** `GET /api/v1/config`: the current tunables. */
export const configSchema = z
  .object({
    kind: z.enum(["peer", "seed"]),
    of: peerRefSchema,
    config: z
      .record(z.string(), z.unknown())
      .describe("docs/api/tunables.md explains each tunable; null stands for Infinity"),
  })
  .meta({ id: "Config" });

/** One registration with a seed. */
export const registrationSchema = z
  .object({
    id: peerId.nullable(),
    name,
    address,
    epoch: z.int().min(0),
    since: time,
    renewedAt: time.describe("when it last registered, or answered the seed"),
  })
  .meta({ id: "Registration" });

/** `GET /api/v1/registrations`: the peers that are registered with a seed. */
export const registrationsSchema = z
  .object({
    seed: peerRefSchema,
    total: count,
    registrations: z.array(registrationSchema).describe("sorted by address"),
    next: cursor,
  })
  .meta({ id: "Registrations" });

/** `GET /healthz`. */
export const healthSchema = z.object({ status: z.literal("ok"), upMs: milliseconds }).meta({ id: "Health" });

/** `GET /readyz`: 200 when ready, 503 when not. */
export const readinessSchema = z
  .object({ isReady: z.boolean(), reasons: z.array(z.string()).describe("reasons why it is not ready") })
  .meta({ id: "Readiness" });

/** An action that an endpoint may offer. */
export type ActionName = (typeof actionNames)[number];
/** See {@link selfSchema}. */
export type SelfAnswer = z.infer<typeof selfSchema>;
/** See {@link directoryEntrySchema}. */
export type DirectoryEntryAnswer = z.infer<typeof directoryEntrySchema>;
/** See {@link statusCounts}. */
export type StatusCounts = z.infer<typeof statusCounts>;
/** See {@link directorySchema}. */
export type DirectoryAnswer = z.infer<typeof directorySchema>;
/** See {@link neighborSchema}. */
export type NeighborAnswer = z.infer<typeof neighborSchema>;
/** See {@link neighborsSchema}. */
export type NeighborsAnswer = z.infer<typeof neighborsSchema>;
/** See {@link treeSchema}. */
export type TreeAnswer = z.infer<typeof treeSchema>;
/** See {@link treesSchema}. */
export type TreesAnswer = z.infer<typeof treesSchema>;
/** See {@link watermarkSchema}. */
export type WatermarkAnswer = z.infer<typeof watermarkSchema>;
/** See {@link historySchema}. */
export type HistoryAnswer = z.infer<typeof historySchema>;
/** See {@link countersSchema}. */
export type CountersAnswer = z.infer<typeof countersSchema>;
/** See {@link registrationSchema}. */
export type RegistrationAnswer = z.infer<typeof registrationSchema>;
/** See {@link registrationsSchema}. */
export type RegistrationsAnswer = z.infer<typeof registrationsSchema>;
