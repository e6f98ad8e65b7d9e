/** The context of a trace in the headers of a message. */
import { type Context, propagation, ROOT_CONTEXT, type SpanContext, trace } from "@opentelemetry/api";
import type { MessageHeaders } from "../../index.ts";

/** The limit for the headers of a message, as JSON in ASCII. */
const headersMaxBytes = 8_192;
/** The trace headers to drop, in this order, if a message's headers are too large. Baggage alone may have 8 KiB. */
const dispensable = ["baggage", "tracestate"];

/** The span that created a message. Undefined if its headers name none. */
export function creationContextOf(headers: MessageHeaders): SpanContext | undefined {
  return trace.getSpanContext(propagation.extract(ROOT_CONTEXT, headers));
}

/** The headers, with as much of a context as fits. Tracing must not be the reason that a message is refused. */
export function withContext(headers: MessageHeaders, active: Context): MessageHeaders {
  const added: Record<string, string> = {};
  propagation.inject(active, added);
  for (let dropped = 0; dropped <= dispensable.length; dropped++) {
    const all = { ...added, ...headers };
    if (bytesOf(all) <= headersMaxBytes) return all;
    delete added[dispensable[dropped] ?? ""];
  }
  return headers;
}

function bytesOf(headers: MessageHeaders): number {
  return JSON.stringify(headers).replace(/[\x7f-\uffff]/g, "\\u0000").length;
}
