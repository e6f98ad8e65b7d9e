/** A peer that ends with enqueued messages says so if other peers are missing, and only then. */
import { describe, expect, test } from "vitest";
import { createTestNetwork, type Peer, type TestNetwork, type TestNetworkOptions } from "../../../../src/index.ts";
import { sleep } from "../../../durable/queue/support/world.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";

const hourMs = 3_600_000;

async function setUp(peers = 3, options: TestNetworkOptions = {}) {
  const network = closedAtEnd(await createTestNetwork({ peers, ...options }));
  const [script, ...others] = network.peers as [Peer, ...Peer[]];
  const seen = { unsent: 0, received: 0 };
  script.on("unsent", ({ count }) => (seen.unsent += count));
  others[0]?.listen("rows", () => seen.received++);
  await network.advance(3_000);
  return {
    network,
    script,
    others,
    seen,
    async enqueue(options = {}) {
      for (let row = 0; row < 5; row++) await network.until(script.enqueue("rows", `${row}`, options));
    },
    end: (how: "drain" | "close", options = {}) =>
      network.until(
        script[how](options).then(
          () => "resolved",
          ({ code }) => code,
        ),
      ),
  };
}

describe.each([0, 1_000, 4_000, 20_000, 200_000, 2 * hourMs])("%i ms into a partition", (afterMs) => {
  test.each([
    ["drain", true],
    ["drain", false],
    ["close", true],
  ] as const)("%s reports the messages, with retain: %s", async (how, retain) => {
    const { network, script, seen, enqueue, end } = await setUp();
    network.partition([script]);
    await network.advance(afterMs);
    await enqueue({ retain });
    expect(await end(how)).toBe(how === "drain" ? "alone" : "resolved");
    expect(seen).toEqual({ unsent: 5, received: 0 });
  });
});

test("a drain rejects if the links into the partition outlast the wait for acknowledgements", async () => {
  const links = { probeIntervalMs: 13_000, probeTimeoutMs: 13_000, unresponsiveMaxMs: 120_000 };
  const { network, script, seen, enqueue, end } = await setUp(3, { config: { links } });
  network.partition([script]);
  await enqueue();
  expect([await end("drain"), seen.unsent]).toEqual(["alone", 5]);
});

test.each([
  ["everyone", () => ({})],
  ["one peer", (reader: Peer) => ({ to: reader.id })],
])("a drain rejects if its timeout ends before messages to %s are acknowledged", async (_to, optionsFor) => {
  const { network, script, others, seen, enqueue, end } = await setUp();
  network.partition([script]);
  await enqueue(optionsFor(others[0]!));
  expect(await end("drain", { timeoutMs: 500 })).toBe("timeout");
  expect(seen.unsent).toBe(5);
});

test("a drain rejects if the only reader has just crashed, and could have fetched the messages after a restart", async () => {
  const { network, others, seen, enqueue, end } = await setUp(2);
  network.crash(others[0]!);
  await network.advance(20_000);
  await enqueue();
  expect([await end("drain"), seen.unsent]).toEqual(["alone", 5]);
});

test.each([
  ["drain", 20_000],
  ["close", 20_000],
  ["drain", 200_000],
  ["close", 200_000],
] as const)("the messages arrive if a %s follows the first link after a partition of %i ms", async (how, forMs) => {
  const { network, script, seen, enqueue, end } = await setUp();
  network.partition([script]);
  await network.advance(10_000);
  await enqueue();
  await network.advance(forMs);
  network.heal();
  await network.until(script.once("link"), { limitMs: 600_000 });
  expect(await end(how)).toBe("resolved");
  await network.advance(60_000);
  expect(seen).toEqual({ unsent: 0, received: 5 });
});

const leave = (network: TestNetwork, peers: Peer[]) => network.until(Promise.all(peers.map((peer) => peer.drain())));

test.each<[string, number, (network: TestNetwork, others: Peer[]) => Promise<unknown>]>([
  ["it has always been alone", 1, async () => {}],
  ["the others have drained", 3, leave],
  [
    "many others have closed at once",
    20,
    (network, others) => network.until(Promise.all(others.map((one) => one.close()))),
  ],
  [
    "the others have crashed long ago",
    3,
    (network, others) => {
      for (const peer of others) network.crash(peer);
      return network.advance(hourMs);
    },
  ],
  [
    "a machine was lost, and the rest has drained since",
    3,
    async (network, [lost, ...rest]) => {
      network.partition([lost!]);
      await network.advance(60_000);
      await leave(network, rest);
    },
  ],
])("a drain resolves and reports nothing if %s", async (_story, peers, play) => {
  const { network, others, seen, enqueue, end } = await setUp(peers);
  await play(network, others);
  await enqueue();
  expect([await end("drain"), seen.unsent]).toEqual(["resolved", 0]);
});

test("all peers can drain together while each still enqueues", async () => {
  const { network } = await setUp(20);
  for (const [index, peer] of network.peers.entries()) {
    peer.onDrain(async () => {
      await sleep(peer, 100 * index);
      await peer.enqueue("rows", "goodbye");
    });
  }
  const outcomes = await network.until(Promise.allSettled(network.peers.map((peer) => peer.drain())));
  expect(outcomes.filter(({ status }) => status === "rejected")).toEqual([]);
});

test("unretained messages without a subscriber are not reported after a later partition", async () => {
  const { network, script, seen, end } = await setUp();
  await network.until(script.enqueue("unread", "", { retain: false }));
  await network.advance(1_000);
  network.partition([script]);
  await network.advance(20_000);
  expect([await end("drain"), seen.unsent]).toEqual(["resolved", 0]);
});

test("messages to a peer that has left are reported, and don't fail the drain", async () => {
  const { network, others, seen, enqueue, end } = await setUp();
  await leave(network, [others[0]!]);
  await enqueue({ to: others[0]!.id });
  expect([await end("drain"), seen.unsent]).toEqual(["resolved", 5]);
});
