// A traced service. It sends each span to its parent process.
import { propagation, trace } from "@opentelemetry/api";
import { createPeer } from "hearsay";
import { tracePeer } from "hearsay/otel";
import { providerFor, register } from "./sdk.ts";

const exporter = {
  export(spans, done) {
    for (const span of spans) {
      const { name, kind, attributes, status } = span;
      const links = span.links.map(({ context }) => context.spanId);
      process.send({
        name,
        kind,
        attributes,
        status,
        links,
        ...span.spanContext(),
        parent: span.parentSpanContext?.spanId,
      });
    }
    done({ code: 0 });
  },
  shutdown: async () => {},
};
register(providerFor(exporter));

const peer = await createPeer(JSON.parse(process.argv[2]));
const tracing = tracePeer(peer);
process.once("disconnect", () => peer.close());

/** A span of the application itself, after a wait. */
async function query() {
  await new Promise((resolve) => setImmediate(resolve));
  const tenant = propagation.getActiveBaggage()?.getEntry("tenant")?.value;
  trace.getTracer("service").startSpan("query", { attributes: { tenant } }).end();
  return "3";
}

peer.listen("listened", query);
peer.answer("price", query);
peer.work("thumbnail", query);
peer.answer("broken", async () => {
  throw new RangeError("no such item");
});
peer.answer("rows", async function* () {
  yield "first";
  yield await query();
});
const subscription = peer.subscribe("subscribed");
await peer.ready();
process.send({ id: peer.id });
for await (const message of subscription) await tracing.process(message, query);
