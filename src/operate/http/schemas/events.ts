/** The events of the event stream. */
import * as z from "zod";
import { count, dialect, milliseconds, peerRefSchema, time } from "./parts.ts";
import { directoryEntrySchema } from "./peer-answers.ts";

const observed = { at: time, observer: peerRefSchema.describe("the peer or seed that reports it") };

const directoryEvent = <Type extends string>(type: Type) =>
  z
    .object({ type: z.literal(type), ...observed, peer: directoryEntrySchema })
    .describe("A peer has changed in the member list of `observer`. `hearsay up` reports only the first observer.");

const peerAction = <Type extends string>(type: Type) =>
  z
    .object({ type: z.literal(type), at: time, peer: peerRefSchema })
    .describe("An action was applied to a peer of `hearsay up`.");

/** All events of `GET /api/v1/events`. This is the `data` of an event. Its `type` is also the event's name. */
export const streamEventSchema = z
  .discriminatedUnion("type", [
    z
      .object({
        type: z.literal("hello"),
        at: time,
        kind: z.enum(["peer", "seed", "network"]),
        isResumed: z.boolean().describe("true: continues after Last-Event-ID, with the missed events or their number"),
      })
      .describe("The stream has started or resumed."),
    z
      .object({
        type: z.literal("dropped"),
        at: time,
        count: count.nullable().describe("number of events that this listener lost; null if unknown"),
      })
      .describe("This client has missed events, because it was too slow or away for too long."),
    directoryEvent("join"),
    directoryEvent("update"),
    directoryEvent("suspect"),
    directoryEvent("alive"),
    directoryEvent("dead"),
    directoryEvent("leave"),
    z
      .object({ type: z.literal("link"), ...observed, neighbor: peerRefSchema, dialect })
      .describe("`observer` has a new neighbor."),
    z
      .object({ type: z.literal("unlink"), ...observed, neighbor: peerRefSchema, dialect, reason: z.string() })
      .describe("`observer` has lost a neighbor."),
    z
      .object({
        type: z.literal("slow"),
        ...observed,
        neighbor: peerRefSchema,
        isSlow: z.boolean().describe("true: the neighbor reads too slowly; false: no longer"),
      })
      .describe("A neighbor of `observer` has become slow, or has caught up."),
    z
      .object({
        type: z.literal("message"),
        ...observed,
        id: z.string(),
        origin: peerRefSchema,
        topic: z.string(),
        publishedAt: time,
        bytes: count.describe("size of the payload"),
        preview: z
          .string()
          .describe("its first 100 characters, and an ellipsis if more follow; empty if it is not text"),
        expected: count.nullable().describe("number of other peers that should get it; null for a single peer"),
      })
      .describe("A message was published."),
    z
      .object({
        type: z.literal("hop"),
        at: time,
        message: z.string().describe("id of the message"),
        origin: z.string().describe("name of the publisher, or its address if it has no name"),
        from: z.string().nullable().describe("null if unknown"),
        to: z.string(),
        round: count.nullable(),
        isLast: z.boolean().describe("true: now all expected peers have the message"),
      })
      .describe("In `hearsay up`, a message has traveled between two peers."),
    z
      .object({ type: z.literal("gap"), ...observed, origin: peerRefSchema, count })
      .describe("`observer` has lost messages of `origin`."),
    z
      .object({ type: z.literal("joined"), ...observed, isAlone: z.boolean() })
      .describe("`observer` has joined its network."),
    z
      .object({
        type: z.literal("notice"),
        ...observed,
        code: z.string().describe("such as alone, registered, seed-failed, turned-away, credentials, warning"),
        text: z.string(),
        about: peerRefSchema.optional().describe("for the codes silent and reported: the peer that does not answer"),
        misses: count.optional().describe("for the code silent: the tests in a row that this peer has missed"),
      })
      .describe(
        "A warning, or a new leader of the demo's queue. In `hearsay up`, `silent` and `reported` are a classic peer's missed test and death report.",
      ),
    z
      .object({
        type: z.literal("registration"),
        at: time,
        seed: peerRefSchema,
        peer: peerRefSchema,
        change: z.enum(["added", "removed", "kept"]).describe("kept: it was reported dead, but it answers"),
        reason: z
          .string()
          .nullable()
          .describe("why it was removed: `refused` or `silent` after a test, `expired` without one, or `it left`"),
      })
      .describe("A seed has added, removed or kept a peer."),
    peerAction("started"),
    peerAction("killed"),
    peerAction("frozen"),
    peerAction("thawed"),
    peerAction("left"),
    peerAction("mourned")
      .extend({
        afterMs: milliseconds.describe("time from the kill until all living peers say that it is dead"),
      })
      .describe("In `hearsay up`, all peers have declared a killed one dead."),
    z
      .object({ type: z.literal("cut"), at: time, a: z.string(), b: z.string() })
      .describe("In `hearsay up`, the path between `a` and `b` was cut."),
    z
      .object({
        type: z.literal("partitioned"),
        at: time,
        groups: z.array(z.array(z.string())).describe("the names of the running peers and seeds on each side"),
        peerCounts: z.array(count).describe("the number of peers in each group, without its seeds"),
      })
      .describe("In `hearsay up`, the paths between `groups` were cut."),
    z.object({ type: z.literal("healed"), at: time }).describe("In `hearsay up`, all paths were restored."),
  ])
  .meta({ id: "StreamEvent" });

/** The types of all events, in the order of the schema. */
export const streamEventTypes: readonly StreamEvent["type"][] = streamEventSchema.options.map(
  (option) => option.shape.type.value,
);

/** The query of `GET /api/v1/message`. */
export const messageQuerySchema = z.strictObject({ id: z.string().describe("of a `message` event") });

/** `GET /api/v1/message`. */
export const messageSchema = z
  .object({
    topic: z.string(),
    bytes: count.describe("size of the payload"),
    text: z.string().nullable().describe("the whole payload, if it is UTF-8"),
    base64: z.string().nullable().describe("the whole payload otherwise"),
  })
  .meta({ id: "Message" });

/** See {@link messageSchema}. */
export type MessageAnswer = z.infer<typeof messageSchema>;
/** See {@link streamEventSchema}. */
export type StreamEvent = z.infer<typeof streamEventSchema>;
