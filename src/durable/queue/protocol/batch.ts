/**
 * Packs several commands or results into one message. A message has only one JSON head and one page of records, so each
 * item states how many of the records belong to it.
 */
import { type QueueRecord, recordBytes } from "../model/records.ts";

interface HasRecords {
  readonly records?: readonly QueueRecord[] | undefined;
}

/** A command or result in the head of a message. */
export type Packed<Item> = Omit<Item, "records"> & { readonly records?: number | undefined };

/** Upper bound for the JSON of a command or result, apart from its arguments or value. */
const envelopeBytes = 96;
const numberMaxBytes = 25;

/** Upper bound for the size of a command or result. @param content - its arguments, value or reason */
export function itemBytes(content: unknown, records: readonly QueueRecord[] = []): number {
  let bytes = envelopeBytes;
  if (typeof content === "number") bytes += numberMaxBytes;
  else if (content !== undefined) bytes += Buffer.byteLength(JSON.stringify(content));
  for (const record of records) bytes += recordBytes(record);
  return bytes;
}

/** Separates items into heads and one page. */
export function pack<Item extends HasRecords>(items: readonly Item[]): [Packed<Item>[], QueueRecord[]] {
  const page: QueueRecord[] = [];
  const heads: Packed<Item>[] = [];
  for (let i = 0; i < items.length; i++) {
    const { records } = items[i]!;
    if (records !== undefined) for (let j = 0; j < records.length; j++) page.push(records[j]!);
    heads.push((records === undefined ? items[i] : { ...items[i], records: records.length }) as Packed<Item>);
  }
  return [heads, page];
}

/** The reverse of {@link pack}. */
export function unpack<Item extends HasRecords>(
  heads: readonly Packed<Item>[],
  page: readonly QueueRecord[] = [],
): Item[] {
  let end = 0;
  return heads.map((head) => {
    const start = end;
    end += head.records ?? 0;
    return { ...head, records: page.slice(start, end) } as unknown as Item;
  });
}
