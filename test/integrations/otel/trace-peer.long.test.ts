/** Traces with the real SDK. The service is another process, and needs the build. */

import { fork } from "node:child_process";
import { once } from "node:events";
import { context, propagation, SpanKind, SpanStatusCode, trace } from "@opentelemetry/api";
import { InMemorySpanExporter } from "@opentelemetry/sdk-trace";
import * as names from "@opentelemetry/semantic-conventions/incubating";
import { beforeAll, beforeEach, describe, expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import type { Peer, PeerId } from "../../../src/index.ts";
import { tracePeer } from "../../../src/integrations/otel/index.ts";
import { serveAdmin } from "../../../src/operate/admin/index.ts";
import { createSecret } from "../../../src/peer/net/security/secret.ts";
import { linkedPeers, startTestPeer } from "../../support/api/loopback.ts";
import { atEnd, killedAtEnd } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { providerFor, register } from "./sdk.ts";

const exporter = new InMemorySpanExporter();
const provider = providerFor(exporter);
const tracer = provider.getTracer("test");
const own = (name: string) => exporter.getFinishedSpans().find((span) => span.name === name)!;

beforeAll(() => {
  register(provider);
  atEnd(() => {
    for (const api of [trace, context, propagation]) api.disable();
  });
});
beforeEach(() => exporter.reset());

function withBaggage<Result>(value: string, run: () => Result): Result {
  return context.with(propagation.setBaggage(context.active(), propagation.createBaggage({ tenant: { value } })), run);
}

describe("across two processes, with a secret", () => {
  interface RemoteSpan {
    readonly name: string;
    readonly traceId: string;
    readonly spanId: string;
  }
  const remote: RemoteSpan[] = [];
  let peer: Peer;
  let serviceId: PeerId;

  beforeAll(async () => {
    const secret = createSecret();
    const listen = { host: "127.0.0.1" };
    peer = await startTestPeer({ listen, secret });
    tracePeer(peer);
    const options = JSON.stringify({ listen, secret, network: peer.network, peers: [peer.address] });
    const service = killedAtEnd(fork("test/integrations/otel/service.mjs", [options], { execArgv: [] }));
    [{ id: serviceId }] = await once(service, "message");
    service.on("message", (span: RemoteSpan) => remote.push(span));
  });
  beforeEach(() => void remote.splice(0));

  async function remoteSpan(name: string): Promise<RemoteSpan> {
    await until(() => remote.some((span) => span.name === name), `the span ${name} has ended`);
    return remote.find((span) => span.name === name)!;
  }

  async function readRows(): Promise<void> {
    const rows = [];
    for await (const row of peer.requestStream("rows", "")) rows.push(row.text());
    expect(rows).toEqual(["first", "3"]);
  }

  test.each<[sent: string, handled: string, call: () => Promise<unknown>]>([
    ["publish listened", "process listened", () => peer.publish("listened", "")],
    ["publish subscribed", "process subscribed", () => peer.publish("subscribed", "")],
    ["send listened", "process listened", () => peer.send(serviceId, "listened", "")],
    ["enqueue listened", "process listened", () => peer.enqueue("listened", "")],
    ["ask price", "answer price", () => peer.ask("price")],
    ["request price", "answer price", () => peer.request("price", "")],
    ["request rows", "answer rows", readRows],
    ["dispatch thumbnail", "work thumbnail", () => peer.dispatch("thumbnail", "")],
  ])("'%s' continues in '%s', and in the spans of its handler", async (sent, handled, call) => {
    await withBaggage("acme", () => tracer.startActiveSpan("checkout", (span) => call().finally(() => span.end())));
    const { traceId, spanId } = own(sent).spanContext();
    const attributes = (name: string, type: string, id: string) => ({
      [names.ATTR_MESSAGING_SYSTEM_NAME]: "hearsay",
      [names.ATTR_MESSAGING_SYSTEM]: "hearsay",
      [names.ATTR_MESSAGING_OPERATION_NAME]: name.split(" ")[0],
      [names.ATTR_MESSAGING_OPERATION_TYPE]: type,
      [names.ATTR_MESSAGING_DESTINATION_NAME]: name.split(" ")[1],
      [names.ATTR_MESSAGING_CLIENT_ID]: id,
    });
    expect(own(sent)).toMatchObject({
      kind: SpanKind.PRODUCER,
      parentSpanContext: own("checkout").spanContext(),
      attributes: attributes(sent, names.MESSAGING_OPERATION_TYPE_VALUE_SEND, peer.id),
    });
    const consumer = await remoteSpan(handled);
    expect(consumer).toMatchObject({
      kind: SpanKind.CONSUMER,
      traceId,
      parent: spanId,
      links: [spanId],
      attributes: attributes(handled, names.MESSAGING_OPERATION_TYPE_VALUE_PROCESS, serviceId),
    });
    // In this order: the consumer's span lasts until its handler has finished.
    expect(remote).toMatchObject([
      { name: "query", parent: consumer.spanId, attributes: { tenant: "acme" } },
      consumer,
    ]);
  });

  test("both spans of a published message have its id", async () => {
    const { id } = await peer.publish("listened", "");
    const attributes = { [names.ATTR_MESSAGING_MESSAGE_ID]: id };
    expect([own("publish listened"), await remoteSpan("process listened")]).toMatchObject([
      { attributes },
      { attributes },
    ]);
  });

  test("an error marks both spans, and still reaches the caller", async () => {
    await expect(peer.request("broken", "")).rejects.toMatchObject({ code: "failed" });
    const failed = (type: string) => ({
      status: { code: SpanStatusCode.ERROR, message: expect.stringContaining("no such item") },
      attributes: { [names.ATTR_ERROR_TYPE]: type },
    });
    expect(own("request broken")).toMatchObject(failed("failed"));
    expect(await remoteSpan("answer broken")).toMatchObject(failed("RangeError"));
  });
});

describe("in one process", () => {
  async function pair(options: Parameters<typeof tracePeer>[1] = {}) {
    const [peer, other] = (await linkedPeers(2)) as [Peer, Peer];
    const news = other.subscribe("news*");
    return { peer, other, tracing: tracePeer(peer, options), next: async () => (await news.next()).value! };
  }

  test("the application's headers are kept, including its own trace context", async () => {
    const { peer, next } = await pair();
    await peer.publish("news", "", { headers: { type: "a" } });
    expect((await next()).headers).toEqual({ type: "a", traceparent: expect.stringMatching(/^00-/) });
    const traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
    await peer.publish("news/own", "", { headers: { traceparent } });
    expect((await next()).headers).toEqual({ traceparent });
    expect(own("publish news/own")).toMatchObject({
      kind: SpanKind.CLIENT,
      links: [{ context: { spanId: "b".repeat(16) } }],
    });
  });

  test("no span has the payload that an error quotes", async () => {
    const { peer } = await pair();
    peer.answer("login", (question) => Promise.reject(new Error(`unknown user ${question.text()}`)));
    await expect(peer.request("login", "zoe@shop.example")).rejects.toThrow("zoe@shop.example");
    for (const { status, events } of [own("request login")!, own("answer login")!]) {
      expect(status.message).toContain("unknown user [payload]");
      expect(JSON.stringify([status, events])).not.toContain("zoe");
    }
  });

  test("tracing never makes the headers too large", async () => {
    const { peer, next } = await pair();
    await withBaggage("x".repeat(4_000), () => peer.publish("news", "", { headers: { a: "ü".repeat(1_000) } }));
    expect(Object.keys((await next()).headers).sort()).toEqual(["a", "traceparent"]);
    await peer.publish("news", "", { headers: { a: "x".repeat(8_180) } });
    expect(Object.keys((await next()).headers)).toEqual(["a"]);
  });

  test("messages that are not awaited keep their order", async () => {
    const { peer, next } = await pair();
    const texts = Array.from({ length: 50 }, (_, at) => `${at}`);
    await Promise.all(texts.map((text) => peer.publish("news", text)));
    for (const text of texts) expect((await next()).text()).toBe(text);
  });

  test("a template names the spans of topics with ids", async () => {
    const { peer } = await pair({ template: (topic) => topic.replace(/\d+/, "{id}") });
    await peer.publish("user:7", "");
    expect(own("publish user:{id}").attributes).toMatchObject({
      [names.ATTR_MESSAGING_DESTINATION_NAME]: "user:7",
      [names.ATTR_MESSAGING_DESTINATION_TEMPLATE]: "user:{id}",
    });
  });

  test("inside another span, process() links to the message, and passes on the handler's result or error", async () => {
    const { peer, tracing, next } = await pair();
    await peer.publish("news", "hello");
    const message = await next();
    const outer = tracer.startSpan("batch");
    const inOuter = trace.setSpan(context.active(), outer);
    expect(context.with(inOuter, () => tracing.process(message, (one) => one.text()))).toBe("hello");
    const links = [{ context: { spanId: own("publish news").spanContext().spanId } }];
    expect(own("process news")).toMatchObject({ parentSpanContext: outer.spanContext(), links });
    expect(() => tracing.process(message, (one) => one.json())).toThrow();
    expect(exporter.getFinishedSpans().at(-1)!.status.code).toBe(SpanStatusCode.ERROR);
  });

  test("a queue's job is traced from add to its handler", async () => {
    const { peer, other } = await pair();
    tracePeer(other);
    const replica = await openQueue(other, "mail", { store: true, copies: 1 });
    await (await openQueue(peer, "mail")).add("hello");
    replica.work(() => tracer.startSpan("inside").end());
    await until(() => own("work mail") !== undefined, "the span has ended");
    const { traceId, spanId } = own("dispatch mail").spanContext();
    expect(own("work mail").parentSpanContext).toMatchObject({ traceId, spanId });
    expect(own("inside").parentSpanContext).toEqual(own("work mail").spanContext());
  });

  test("a stream that its reader abandons ends its span", async () => {
    const { peer, other } = await pair();
    peer.answer("rows", async function* () {
      for (;;) yield "row";
    });
    for await (const _row of other.requestStream("rows", "")) break;
    await until(() => own("answer rows") !== undefined, "the span has ended");
  });

  test("a dashboard makes no spans, and stop ends all tracing", async () => {
    const { peer, other, tracing, next } = await pair();
    tracePeer(other);
    const { url } = await serveAdmin(peer);
    expect((await fetch(`${url}api/v1/overview`)).status).toBe(200);
    expect(await (await fetch(`${url}api/v1/topics`)).json()).toMatchObject({ answering: 2 });
    tracing.stop();
    await peer.publish("news", "");
    expect([(await next()).headers, exporter.getFinishedSpans()]).toEqual([{}, []]);
  });

  test("invalid arguments are refused", async () => {
    const { peer } = await pair();
    expect(() => tracePeer(peer, { tracer } as never)).toThrow("there is no option tracer;");
    expect(() => tracePeer(peer, { template: "user:{id}" as never })).toThrow("template must be a function");
    expect(() => tracePeer(Promise.resolve(peer) as never)).toThrow("needs a peer");
  });
});
