/** Common parts of the admin endpoint's schemas: see `../schemas.ts`. */
import * as z from "zod";

/** Milliseconds since 1970. */
export const time = z.int().min(0).describe("milliseconds since 1970");
/** A whole number, at least 0. */
export const count = z.int().min(0);
/** A duration in milliseconds. */
export const milliseconds = z.number().min(0);
/** A peer's id. */
export const peerId = z
  .string()
  .regex(/^[0-9a-f]+$/)
  .describe("a peer's id, in hexadecimal digits");
/** `ip:port`. */
export const address = z.string().describe("ip:port");
/** The name of a peer or seed in a network of one process. */
export const name = z.string().nullable().describe("name in a network of one process, such as p1; else null");
/** The protocol that a peer speaks. */
export const dialect = z.enum(["native", "classic"]);
/** The state of a peer. */
export const peerStatus = z.enum(["alive", "suspect", "dead", "left"]);
/** Where the next page begins. */
export const cursor = z.string().nullable().describe("the value of `after` for the next page; null on the last page");

/** A peer or seed. */
export const peerRefSchema = z
  .object({ id: peerId.nullable(), name, address })
  .meta({ id: "Someone", description: "A peer or seed. The id is null for classic peers and for seeds." });

/** The form of all errors. */
export const errorSchema = z
  .object({
    error: z.object({
      code: z.string().describe("one word for programs, such as bad-request or unauthorized"),
      message: z.string().describe("one sentence for people"),
    }),
  })
  .meta({ id: "Error" });

/** See {@link peerRefSchema}. */
export type PeerRef = z.infer<typeof peerRefSchema>;
/** See {@link errorSchema}. */
export type ErrorAnswer = z.infer<typeof errorSchema>;
