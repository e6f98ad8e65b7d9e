/** The sockets of a meeting at a relay. */
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { expect, test } from "vitest";
import { RelaySockets } from "../../../../src/peer/net/connections/relay-sockets.ts";
import { atEnd } from "../../../support/cleanup.ts";
import { until } from "../../../support/patience.ts";
import { serve } from "../../../support/ports.ts";

const name = "0123456789abcdef".repeat(2);

async function scene() {
  const [relay, guests] = [new RelaySockets(), new RelaySockets()];
  atEnd(() => relay.destroy());
  const accept = (socket: Socket) => socket.once("data", (first) => relay.receive(socket, first));
  const port = await serve(createServer({ allowHalfOpen: true }, accept));
  const visit = (speaksFirst: boolean, meeting = name) =>
    new Promise<Socket>((resolve, reject) =>
      guests.visit({ host: "127.0.0.1", port }, meeting, speaksFirst, (met) =>
        met instanceof Error ? reject(met) : resolve(met),
      ),
    );
  return { relay, visit };
}

test("a relay copies all bytes in both directions, and forgets the connection when it closes", async () => {
  const { relay, visit } = await scene();
  const waiting = visit(false);
  const first = await visit(true);
  const bytes = Buffer.alloc(8_000_000, "hearsay");
  first.end(bytes);
  // The call may arrive after the sockets.
  await until(() => relay.size === 2, "both sockets");
  relay.host(name);
  const second = await waiting;
  second.pipe(second);
  expect(Buffer.concat(await first.toArray()).equals(bytes)).toBe(true);
  await until(() => relay.size === 0, "the relay has no sockets");
});

test("sockets that no member has asked the relay to pair are closed, and receive nothing", async () => {
  const { relay, visit } = await scene();
  relay.host("f".repeat(32));
  const waiting = visit(false);
  const first = await visit(true);
  const closed = once(first.resume().end("hello"), "close").catch(() => {});
  await expect(waiting).rejects.toThrow();
  await closed;
  await until(() => relay.size === 0, "the relay has no sockets");
});

test("if one side of a relayed connection breaks, the relay closes the other", async () => {
  const { relay, visit } = await scene();
  relay.host(name);
  const waiting = visit(false);
  const first = await visit(true);
  first.write("hello");
  const second = await waiting;
  first.resetAndDestroy();
  await second.toArray().catch(() => {});
  await until(() => relay.size === 0, "the relay has no sockets");
  expect(second.readable).toBe(false);
});
