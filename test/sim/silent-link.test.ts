/** The connection to a silent neighbor stays open, but new messages must not wait for TCP to recover it. */
import { expect, test } from "vitest";
import { createTestNetwork } from "../../src/sim/test-network.js";

const sends = {
  request: (peer) => peer.request("ping", ""),
  broadcast: (peer) => peer.publish("news", "", { retain: false }),
};

test.each([
  ["request", "one-way"],
  ["request", "two-way"],
  ["broadcast", "one-way"],
  ["broadcast", "two-way"],
])("a %s right after a %s outage between two of three peers takes only a handshake", async (kind, outage) => {
  const send = sends[kind];
  const network = await createTestNetwork({ peers: 3, randomSeed: 1, latencyMs: [1, 2] });
  const [sender, , receiver] = network.peers;
  let arrivedAt = Number.POSITIVE_INFINITY;
  const arrive = () => {
    arrivedAt = network.now;
    return "";
  };
  receiver.answer("ping", arrive);
  receiver.listen("news", arrive);
  await network.advance(3_000);
  await network.until(send(sender));
  await network.advance(100);
  network.cut(sender, receiver);
  if (outage === "two-way") network.cut(receiver, sender);
  await network.advance(4_500);
  network.heal();
  const healedAt = network.now;
  arrivedAt = Number.POSITIVE_INFINITY;
  await network.until(send(sender));
  expect(arrivedAt - healedAt).toBeLessThan(20);
});
