/** The messages between replicas, when fragments are lost. */
import { expect, test } from "vitest";
import { Transport } from "../../../src/durable/engine/transport.ts";

test("the fragments of a restarted replica don't complete a message of its predecessor", () => {
  const [payloads, received] = [[], []];
  let respond: (question: object) => unknown;
  const transportAt = (clockMs: number) => {
    const hooks = {
      maxPayloadBytes: 2_048,
      schedule: { clockMs: () => clockMs, once: (code) => code, after: () => () => {}, resuming: (code) => code },
      answer(_topic, responder) {
        respond ??= responder;
      },
      ask: (_to, _topic, payload) => new Promise(() => payloads.push(payload)),
    };
    return new Transport(hooks, "replicas", {
      receive: (_from, bytes) => received.push(Buffer.from(bytes).toString()),
      maxPayloadBytesOf: () => undefined,
    });
  };
  transportAt(0);
  transportAt(1_000).send("receiver", Buffer.alloc(2_000, "a"));
  payloads.shift();
  transportAt(1_001).send("receiver", Buffer.alloc(2_000, "b"));
  for (const payload of payloads) respond({ origin: "sender", payload });
  expect(received).toEqual(["b".repeat(2_000)]);
});
