/** Query parameters of the requests. */
import * as z from "zod";
import { mapKind } from "./maps.ts";
import { peerStatus } from "./parts.ts";

const limitDefault = 100;

const several = (text: string) =>
  z
    .union([z.string(), z.array(z.string())])
    .transform((given) => (typeof given === "string" ? given.split(",") : given.flatMap((one) => one.split(","))))
    .describe(text);

const peer = z
  .string()
  .optional()
  .describe("name, id or address of the peer to ask, in a network of one process; default: the first living peer");

const page = {
  limit: z.coerce.number().int().min(1).max(1_000).default(limitDefault).describe("entries on a page"),
  after: z.string().max(600).optional().describe("the value of `next` on the previous page"),
};

/** For requests without parameters. */
export const noQuerySchema = z.strictObject({});

/** Selects the peer to ask. */
export const peerQuerySchema = z.strictObject({ peer });

/** `GET /api/v1/directory`. */
export const directoryQuerySchema = z.strictObject({
  peer,
  status: several("only peers with one of these statuses, separated by commas").pipe(z.array(peerStatus)).optional(),
  tag: z
    .union([z.string(), z.array(z.string())])
    .transform((given) => (typeof given === "string" ? [given] : given))
    .optional()
    .describe("only peers with this tag: a name, or name=value; may be given several times"),
  ...page,
});

/** `GET /api/v1/history`. */
export const historyQuerySchema = z.strictObject({ peer, ...page });

/** `GET /api/v1/maps`. */
export const mapsQuerySchema = z.strictObject({ peer, ...page });

/** `GET /api/v1/entries`. */
export const entriesQuerySchema = z.strictObject({
  peer,
  kind: mapKind.optional().describe("only entries of this kind of map"),
  map: z.string().optional().describe("only entries of the map with this name"),
  key: z.string().optional().describe("only entries with this key"),
  search: z.string().optional().describe("only entries whose map or key contains this text, in upper or lower case"),
  ...page,
  // This cursor may be longer than others, because the names in it are escaped.
  after: z.string().max(2_000).optional().describe("the value of `next` on the previous page"),
});

/** `GET /api/v1/registrations`. */
export const registrationsQuerySchema = z.strictObject({
  seed: z.string().optional().describe("name or address of a seed, in a network of one process; default: the first"),
  ...page,
});

/** `GET /api/v1/config`. */
export const configQuerySchema = z.strictObject({
  peer,
  seed: z.string().optional().describe("name or address of a seed to ask, instead of a peer"),
});

/** `GET /api/v1/network`. */
export const networkQuerySchema = z.strictObject({
  messages: z.coerce.number().int().min(0).max(100).default(20).describe("number of latest messages in the answer"),
});

/** `GET /api/v1/classic`. */
export const classicQuerySchema = z.strictObject({
  peer: z.string().optional().describe("name or address of a classic peer; default: the first living one"),
  messages: z.coerce.number().int().min(0).max(100).default(20).describe("number of entries of its Message List"),
});

/** `GET /api/v1/events`. */
export const eventsQuerySchema = z.strictObject({
  types: several("only these events, separated by commas; hello and dropped always come").optional(),
  past: z.coerce
    .number()
    .int()
    .min(0)
    .default(0)
    .describe("number of earlier events to send first, without messages and updates; the latest 1,000 are kept"),
});

/** See {@link entriesQuerySchema}. */
export type EntriesQuery = z.infer<typeof entriesQuerySchema>;
