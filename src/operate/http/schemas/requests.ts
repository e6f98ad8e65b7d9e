/** Requests of actions, and their answers. */
import * as z from "zod";
import { count, name, peerRefSchema } from "./parts.ts";

// The peer checks the length, because its error says how many bytes the topic has.
const topic = z.string().min(1).describe("at most 255 bytes of UTF-8");

/** `POST /api/v1/publish`. */
export const publishRequestSchema = z
  .strictObject({
    topic: topic.default("demo"),
    text: z.string().optional().describe("the message as text; give text or base64"),
    base64: z.base64().optional().describe("the message in base64; give text or base64"),
    peer: z.string().optional().describe("name of the peer that publishes it; only in a network of one process"),
    allowAlone: z.boolean().optional().describe("publish it even if there is no neighbor; default: as in peer.publish"),
  })
  .refine(({ text, base64 }) => (text === undefined) !== (base64 === undefined), "needs either text or base64")
  .meta({ id: "PublishRequest" });

/** The answer to {@link publishRequestSchema}. */
export const publishedSchema = z
  .object({
    id: z.string().describe("id of the message"),
    peer: name,
    neighbors: count.describe("number of neighbors it was sent to; if not 0, at least one has confirmed it"),
  })
  .meta({ id: "Published" });

/** `POST /api/v1/ask`. */
export const askRequestSchema = z
  .strictObject({
    topic,
    text: z.string().default("").describe("the request"),
    timeoutMs: z.int().min(1).max(30_000).optional().describe("longest time for an answer; default: as in peer.ask"),
    peer: z.string().optional().describe("name of the peer that asks; only in a network of one process"),
  })
  .meta({ id: "AskRequest" });

/** The answer to {@link askRequestSchema}. */
export const answersSchema = z
  .object({
    answers: z
      .array(
        z.object({
          peer: peerRefSchema,
          text: z.string().nullable().describe("the answer; null if it is not UTF-8"),
          base64: z.string().nullable().describe("the answer if it is not UTF-8; else null"),
        }),
      )
      .describe("in order of arrival"),
    missing: z
      .array(
        z.object({
          peer: peerRefSchema,
          reason: z.enum(["dead", "left", "timeout", "no-handler", "failed"]),
          message: z.string().describe("the reason, for people"),
        }),
      )
      .describe("peers that did not answer"),
  })
  .meta({ id: "Answers" });

/** `POST /api/v1/peers`: starts one or several peers. */
export const addPeersRequestSchema = z
  .strictObject({ count: z.int().min(1).max(50).default(1) })
  .meta({ id: "AddPeersRequest" });

/** The answer to {@link addPeersRequestSchema}. */
export const addedPeersSchema = z.object({ peers: z.array(z.string()).describe("names") }).meta({ id: "AddedPeers" });

/** `POST /api/v1/links/cut`: nothing gets through between the two, in either direction. */
export const cutRequestSchema = z
  .strictObject({ a: z.string().min(1), b: z.string().min(1) })
  .meta({ id: "CutRequest", description: "Names of two peers or seeds." });

/** `POST /api/v1/partition`: cuts all paths between groups. */
export const partitionRequestSchema = z
  .strictObject({
    groups: z
      .array(z.array(z.string().min(1)).min(1).max(1_000))
      .min(1)
      .max(10)
      .describe("names of peers and seeds, each in one group; all others form one more group"),
  })
  .meta({ id: "PartitionRequest" });

/** The body of an action without parameters. */
export const emptyRequestSchema = z.strictObject({}).meta({ id: "EmptyRequest" });

/** The answer to an action on a network. */
export const doneSchema = z
  .object({ done: z.boolean().describe("false: there was nothing to do") })
  .meta({ id: "Done" });

/** See {@link publishRequestSchema}. */
export type PublishRequest = z.infer<typeof publishRequestSchema>;
/** See {@link publishedSchema}. */
export type PublishedAnswer = z.infer<typeof publishedSchema>;
/** See {@link askRequestSchema}. */
export type AskRequest = z.infer<typeof askRequestSchema>;
/** See {@link answersSchema}. */
export type AnswersAnswer = z.infer<typeof answersSchema>;
/** See {@link addPeersRequestSchema}. */
export type AddPeersRequest = z.infer<typeof addPeersRequestSchema>;
/** See {@link addedPeersSchema}. */
export type AddedPeersAnswer = z.infer<typeof addedPeersSchema>;
/** See {@link cutRequestSchema}. */
export type CutRequest = z.infer<typeof cutRequestSchema>;
/** See {@link partitionRequestSchema}. */
export type PartitionRequest = z.infer<typeof partitionRequestSchema>;
/** See {@link doneSchema}. */
export type DoneAnswer = z.infer<typeof doneSchema>;
