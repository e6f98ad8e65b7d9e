/** The streams that handlers return. Nobody else holds them, so they are ended here, and their errors handled. */
import type { Returned } from "./inbound-call.js";

/** An async iterable, a stream of Node.js, or a web stream. */
export interface ReturnedStream {
  next(): Promise<{ readonly done?: boolean | undefined; readonly value?: Returned }>;
  /** Also while `next` waits. A generator can end only when it next yields. */
  close(): void;
}

interface AnyStream extends AsyncIterable<Returned> {
  on?(type: "error", listener: (error: unknown) => void): unknown;
  destroy?(): unknown;
  getReader?(): { read: ReturnedStream["next"]; cancel(): Promise<void> };
}

/**
 * Takes over what a handler has returned. Undefined if that is no stream.
 *
 * @param onError - gets errors that no `next` may be there to throw
 */
export function streamOf(value: unknown, onError: (error: unknown) => void): ReturnedStream | undefined {
  if (typeof value !== "object" || value === null || !(Symbol.asyncIterator in value)) return undefined;
  const stream = value as AnyStream;
  const guarded = (close: () => unknown) => (): void => void (async () => close())().catch(onError);
  // The `return` of both kinds of iterators would wait for the next piece, and does nothing before the first read.
  if (typeof stream.getReader === "function") {
    const reader = stream.getReader();
    return { next: () => reader.read(), close: guarded(() => reader.cancel()) };
  }
  const isOfNode = typeof stream.on === "function" && typeof stream.destroy === "function";
  if (isOfNode) stream.on!("error", onError);
  const iterator = stream[Symbol.asyncIterator]();
  return { next: () => iterator.next(), close: guarded(() => (isOfNode ? stream.destroy!() : iterator.return?.())) };
}
