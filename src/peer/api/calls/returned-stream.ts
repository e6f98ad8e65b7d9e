/** Wraps the streams that handlers return. The peer owns them, so it must close them and handle their errors. */
import type { Returned } from "./inbound-call.ts";

/** An async iterable, a stream of Node.js, or a web stream. */
export interface ReturnedStream {
  next(): Promise<{ readonly done?: boolean | undefined; readonly value?: Returned }>;
  /** Closes the stream, even while `next` is pending. A generator ends only at its next `yield`. */
  close(): void;
}

interface AnyStream extends AsyncIterable<Returned> {
  on?(type: "error", listener: (error: unknown) => void): unknown;
  destroy?(): unknown;
  getReader?(): { read: ReturnedStream["next"]; cancel(): Promise<void> };
}

/**
 * Takes ownership of a handler's result. Returns undefined if it is not a stream.
 *
 * @param onError - receives errors that may occur while no `next` is pending
 */
export function streamOf(value: unknown, onError: (error: unknown) => void): ReturnedStream | undefined {
  if (typeof value !== "object" || value === null || !(Symbol.asyncIterator in value)) return undefined;
  const stream = value as AnyStream;
  const guarded = (close: () => unknown) => (): void => void (async () => close())().catch(onError);
  // Web and Node.js streams are closed directly. Their iterators' `return` would wait for the next chunk, and does
  // nothing before the first read.
  if (typeof stream.getReader === "function") {
    const reader = stream.getReader();
    return { next: () => reader.read(), close: guarded(() => reader.cancel()) };
  }
  const isOfNode = typeof stream.on === "function" && typeof stream.destroy === "function";
  if (isOfNode) stream.on!("error", onError);
  const iterator = stream[Symbol.asyncIterator]();
  return { next: () => iterator.next(), close: guarded(() => (isOfNode ? stream.destroy!() : iterator.return?.())) };
}
