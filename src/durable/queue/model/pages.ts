/** Splits records into pages, each of which is one message or one block of a file. */
import { contentBytes, type QueueRecord, recordBytes } from "./records.ts";

/** The limit for a page. It allows at most 2,048 records, which take a few milliseconds to apply. */
export const pageMaxBytes = 262_144;
/** Upper bounds for the encoded type code, numbers and string lengths: in a `key` record, and in any other record. */
const keyBytes = 16;
const numbersBytes = 48;

/** Records that are consumed from the front, as in a `Queue`. */
export interface RecordSource<Item extends QueueRecord = QueueRecord> {
  readonly first: Item | undefined;
  shift(): unknown;
}

/**
 * Reads an iterable on demand. A finished generator still holds its variables, such as all jobs of a snapshot, and a
 * source may live as long as a session. So the source drops its reference to the iterator when that is exhausted.
 */
export function sourceOf<Item extends QueueRecord>(records: Iterable<Item>): RecordSource<Item> {
  let iterator: Iterator<Item, undefined> | undefined = records[Symbol.iterator]();
  const source = {
    first: undefined as Item | undefined,
    shift(): void {
      source.first = iterator?.next().value;
      if (source.first === undefined) iterator = undefined;
    },
  };
  source.shift();
  return source;
}

/**
 * Like {@link takePage}, for copying a whole state. Each page costs a round trip, which is slow on a busy machine. So
 * this function uses a tighter size estimate to fit in more records: it counts the producer's name only where it
 * changes, since only there is it encoded.
 */
export function takeBulkPage(source: RecordSource, maxBytes: number): QueueRecord[] {
  let producer = "";
  return takePage(source, maxBytes, (record) => {
    if (!("producer" in record)) return recordBytes(record);
    if (record.producer === producer) return record.type === "key" ? keyBytes : numbersBytes + contentBytes(record);
    producer = record.producer;
    return recordBytes(record);
  });
}

/**
 * Takes the records that fit, and at least one. A page never ends between a job and its state, or directly before a
 * `mark` record.
 */
export function takePage<Item extends QueueRecord>(
  source: RecordSource<Item>,
  maxBytes: number,
  bytesOf: (record: Item) => number = recordBytes,
): Item[] {
  const page: Item[] = [];
  let bytes = 0;
  for (let next = source.first; next !== undefined; next = source.first) {
    bytes += bytesOf(next);
    const isAttached = next.type === "mark" || (next.type === "state" && page.at(-1)?.type === "job");
    if (bytes > maxBytes && page.length > 0 && !isAttached) break;
    page.push(next);
    source.shift();
  }
  return page;
}
