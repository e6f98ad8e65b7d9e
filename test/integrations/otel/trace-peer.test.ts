import { InMemorySpanExporter } from "@opentelemetry/sdk-trace";
import { expect, test } from "vitest";
import { createTestNetwork, type Peer } from "../../../src/index.ts";
import { tracePeer } from "../../../src/integrations/otel/index.ts";
import { providerFor } from "./sdk.ts";

test("a request has a span at its caller and at its responder", async () => {
  const exporter = new InMemorySpanExporter();
  const tracerProvider = providerFor(exporter);
  await using network = await createTestNetwork({ peers: 2 });
  const [caller, responder] = network.peers as [Peer, Peer];
  for (const peer of network.peers) tracePeer(peer, { tracerProvider });
  responder.answer("price", () => "5");
  await network.until(caller.request("price", "tea"));
  await tracerProvider.forceFlush();
  const clients = exporter.getFinishedSpans().map(({ attributes }) => attributes["messaging.client.id"]);
  expect(clients).toEqual([responder.id, caller.id]);
});
