/** A silent connection may still deliver, while a new one can't be opened. So sessions keep writing on it. */
import { expect, test } from "vitest";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";

const outages = {
  "is frozen behind NAT": {
    others: 1,
    options: { dialable: false, maxPauseMs: 30_000 },
    begin: (network, caller) => network.freeze(caller),
    end: (network, caller) => network.thaw(caller),
  },
  "can only receive": {
    others: 2,
    options: {},
    begin: (network, caller) => network.cut(caller, network.peers[0]),
    end: (network) => network.heal(),
  },
};

test.each(Object.keys(outages))("a slow reply survives its responder's exit while the caller %s", async (name) => {
  const { others, options, begin, end } = outages[name];
  const network = await createTestNetwork({ peers: others, randomSeed: 1, latencyMs: [1, 3] });
  const [responder, caller] = [network.peers[0], network.addPeer(options)];
  let finish = (_text) => {};
  responder.answer("slow", () => new Promise((resolve) => (finish = resolve)));
  await network.advance(10_000);
  const outcome = caller.request("slow", "", { timeoutMs: 30_000 }).then(
    (reply) => reply.text(),
    (error) => error.code,
  );
  await network.advance(200);
  begin(network, caller);
  await network.advance(4_000);
  finish("done");
  const closed = responder.close();
  await network.advance(6_000);
  end(network, caller);
  await network.until(closed);
  expect(await network.until(outcome)).toBe("done");
});

test("a live message reaches a subscriber whose own packets have been lost for seconds", async () => {
  const network = await createTestNetwork({ peers: 3, randomSeed: 1, latencyMs: [1, 3] });
  const [publisher, , subscriber] = network.peers;
  const heard = [];
  subscriber.listen("news", (message) => heard.push(message.text()));
  await network.advance(3_000);
  await network.until(publisher.publish("news", "before", { retain: false }));
  network.cut(subscriber, publisher);
  await network.advance(4_000);
  const published = publisher.publish("news", "during", { retain: false });
  await network.advance(20);
  expect(heard).toEqual(["before", "during"]);
  network.heal();
  await network.until(published);
});
