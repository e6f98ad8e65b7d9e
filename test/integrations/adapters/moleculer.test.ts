import { ServiceBroker } from "moleculer";
import { expect, test } from "vitest";
import { HearsayTransporter } from "../../../src/integrations/adapters/moleculer.ts";
import { linkedPeers } from "../../support/api/loopback.ts";

test("a broker calls an action of a broker in another process", async () => {
  const brokers = (await linkedPeers(2)).map(
    (peer) => new ServiceBroker({ logger: false, nodeID: peer.id, transporter: new HearsayTransporter(peer) }),
  );
  brokers[1]!.createService({ name: "math", actions: { double: ({ params }) => params.number * 2 } });
  await Promise.all(brokers.map((broker) => broker.start()));
  await brokers[0]!.waitForServices("math", 0, 20);
  expect(await brokers[0]!.call("math.double", { number: 21 })).toBe(42);
  await Promise.all(brokers.map((broker) => broker.stop()));
});
