/** Key-value stores: their status, their keys and their values. */
import * as z from "zod";
import { count, cursor, milliseconds, peerRefSchema, time } from "./parts.ts";
import { payloadPreviewBytes, queueSchema, replicationSchema } from "./queues.ts";

// The store checks names and keys itself, and its errors state the limits.
const store = z.string().min(1).describe("name of the store");

/** A store as its leader sees it. */
export const storeStatusSchema = z
  .object({
    keys: count.describe("including those that have expired in the last moments"),
    locks: count.describe("held locks"),
    bytes: count.describe("what the keys take of maxBytes"),
    maxBytes: z.number().min(0).describe("the budget, which is at most the room that the disks have for the store"),
    usage: z.number().min(0).describe("the used share of the budget, with what other stores take of a shared one"),
    ...replicationSchema.shape,
  })
  .meta({ id: "StoreStatus" });

/** One store. */
export const storeSchema = queueSchema.extend({ status: storeStatusSchema.nullable() }).meta({ id: "Store" });

/** `GET /api/v1/stores`. */
export const storesSchema = z
  .object({
    at: time,
    observer: peerRefSchema.describe("the peer that asked the leaders"),
    total: count.describe("number of stores with a replica, or a file here that can't be opened"),
    stores: z.array(storeSchema).describe("the first 500, sorted by name"),
  })
  .meta({ id: "Stores" });

/** The query of `GET /api/v1/stores/keys`. */
export const storeKeysQuerySchema = z.strictObject({
  store,
  prefix: z.string().default("").describe("only keys that begin with this text"),
  after: z.string().optional().describe("the value of `next` on the previous page"),
  limit: z.coerce.number().int().min(1).max(1_000).default(100).describe("keys on a page"),
});

/** The query of `GET /api/v1/stores/value`. */
export const storeValueQuerySchema = z.strictObject({ store, key: z.string().min(1) });

/** `GET /api/v1/stores/value`. */
export const storeValueSchema = z
  .object({
    key: z.string(),
    version: count,
    ttlMs: milliseconds.nullable().describe("time until it expires; null if it never does"),
    bytes: count.describe("size of the whole value"),
    text: z.string().describe(`the value as JSON; in a list, cut with an ellipsis after ${payloadPreviewBytes} bytes`),
  })
  .meta({ id: "StoreValue" });

/** `GET /api/v1/stores/keys`. */
export const storeKeysSchema = z
  .object({ keys: z.array(storeValueSchema).describe("sorted by key"), next: cursor })
  .meta({ id: "StoreKeys" });

/** See {@link storeStatusSchema}. */
export type StoreStatusAnswer = z.infer<typeof storeStatusSchema>;
/** See {@link storeSchema}. */
export type StoreAnswer = z.infer<typeof storeSchema>;
/** See {@link storesSchema}. */
export type StoresAnswer = z.infer<typeof storesSchema>;
/** See {@link storeValueSchema}. */
export type StoreValueAnswer = z.infer<typeof storeValueSchema>;
/** See {@link storeKeysSchema}. */
export type StoreKeysAnswer = z.infer<typeof storeKeysSchema>;
