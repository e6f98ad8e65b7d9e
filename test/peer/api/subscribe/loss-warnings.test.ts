/** Warnings about lost messages for which the application has no listener. */
import { describe, expect, test } from "vitest";
import { createTestNetwork, type Peer } from "../../../../src/index.ts";
import { hearsayBusDriver } from "../../../../src/integrations/adapters/bentocache.ts";
import { markAdminReader } from "../../../../src/peer/api/subscribe/subscription.ts";
import { unretainedSeqMin } from "../../../../src/protocol/core/model/batch.ts";
import { id, scene, settled } from "../../../support/api/stand-in-core.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";
import { peerWithWarnings } from "../membership/warnings.ts";

async function pair() {
  const config = { history: { retainedMaxAgeMs: 5_000 } };
  const network = closedAtEnd(await createTestNetwork({ peers: 1, config }));
  const [reader, warnings] = peerWithWarnings(network);
  await network.advance(5_000);
  return { network, publisher: network.peers[0], reader, warnings };
}

describe("a peer that is cut off for longer than messages are retained", () => {
  async function warningsAfterOutage(prepare: (peer: Peer) => unknown): Promise<string[]> {
    const { network, publisher, reader, warnings } = await pair();
    await prepare(reader);
    network.partition([reader]);
    await network.advance(10_000);
    for (const item of ["tea", "cake"]) await network.until(publisher.publish("orders", item, { allowAlone: true }));
    await network.advance(20_000);
    network.heal();
    await network.until(() => reader.counters().gaps === 2);
    await network.advance(10_000);
    return warnings;
  }
  const startCache = (peer: Peer) =>
    hearsayBusDriver({ peer })
      .factory({ peer })
      .subscribe("cache", () => {});

  test.each<[string, (peer: Peer) => unknown]>([
    ["a subscription", (peer) => peer.subscribe("orders")],
    ["a listener", (peer) => peer.listen("orders", () => {})],
    ["a subscription beside a cache", (peer) => [peer.subscribe("orders"), startCache(peer)]],
  ])("warns once if it has %s", async (_, prepare) => {
    expect(await warningsAfterOutage(prepare)).toEqual([expect.stringMatching(/^2 messages of .*peer\.on\("gap"\)$/)]);
  });

  test.each<[string, (peer: Peer) => unknown]>([
    ["listens for the gap", (peer) => [peer.subscribe("orders"), peer.on("gap", () => {})]],
    ["reads no topic", () => {}],
    ["only has an admin endpoint", (peer) => markAdminReader(peer.subscribe())],
    ["only has a cache, which clears itself", startCache],
  ])("is quiet if it %s", async (_, prepare) => {
    expect(await warningsAfterOutage(prepare)).toEqual([]);
  });
});

describe("a gap", () => {
  const gap = { type: "gap", origin: id, epoch: 1, first: 3, last: 5, count: 3 } as const;

  function sceneWithWarnings() {
    const made = scene();
    const warnings: string[] = [];
    made.services.warn = (message) => void warnings.push(message);
    return { ...made, warnings };
  }

  test("during the start causes no warning if the application then listens for it", async () => {
    const { peer, tell, services, warnings } = sceneWithWarnings();
    services.events.hold();
    peer.subscribe("orders");
    tell(gap);
    await settled();
    peer.on("gap", () => {});
    services.events.release();
    await settled();
    expect(warnings).toEqual([]);
  });

  test.each([
    ["retained", 1],
    ["none", 0],
  ] as const)(
    "in the messages from before the start, with the history %s, causes %i warnings",
    async (history, count) => {
      const { peer, tell, warnings } = sceneWithWarnings();
      peer.listen("orders", () => {}, { history });
      tell(gap, { type: "caught-up" });
      await settled();
      expect(warnings).toHaveLength(count);
    },
  );

  test("in unretained messages causes a warning also while the peer catches up", async () => {
    const { peer, tell, warnings } = sceneWithWarnings();
    peer.listen("orders", () => {});
    tell({ ...gap, first: unretainedSeqMin, last: unretainedSeqMin + 2 });
    await settled();
    expect(warnings).toHaveLength(1);
  });

  test("for each of many publishers causes only a few warnings", async () => {
    const { peer, tell, warnings } = sceneWithWarnings();
    peer.subscribe("orders");
    tell(...Array.from({ length: 1_000 }, (_, i) => ({ ...gap, origin: `${i}`.padStart(32, "0") as typeof id })));
    await settled();
    expect(warnings).toHaveLength(5);
  });
});

describe("a subscription whose buffer has overflowed", () => {
  async function overflowed(overflow: "error" | "drop-oldest" = "error") {
    const { network, publisher, reader, warnings } = await pair();
    const subscription = reader.subscribe("a", { bufferMax: 2, overflow });
    for (const text of "12345") await network.until(publisher.send(reader.id, "a", text));
    reader.on("unclaimed", () => {});
    return { network, reader, subscription, warnings };
  }

  test("warns if its loop is left before the error", async () => {
    const { subscription, warnings } = await overflowed();
    for await (const _ of subscription) break;
    expect(warnings).toEqual([expect.stringMatching(/^3 messages of topic "a" were lost/)]);
  });

  test("is quiet if its loop gets the error", async () => {
    const { network, subscription, warnings } = await overflowed();
    const readAll = async () => {
      for await (const _ of subscription);
    };
    await expect(network.until(readAll())).rejects.toMatchObject({ code: "overflow" });
    await subscription.return();
    expect(warnings).toEqual([]);
  });

  test("is quiet if the event has a listener", async () => {
    const { reader, subscription, warnings } = await overflowed();
    reader.on("overflow", () => {});
    await subscription.return();
    expect(warnings).toEqual([]);
  });

  test("is quiet if it was asked to drop messages", async () => {
    const { subscription, warnings } = await overflowed("drop-oldest");
    await subscription.return();
    expect(warnings).toEqual([]);
  });
});
