/** Ends a span when its work has ended: at a return, an error, the end of a promise, or the end of a stream. */
import { type Context, context, type Span, SpanStatusCode } from "@opentelemetry/api";
import { redactedMessage, stackWith } from "../../peer/observe/error-details.ts";

/**
 * Runs code in a context, and ends the span when the code has finished.
 *
 * @param subject - the received message or outgoing call. Its payload is kept out of the span
 * @param mayStream - if true and the result is an async iterable, the span lasts until the iteration ends
 */
export function runIn<Result>(
  active: Context,
  span: Span,
  subject: object,
  run: () => Result,
  mayStream = false,
): Result {
  const succeed = (value: unknown) => {
    if (mayStream && isStream(value)) return streamIn(active, span, subject, value);
    span.end();
    return value;
  };
  const fail = (error: unknown): never => {
    recordError(span, subject, error);
    span.end();
    throw error;
  };
  let result: unknown;
  try {
    result = context.with(active, run);
  } catch (error) {
    fail(error);
  }
  const isPromise = typeof (result as PromiseLike<unknown> | undefined)?.then === "function";
  return (isPromise ? Promise.resolve(result).then(succeed, fail) : succeed(result)) as Result;
}

/** An async iterable, a stream of Node.js, or a web stream. */
interface AnyStream extends AsyncIterable<unknown> {
  on?(type: "error", listener: (error: unknown) => void): unknown;
  destroy?(): unknown;
  getReader?(): { read(): Promise<IteratorResult<unknown>>; cancel(): Promise<void> };
}

function isStream(value: unknown): value is AnyStream {
  return typeof value === "object" && value !== null && Symbol.asyncIterator in value;
}

/**
 * Traces a stream. A generator would not do: if it is ended before its first value, it runs no `finally` and does not
 * end its source.
 */
function streamIn(active: Context, span: Span, subject: object, stream: AnyStream): AsyncIterableIterator<unknown> {
  // The iterator of a web stream would close it only after the pending read.
  const reader = typeof stream.getReader === "function" ? stream.getReader() : undefined;
  const iterator =
    reader === undefined
      ? stream[Symbol.asyncIterator]()
      : { next: () => reader.read(), return: () => reader.cancel() };
  const isOfNode = typeof stream.on === "function" && typeof stream.destroy === "function";
  let isEnded = false;
  const end = () => {
    if (!isEnded) span.end();
    isEnded = true;
  };
  const step = async (run: () => Promise<IteratorResult<unknown>>) => {
    try {
      const result = await context.with(active, run);
      if (result.done) end();
      return result;
    } catch (error) {
      if (!isEnded) recordError(span, subject, error);
      end();
      throw error;
    }
  };
  return {
    // The peer needs these methods to close a stream of Node.js, and to handle its errors between reads.
    ...(isOfNode && {
      on: stream.on!.bind(stream),
      destroy() {
        end();
        context.with(active, () => stream.destroy!());
      },
    }),
    next: () => step(() => iterator.next()),
    return: (value) =>
      step(async () => {
        await iterator.return?.(value);
        return { value, done: true };
      }),
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}

function recordError(span: Span, subject: object, error: unknown): void {
  // Not `instanceof`: errors of Node.js fail that test under Jest.
  const { name, code, message } = Object(error) as Record<string, unknown>;
  const type = name === "HearsayError" ? code : name;
  span.setAttribute("error.type", typeof type === "string" ? type : "_OTHER");
  if (typeof message !== "string") return void span.setStatus({ code: SpanStatusCode.ERROR });
  // Of Hearsay's errors, only `failed` carries the message of a handler.
  const shown = name === "HearsayError" && code !== "failed" ? message : redactedMessage(message, subject);
  span.setStatus({ code: SpanStatusCode.ERROR, message: shown });
  span.recordException({ name, code, message: shown, stack: stackWith(error, shown) } as Error);
}
