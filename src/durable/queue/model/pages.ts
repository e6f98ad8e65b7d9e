/** Splits records into pages, each of which is one message. */
import { type QueueRecord, recordBytes } from "./records.ts";

/** The limit for a page. It allows at most 2,048 records, which take a few milliseconds to apply. */
export const pageMaxBytes = 262_144;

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

/** Takes the records that fit, and at least one. A page never ends between a job and its state. */
export function takePage<Item extends QueueRecord>(source: RecordSource<Item>, maxBytes: number): Item[] {
  const page: Item[] = [];
  let bytes = 0;
  for (let next = source.first; next !== undefined; next = source.first) {
    bytes += recordBytes(next);
    const isAttached = next.type === "state" && page.at(-1)?.type === "job";
    if (bytes > maxBytes && page.length > 0 && !isAttached) break;
    page.push(next);
    source.shift();
  }
  return page;
}
