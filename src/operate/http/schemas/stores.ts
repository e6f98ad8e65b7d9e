/** Key-value stores: their status, their keys, their values and their locks. */
import * as z from "zod";
import { count, cursor, milliseconds, peerRefSchema, time } from "./parts.ts";
import { payloadPreviewBytes, queueSchema, replicationSchema } from "./queues.ts";

// The store checks names and keys itself, and its errors state the limits.
const store = z.string().min(1).describe("name of the store");
const after = z.string().optional().describe("the value of `next` on the previous page");
const limit = z.coerce.number().int().min(1).max(1_000).default(100);

/** A store as its leader sees it. */
export const storeStatusSchema = z
  .object({
    keys: count.describe("including those that have expired in the last moments"),
    locks: count.describe("held locks"),
    bytes: count.describe("what the keys take of maxBytes"),
    maxBytes: z.number().min(0).describe("the budget, which is at most the room that the disks have for the store"),
    usage: z
      .number()
      .min(0)
      .describe(
        "the used share of the budget, with what other stores take of a shared one; while the store evicts, only the shared one counts",
      ),
    evicted: count.optional().describe("keys that it has evicted, if it has ever been written with the option evict"),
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

/** The query of `GET /api/v1/stores/locks`. */
export const storeLocksQuerySchema = z.strictObject({ store, after, limit: limit.describe("locks on a page") });

/** The query of `GET /api/v1/stores/keys`. */
export const storeKeysQuerySchema = z.strictObject({
  store,
  prefix: z.string().default("").describe("only keys that begin with this text"),
  after,
  limit: limit.describe("keys on a page"),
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

/** A held lock. */
export const storeLockSchema = z
  .object({
    name: z.string(),
    token: count.describe("the fencing token"),
    holder: peerRefSchema.describe("its address is empty if the member list has forgotten the peer"),
    ageMs: milliseconds.describe("time since it was granted"),
    ttlMs: milliseconds.describe("length of its lease"),
    leftMs: milliseconds.describe("it ends after this time, unless its holder renews it"),
    waiting: count.describe("calls that wait for it, in all processes"),
    waiters: z
      .array(
        z.object({
          peer: peerRefSchema,
          callers: count.describe("calls that share this place, because they use one handle"),
          waitedMs: milliseconds.describe("time in the line; a new leader counts from its election"),
        }),
      )
      .describe("the first ten places of its line"),
  })
  .meta({ id: "StoreLock" });

/** `GET /api/v1/stores/locks`. */
export const storeLocksSchema = z
  .object({ locks: z.array(storeLockSchema).describe("sorted by name"), next: cursor })
  .meta({ id: "StoreLocks" });

/** See {@link storeLockSchema}. */
export type StoreLockAnswer = z.infer<typeof storeLockSchema>;
/** See {@link storeLocksSchema}. */
export type StoreLocksAnswer = z.infer<typeof storeLocksSchema>;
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
