/** The events of the event stream. */
import * as z from "zod";
import { count, dialect, milliseconds, peerRefSchema, time } from "./parts.js";
import { directoryEntrySchema } from "./peer-answers.js";

const observed = { at: time, observer: peerRefSchema.describe("the peer or seed that reports it") };

const directoryEvent = <Type extends string>(type: Type) =>
  z.object({ type: z.literal(type), ...observed, peer: directoryEntrySchema });

const peerAction = <Type extends string>(type: Type) =>
  z.object({ type: z.literal(type), at: time, peer: peerRefSchema });

/** All events of `GET /api/v1/events`. This is the `data` of an event. Its `type` is also the event's name. */
export const streamEventSchema = z
  .discriminatedUnion("type", [
    z.object({
      type: z.literal("hello"),
      at: time,
      kind: z.enum(["peer", "seed", "network"]),
      isResumed: z.boolean().describe("true: continues after Last-Event-ID, with the missed events or their number"),
    }),
    z.object({
      type: z.literal("dropped"),
      at: time,
      count: count.nullable().describe("number of events that this listener lost; null if unknown"),
    }),
    directoryEvent("join"),
    directoryEvent("update"),
    directoryEvent("suspect"),
    directoryEvent("alive"),
    directoryEvent("dead"),
    directoryEvent("leave"),
    z.object({ type: z.literal("link"), ...observed, neighbor: peerRefSchema, dialect }),
    z.object({ type: z.literal("unlink"), ...observed, neighbor: peerRefSchema, dialect, reason: z.string() }),
    z.object({
      type: z.literal("slow"),
      ...observed,
      neighbor: peerRefSchema,
      isSlow: z.boolean().describe("true: the neighbor reads too slowly; false: no longer"),
    }),
    z.object({
      type: z.literal("message"),
      ...observed,
      id: z.string(),
      origin: peerRefSchema,
      topic: z.string(),
      publishedAt: time,
      bytes: count.describe("size of the payload"),
      preview: z.string().describe("the first 100 characters; empty if it is not text"),
      expected: count.nullable().describe("number of other peers that should get it; null for a single peer"),
    }),
    z.object({
      type: z.literal("hop"),
      at: time,
      message: z.string().describe("id of the message"),
      origin: z.string().describe("name of the publisher, or its address if it has no name"),
      from: z.string().nullable().describe("null if unknown"),
      to: z.string(),
      round: count.nullable(),
      isLast: z.boolean().describe("true: now all expected peers have the message"),
    }),
    z.object({ type: z.literal("gap"), ...observed, origin: peerRefSchema, count }),
    z.object({ type: z.literal("joined"), ...observed, isAlone: z.boolean() }),
    z.object({
      type: z.literal("notice"),
      ...observed,
      code: z.string().describe("such as alone, registered, seed-failed, turned-away, credentials, warning"),
      text: z.string(),
      about: peerRefSchema.optional().describe("for the codes silent and reported: the peer that does not answer"),
      misses: count.optional().describe("for the code silent: the tests in a row that this peer has missed"),
    }),
    z.object({
      type: z.literal("registration"),
      at: time,
      seed: peerRefSchema,
      peer: peerRefSchema,
      change: z.enum(["added", "removed", "kept"]).describe("kept: it was reported dead, but it answers"),
      reason: z.string().nullable(),
    }),
    peerAction("started"),
    peerAction("killed"),
    peerAction("frozen"),
    peerAction("thawed"),
    peerAction("left"),
    peerAction("mourned").extend({
      afterMs: milliseconds.describe("time from the kill until all living peers say that it is dead"),
    }),
    z.object({ type: z.literal("cut"), at: time, a: z.string(), b: z.string() }),
    z.object({ type: z.literal("partitioned"), at: time, groups: z.array(z.array(z.string())) }),
    z.object({ type: z.literal("healed"), at: time }),
  ])
  .meta({ id: "StreamEvent" });

/** The types of all events, in the order of the schema. */
export const streamEventTypes: readonly StreamEvent["type"][] = streamEventSchema.options.map(
  (option) => option.shape.type.value,
);

/** See {@link streamEventSchema}. */
export type StreamEvent = z.infer<typeof streamEventSchema>;
