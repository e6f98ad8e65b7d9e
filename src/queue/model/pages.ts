/** Splits records into pages, each of which is one message or one block of a file. */
import { contentBytes, type QueueRecord, recordBytes } from "./records.js";

/** The limit for a page. It allows at most 2,048 records, which take a few milliseconds to apply. */
export const pageMaxBytes = 262_144;
/** Upper bounds for the code, numbers and lengths of a key, and of any other record. */
const keyBytes = 16;
const numbersBytes = 48;

/** Records that are consumed from the front, as in a `Queue`. */
export interface RecordSource<Item extends QueueRecord = QueueRecord> {
  readonly first: Item | undefined;
  shift(): unknown;
}

/**
 * Reads an iterable on demand. A finished generator still holds its variables, such as all jobs of a snapshot, and a
 * source may live as long as a session. So it lets go of the iterator at the end.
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
 * more records are fitted in: a page names a producer only when it changes, and only then does the name count.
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
 * Takes the records that fit, and at least one. A job's state stays in the page of its job, and a mark in that of the
 * record before it.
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
