/** Restores a store from a queue file. */
import { latestFormat, type QueueRecord } from "../model/records.ts";
import type { Store } from "../model/store.ts";
import { decodePage } from "../protocol/codec.ts";
import type { FileBytes } from "./file-bytes.ts";
import { sectionMaxBytes, sectionsOf } from "./format.ts";
import { fromOlder } from "./older-records.ts";
import type { FileHead } from "./read-head.ts";
import { type FileCondition, readPages } from "./read-pages.ts";

/** What a file has apart from the state. */
export interface Loaded {
  readonly condition: FileCondition;
  /** The clock skew in the file's last `clock` record. */
  readonly skewMs: number | undefined;
  /** Whether many jobs share one checksum, as in the files of releases up to 0.7. */
  readonly isCoarse: boolean;
  /** No job is larger than this. */
  readonly largestPageBytes: number;
}

/** Decodes a page of a file into today's records. */
export function recordsInPage(page: Buffer, { format }: FileHead): QueueRecord[] {
  return format === latestFormat ? decodePage(page) : decodePage(page).map(fromOlder);
}

/** Applies a file's intact records to an empty store. @param pause - is awaited between the steps of indexing */
export async function load(file: FileBytes, head: FileHead, store: Store, pause?: () => unknown): Promise<Loaded> {
  let skewMs: number | undefined;
  let isCoarse = false;
  let largestPageBytes = 0;
  store.beginLoad();
  const condition = await readPages(file, head.marker, (page) => {
    const records = recordsInPage(page, head);
    largestPageBytes = Math.max(largestPageBytes, page.length);
    isCoarse ||= page.length > sectionMaxBytes && sectionsOf(records).length > 1;
    for (const record of records) {
      if (record.type === "clock") skewMs = record.skewMs;
      else store.apply(record);
    }
  });
  for (const _ of store.finishLoad()) await pause?.();
  return { condition, skewMs, isCoarse, largestPageBytes };
}
