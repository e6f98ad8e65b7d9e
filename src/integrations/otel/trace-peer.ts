/** Makes the spans of one peer. See https://opentelemetry.io/docs/specs/semconv/messaging/messaging-spans/. */

import {
  type Attributes,
  context,
  propagation,
  ROOT_CONTEXT,
  SpanKind,
  type TracerProvider,
  trace,
} from "@opentelemetry/api";
import type { IncomingCall, MessageHeaders, OutgoingCall, Peer, ReceivedMessage } from "../../index.ts";
import { checkNames } from "../../peer/api/options/option-names.ts";
import { version } from "../../peer/observe/version.ts";
import { creationContextOf, withContext } from "./headers.ts";
import { runIn } from "./span-end.ts";

/** Options of {@link tracePeer}. */
export interface TraceOptions {
  /** Creates the spans. Default: the global provider, which records nothing without an SDK. */
  readonly tracerProvider?: TracerProvider | undefined;
  /**
   * For topics with ids in them: returns a name such as `user:{id}`, which replaces the topic in the names of spans.
   * Tracing tools group spans by name, so this keeps their cardinality low. Undefined keeps the topic.
   */
  readonly template?: ((topic: string) => string | undefined) | undefined;
}

/** The tracing of one peer. Its functions need no `this`. */
export interface PeerTracing {
  /**
   * Runs a handler in a span that continues the trace of a message, and returns its result. Use it for messages from
   * `subscribe`. The handlers of `listen`, `answer` and `work` get such a span automatically.
   */
  readonly process: <Message extends ReceivedMessage, Result>(
    message: Message,
    handler: (message: Message) => Result,
  ) => Result;
  /** Removes the tracing from the peer. */
  readonly stop: () => void;
}

/** Topics of Hearsay itself, such as the requests of a dashboard, begin with this character. */
const internal = "\u0001";

/**
 * Makes a span for each message, request and job that a peer sends or handles, and carries the trace in the headers.
 *
 * ```ts
 * const tracing = tracePeer(peer);
 * for await (const message of peer.subscribe("orders")) await tracing.process(message, ship);
 * ```
 *
 * Spans follow version 1.45 of OpenTelemetry's messaging conventions, which are not yet stable. They are named after the
 * operation and the topic. They include no payloads, and error messages are redacted as in the log. Shared maps and
 * dashboard queries are not traced.
 *
 * - `publish`, `send`, `enqueue`, `ask`, `request` and `dispatch` are producer spans, which end when the call's promise
 *   settles. `requestStream` is traced as a `request` that ends at the first chunk.
 * - `process` (also for `listen`), `answer` and `work` are consumer spans, which end when the handler's promise settles
 *   or its stream ends. Each attempt of a job has its own. A consumer span is a child of the producer span, and links
 *   to it. If `process` is called inside another span, that one is the parent, and only the link points to the producer.
 *
 * | Attribute | Value |
 * |---|---|
 * | `messaging.system.name`, `messaging.system` | `hearsay` |
 * | `messaging.operation.name` | The operation |
 * | `messaging.operation.type` | `send` or `process` |
 * | `messaging.destination.name`, `messaging.destination.template` | The topic, and the result of `template` |
 * | `messaging.client.id` | The peer's id |
 * | `messaging.message.id` | The id of a published message |
 * | `error.type` | The code of a `HearsayError`, or the name of another error. The span's status is then an error |
 *
 * The global propagator injects the headers, by default `traceparent`, `tracestate` and `baggage`. A trace context that
 * you put into the headers is kept; the span then has the client kind, and links to that context. Tracing never pushes
 * headers over their limit of 8 KiB. It first drops `baggage`, then `tracestate`, and then the other trace headers.
 *
 * @throws TypeError for an invalid argument; HearsayError `bad-option` for an unknown option
 */
export function tracePeer(peer: Pick<Peer, "id" | "intercept">, options: TraceOptions = {}): PeerTracing {
  checkNames(options, { tracerProvider: true, template: true });
  const { tracerProvider = trace, template } = options;
  if (template !== undefined && typeof template !== "function") throw new TypeError("template must be a function");
  if (typeof peer?.intercept !== "function") throw new TypeError("tracePeer needs a peer of `await createPeer()`");
  const tracer = tracerProvider.getTracer("hearsay", version);

  const describe = (operation: string, type: "send" | "process", topic: string): [string, Attributes] => {
    const general = template?.(topic);
    const attributes = {
      "messaging.system.name": "hearsay",
      // The attribute's earlier name, by which most tools still recognize a messaging span.
      "messaging.system": "hearsay",
      "messaging.operation.name": operation,
      "messaging.operation.type": type,
      "messaging.destination.name": topic,
      "messaging.client.id": peer.id,
      ...(general === undefined ? {} : { "messaging.destination.template": general }),
    };
    return [`${operation} ${general ?? topic}`, attributes];
  };

  const sending = (call: OutgoingCall, next: (headers: MessageHeaders) => Promise<unknown>) => {
    const { kind, topic, headers } = call;
    if (typeof topic !== "string" || topic.startsWith(internal)) return next(headers);
    const [name, attributes] = describe(kind, "send", topic);
    // If the application has put a trace context into the headers, OpenTelemetry's conventions say to keep it.
    const given = creationContextOf(headers);
    const role =
      given === undefined ? { kind: SpanKind.PRODUCER } : { kind: SpanKind.CLIENT, links: [{ context: given }] };
    const span = tracer.startSpan(name, { attributes, ...role });
    const active = trace.setSpan(context.active(), span);
    return runIn(active, span, call, async () => {
      const result = await next(given === undefined ? withContext(headers, active) : headers);
      if (kind === "publish") span.setAttribute("messaging.message.id", (result as { readonly id: string }).id);
      return result;
    });
  };

  const handle = <Result>(
    operation: string,
    message: ReceivedMessage,
    ambient: typeof ROOT_CONTEXT,
    run: () => Result,
  ) => {
    const [name, attributes] = describe(operation, "process", message.topic);
    // Only the ids of published messages are unique.
    if (!message.isDirect) attributes["messaging.message.id"] = message.id;
    const creation = creationContextOf(message.headers);
    const links = creation === undefined ? [] : [{ context: creation }];
    const carried = propagation.extract(ambient, message.headers);
    // If another span is active, the conventions make that span the parent, and only link to the message's span.
    const outer = trace.getSpan(ambient);
    const parent = outer === undefined ? carried : trace.setSpan(carried, outer);
    const span = tracer.startSpan(name, { attributes, kind: SpanKind.CONSUMER, links }, parent);
    return runIn(trace.setSpan(parent, span), span, message, run, operation === "answer");
  };

  const handling = ({ kind, message }: IncomingCall, next: () => unknown) => {
    return handle(kind === "listen" ? "process" : kind, message, ROOT_CONTEXT, next);
  };

  return {
    process: (message, handler) => handle("process", message, context.active(), () => handler(message)),
    stop: peer.intercept({ sending, handling }),
  };
}
