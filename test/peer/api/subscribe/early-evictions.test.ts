import { afterEach, expect, test, vi } from "vitest";
import { PeerServices } from "../../../../src/peer/api/peer-services.ts";
import { RepairSender } from "../../../../src/protocol/core/history/repair-sender.ts";
import { createTestNetwork, type TestNetworkOptions } from "../../../../src/sim/test-network.ts";

afterEach(() => void vi.restoreAllMocks());

const range = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_none, i) => first + i);

/** A peer that is still inside `createPeer`, in a network that retains four messages of each publisher. */
async function startNewcomer(config: TestNetworkOptions["config"] = {}) {
  const network = await createTestNetwork({ peers: 1, config: { history: { retainedPerOriginMax: 4 }, ...config } });
  const publisher = network.peers[0]!;
  const start = vi.spyOn(PeerServices.prototype, "start");
  const publish = async (count: number) => {
    for (let i = 0; i < count; i++) await network.until(publisher.publish("orders", "tea", { allowAlone: true }));
    await network.advance(100);
  };
  await publish(2);
  const newcomer = network.addPeer();
  const { events } = start.mock.contexts.at(-1) as PeerServices;
  events.hold();
  const lost: number[] = [];
  newcomer.on("gap", ({ first, last }) => lost.push(...range(first, last)));
  const received: number[] = [];
  const replay = () => newcomer.listen("orders", ({ seq }) => void received.push(seq), { history: "retained" });
  const finishStart = async () => {
    events.release();
    await network.advance(10_000);
  };
  await network.advance(1_000);
  return { network, newcomer, publish, replay, finishStart, lost, received };
}

test("a replay at the start reports the messages that the peer has received and evicted while it joined", async () => {
  const { publish, replay, finishStart, lost, received } = await startNewcomer();
  await publish(8);
  replay();
  await finishStart();
  expect({ lost, received }).toEqual({ lost: range(1, 6), received: range(7, 10) });
});

test.each(["origin", "any"] as const)("two subscriptions in the order %s cause one report", async (order) => {
  const { newcomer, publish, finishStart, lost } = await startNewcomer();
  await publish(8);
  const subscriptions = [newcomer.subscribe("orders", { order }), newcomer.subscribe("orders", { order })];
  await finishStart();
  expect(subscriptions.map(({ buffered }) => buffered)).toEqual([4, 4]);
  expect(lost).toEqual(range(1, 6));
});

test("a message that is evicted after the reader has it is no gap", async () => {
  const { publish, replay, finishStart, lost, received } = await startNewcomer();
  replay();
  await publish(8);
  await finishStart();
  expect({ lost, received }).toEqual({ lost: [], received: range(1, 10) });
});

test("an evicted message that waits for an earlier one is delivered, and is no gap", async () => {
  vi.spyOn(RepairSender.prototype, "onWant").mockReturnValue();
  const { publish, replay, finishStart, lost, received } = await startNewcomer();
  await publish(8);
  replay();
  await finishStart();
  expect({ lost, received }).toEqual({ lost: [1, 2], received: range(3, 10) });
});

test("messages that expire while the peer joins are no gap", async () => {
  const { network, replay, finishStart, lost, received } = await startNewcomer({
    history: { retainedMaxAgeMs: 2_000 },
  });
  await network.advance(3_000);
  replay();
  await finishStart();
  expect({ lost, received }).toEqual({ lost: [], received: [] });
});

test("a program that asks for no replay at its start gets no gap", async () => {
  const { newcomer, publish, replay, finishStart, lost } = await startNewcomer();
  await publish(8);
  newcomer.listen("orders", () => {});
  await finishStart();
  replay();
  await finishStart();
  expect(lost).toEqual([]);
});
