/** Shared maps: answers of one peer, and requests to write. */
import * as z from "zod";
import { topicBytesMax } from "../../../peer/api/topics/topic.ts";
import { count, cursor, peerRefSchema, time } from "./parts.ts";

/** Kinds of shared maps, as `peer.latest()` and `peer.presence()` make them. */
export const mapKind = z.enum(["latest", "presence"]);

/** The name of a map, key or queue. */
export const boundedName = z
  .string()
  .min(1)
  .refine(
    (text) => new TextEncoder().encode(text).length <= topicBytesMax,
    `must have at most ${topicBytesMax} bytes of UTF-8`,
  );

/** One shared map. */
export const mapSchema = z
  .object({
    kind: mapKind,
    name: z.string(),
    entries: count,
    writtenAt: time.describe("when the newest entry was written"),
  })
  .meta({ id: "Map" });

/** `GET /api/v1/maps`. */
export const mapsSchema = z
  .object({
    observer: peerRefSchema,
    total: count.describe("number of maps on all pages"),
    maps: z.array(mapSchema).describe("maps with entries, sorted by kind and name"),
    next: cursor,
  })
  .meta({ id: "Maps" });

/** One entry of a shared map: a `latest` value or a `presence` entry. */
export const entrySchema = z
  .object({
    kind: mapKind,
    map: z.string(),
    key: z.string(),
    text: z.string().nullable().describe("the value; null if it is not UTF-8"),
    base64: z.string().nullable().describe("the value if it is not UTF-8; else null"),
    writer: peerRefSchema.describe("the peer that wrote the value, or where somebody is present"),
    writtenAt: time,
  })
  .meta({ id: "Entry" });

/** `GET /api/v1/entries`. */
export const entriesSchema = z
  .object({
    observer: peerRefSchema,
    counts: z.object({ latest: count, presence: count }).describe("number of entries in all maps"),
    matching: count.describe("number of entries that match the filter, on all pages"),
    entries: z.array(entrySchema).describe("sorted by kind, map and key; a page ends early after 1 MiB of values"),
    next: cursor,
  })
  .meta({ id: "Entries" });

const place = {
  map: boundedName.describe("the name of a `latest` map"),
  key: boundedName,
  peer: z.string().optional().describe("name of the peer that writes it; only in a network of one process"),
};

/** `POST /api/v1/set`. */
export const setRequestSchema = z
  .strictObject({
    ...place,
    text: z.string().optional().describe("the value as text, at most 16 KiB; give text or base64"),
    base64: z.base64().optional().describe("the value in base64; give text or base64"),
  })
  .refine(({ text, base64 }) => (text === undefined) !== (base64 === undefined), "needs either text or base64")
  .meta({ id: "SetRequest" });

/** `POST /api/v1/delete`. */
export const deleteRequestSchema = z.strictObject(place).meta({ id: "DeleteRequest" });

/** See {@link mapSchema}. */
export type MapAnswer = z.infer<typeof mapSchema>;
/** See {@link entrySchema}. */
export type EntryAnswer = z.infer<typeof entrySchema>;
/** See {@link entriesSchema}. */
export type EntriesAnswer = z.infer<typeof entriesSchema>;
