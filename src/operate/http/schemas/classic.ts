/** Answers about a classic peer of a network in one process (`hearsay up`). */
import * as z from "zod";
import { address, count, milliseconds, name, peerRefSchema, time } from "./parts.ts";

/** A neighbor of a classic peer. */
export const classicNeighborSchema = z
  .object({
    name,
    address,
    misses: count.describe("liveness tests in a row that it has not answered; the third ends the link"),
    rttMs: milliseconds.nullable().describe("round trip of the last test that it answered"),
  })
  .meta({ id: "ClassicNeighbor" });

/** An entry of a Message List. */
export const messageListEntrySchema = z
  .object({
    text: z.string().describe("the whole message, as it travels"),
    hash: z.string().describe("SHA-256 of the text, in hexadecimal digits"),
    at: time.describe("when the peer first had it"),
    from: z.string().nullable().describe("name of the first sender, or else its address or IP; null for its own"),
  })
  .meta({ id: "MessageListEntry" });

/** `GET /api/v1/classic`. */
export const classicPeerSchema = z
  .object({
    observer: peerRefSchema,
    neighbors: z.array(classicNeighborSchema),
    messageList: z.object({
      size: count.describe("number of messages that the peer remembers"),
      entries: z.array(messageListEntrySchema).describe("the latest ones, newest first"),
    }),
  })
  .meta({ id: "ClassicPeer" });

/** See {@link messageListEntrySchema}. */
export type MessageListEntryAnswer = z.infer<typeof messageListEntrySchema>;
/** See {@link classicPeerSchema}. */
export type ClassicPeerAnswer = z.infer<typeof classicPeerSchema>;
