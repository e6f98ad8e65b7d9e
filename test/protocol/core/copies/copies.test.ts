/** After a packet loss, small frames also travel through other peers. */
import { expect, test } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { alarmCapability } from "../../../../src/protocol/core/model/message.ts";
import { forgeryMarker } from "../../../../src/sim/scenario/forgeries.ts";
import { ApiWorld, type ApiWorldOptions } from "../../../support/api/api-world.ts";
import { idOf } from "../../../support/numbered.ts";

/** Connected peers, of which the first `readers` read `news`. `got` has the texts that the second one receives. */
async function started({ peers = 6, readers = 6, ...options }: ApiWorldOptions & Record<string, unknown> = {}) {
  const world = new ApiWorld({ latencyMs: [2, 2], isSettlingByItself: false, ...options });
  for (let i = 0; i < peers; i++) world.add();
  const [sender, receiver] = world.peers;
  const got: string[] = [];
  receiver.listen("news", (message) => void got.push(message.text()));
  for (const peer of world.peers.slice(2, readers)) peer.listen("news", () => {});
  receiver.answer("ask", (message) => String(got.push(message.text())));
  await world.run(3_000);
  for (const peer of world.peers) await world.until(peer.publish("news", ""));
  await world.until(sender.request("ask", ""));
  // A process trusts a late frame only after it has been responsive for ten seconds.
  await world.run(15_000);
  const calls = {
    publish: (text = "text") => sender.publish("news", text),
    request: (text = "text") => sender.request("ask", text),
  };

  /** Loses the first packet of a call, which TCP repeats after 200 ms. @returns what has arrived after 50 ms */
  async function withLostPacket(call: () => Promise<unknown>): Promise<string[]> {
    got.length = 0;
    world.network.setIncomingLoss(receiver.address, 0.999_999);
    void call();
    await world.run(1);
    world.network.setIncomingLoss(receiver.address, 0);
    for (let ms = 0; ms < 50; ms++) await world.run(1);
    const early = [...got];
    // A publisher's trial waits for up to 2 s.
    await world.run(2_500);
    return early;
  }

  /** The copies, alarms and samples that follow a call within a second. */
  async function extrasOf(call: () => Promise<unknown>) {
    world.frames.length = 0;
    void call();
    await world.run(1_000);
    return world.frames.filter(({ message }) => /repair|loss-alarm|uplink|padding/.test(message.type));
  }

  const copiesOf = async (call: () => Promise<unknown>) =>
    (await extrasOf(call)).filter(({ message }) => message.type === "repair");
  return { world, sender, receiver, got, calls, withLostPacket, extrasOf, copiesOf };
}

test.each(["publish", "request"])("after a loss, a copy of a lost %s arrives first, and only once", async (kind) => {
  const { got, calls, withLostPacket } = await started();
  expect(await withLostPacket(calls[kind])).toEqual([]);
  expect(await withLostPacket(calls[kind])).toEqual(["text"]);
  expect(got).toEqual(["text"]);
});

test("peers that don't subscribe get a batch in time to copy it", async () => {
  const { calls, withLostPacket } = await started({ readers: 2 });
  await withLostPacket(calls.publish);
  expect(await withLostPacket(calls.publish)).toEqual(["text"]);
});

test("on a tree, a late first hop raises the alarm, and copies then overtake a lost batch", async () => {
  const { world, got, withLostPacket } = await started({ tuning: { broadcast: { straightPeersMax: 0 } } });
  // The receiver gets the batches of some peer in one hop.
  const { from } = world.frames.findLast(
    ({ to, message }) => to === world.peers[1].address && message.type === "gossip" && message.round === 1,
  );
  const publish = () => world.peers.find(({ address }) => address === from).publish("news", "text");
  await world.until(publish());
  await world.run(3_000);
  expect(await withLostPacket(publish)).toEqual([]);
  expect(await withLostPacket(publish)).toEqual(["text"]);
  expect(got).toEqual(["text"]);
});

test("there are no copies, alarms or samples before a loss, and none 30 s after it", async () => {
  const { world, calls, withLostPacket, extrasOf, copiesOf } = await started();
  expect(await extrasOf(calls.publish)).toEqual([]);
  await withLostPacket(calls.publish);
  await world.run(25_500);
  expect((await copiesOf(calls.publish)).length).toBeGreaterThan(0);
  await world.run(2_000);
  expect(await extrasOf(calls.publish)).toEqual([]);
});

test("the first alarm has the last second's batches copied, for a peer that still waits for one", async () => {
  const { world, sender, got, calls } = await started();
  const [, receiver, other] = world.peers;
  // The trial of a recent publisher would wait for its next publish.
  await world.run(15_000);
  world.frames.length = got.length = 0;
  world.network.cut(sender.address, receiver.address);
  world.network.setIncomingLoss(other.address, 0.999_999);
  void calls.publish();
  await world.run(1);
  world.network.setIncomingLoss(other.address, 0);
  await world.run(250);
  expect(got).toEqual(["text"]);
  const copies = world.frames.filter(({ message }) => message.type === "repair");
  expect(new Set(copies.map(({ message }) => message.batch.payloadBytes))).toEqual(new Set([4]));
});

test("a payload of over 4 KiB is not copied", async () => {
  const { calls, withLostPacket } = await started();
  await withLostPacket(calls.publish);
  for (const call of Object.values(calls)) expect(await withLostPacket(() => call("x".repeat(4_097)))).toEqual([]);
});

test("a process that has just been blocked sends no copies", async () => {
  const { world, calls, withLostPacket, copiesOf } = await started();
  await withLostPacket(calls.publish);
  const { process, peer } = world.members[2];
  const isCopying = async () => (await copiesOf(calls.publish)).some(({ from }) => from === peer.address);
  expect(await isCopying()).toBe(true);
  process.block();
  await world.run(100);
  process.unblock();
  expect(await isCopying()).toBe(false);
});

test("a batch with a bad signature is not copied, because the neighbors would drop its sender", async () => {
  const { sender, calls, withLostPacket, copiesOf } = await started();
  await withLostPacket(calls.publish);
  const copies = await copiesOf(() => sender.publish(forgeryMarker, "text"));
  expect(copies.filter(({ from }) => from !== sender.address)).toEqual([]);
});

test("among more than 13 peers, a late call is not copied, because relays would have to dial", async () => {
  const { world, calls, withLostPacket } = await started({ peers: 14 });
  await withLostPacket(calls.request);
  expect(world.count(["loss-alarm"])).toBeGreaterThan(0);
  world.frames.length = 0;
  await withLostPacket(calls.request);
  expect(world.count(["direct"])).toBe(2);
});

test("another peer's loss causes no nudges or prompt acks for broadcasts", async () => {
  const { world, calls, withLostPacket } = await started();
  await withLostPacket(calls.publish);
  world.frames.length = 0;
  await world.until(world.peers[3].publish("news", "text"));
  await world.run(100);
  expect(world.frames.filter(({ message }) => message.type === "straight" && message.wantsReceipt)).toHaveLength(1);
});

test("a peer of the last release gets copies, but no frame that it doesn't know", async () => {
  const old = idOf(2);
  const alter = (message) =>
    message.type === "hello" && message.self.id === old
      ? { ...message, capabilities: message.capabilities & ~alarmCapability }
      : message;
  const { world, receiver, calls, withLostPacket } = await started({ alter });
  await withLostPacket(calls.publish);
  expect(await withLostPacket(calls.publish)).toEqual(["text"]);
  expect(world.count(["loss-alarm", "padding", "uplink-probe"], receiver)).toBe(0);
});

test("without a loss, a message enters each other zone once, also after an alarm has ended", async () => {
  const zones = ["a", "b", "c", "a", "b", "c", "a", "b", "c"];
  const { world, calls } = await started({ peers: 9, readers: 9, zones });
  const zoneAt = (address: string) => zones[world.peers.findIndex((peer) => peer.address === address)];
  async function crossings(): Promise<number> {
    world.frames.length = 0;
    void calls.publish();
    await world.run(1_000);
    return world.frames.filter(({ from, to, message }) => "batch" in message && zoneAt(from) !== zoneAt(to)).length;
  }
  for (let i = 0; i < 5; i++) await crossings();
  expect(await crossings()).toBe(2);
  world.network.setLoss(0.2);
  for (let i = 0; i < 20; i++) await crossings();
  world.network.setLoss(0);
  expect(await crossings()).toBeGreaterThan(4);
  for (let i = 0; i < 60; i++) await crossings();
  expect(await crossings()).toBe(2);
});

test.each([
  ["publish", "repair"],
  ["request", "direct"],
])("a congested connection gets no copy of a %s", async (kind, type) => {
  const { world, sender, calls, withLostPacket } = await started({ peers: 3, readers: 3 });
  const [, receiver, third] = world.peers;
  const [from, to] = kind === "publish" ? [third, receiver] : [sender, third];
  async function copies(): Promise<number> {
    world.frames.length = 0;
    await withLostPacket(calls[kind]);
    return world.frames.filter((one) => one.from === from.address && one.to === to.address && one.message.type === type)
      .length;
  }
  await withLostPacket(calls[kind]);
  expect(await copies()).toBeGreaterThan(0);
  const { core, links } = world.of(from).process;
  for (const end of links)
    if (end?.other?.owner.address === to.address) core.congested(world.network.now, end.id, true);
  expect(await copies()).toBe(0);
});

test("a slice is not copied, because its ack measures the connection that it was written on", async () => {
  const { world, receiver, calls, withLostPacket } = await started();
  await withLostPacket(calls.request);
  // On a slow link, slices are small, and their acks are late.
  world.network.setIncomingBandwidth(receiver.address, 20_000);
  world.frames.length = 0;
  await world.until(calls.request("x".repeat(200_000)));
  await world.until(calls.request("x".repeat(2_000)));
  const frames = world.frames.filter(({ message }) => message.type === "direct");
  const isSmallSlice = ({ message: { batch } }) => batch.notes?.[0].startsWith("slice") && batch.payloadBytes <= 4_096;
  const copies = frames.filter(({ to, message }) => world.peers.find(({ id }) => id === message.to).address !== to);
  expect([frames.some(isSmallSlice), copies.length > 0, copies.some(isSmallSlice)]).toEqual([true, true, false]);
});

test("a peer whose uplink is full sends no further alarms, and nudges no calls for the alarms of others", async () => {
  const { world, receiver, calls, withLostPacket } = await started();
  const narrow = world.peers[2];
  world.network.setBandwidth({ peerBytesPerS: 20_000 }, [narrow.address]);
  await withLostPacket(calls.publish);
  await world.run(10_000);
  world.frames.length = 0;
  // Nudges would hide a loss of the first publisher.
  const publish = () => world.peers[3].publish("news", "text");
  await withLostPacket(publish);
  const alarms = world.frames.filter(({ message }) => message.type === "loss-alarm");
  expect([alarms.some(({ to }) => to === narrow.address), alarms.some(({ from }) => from === narrow.address)]).toEqual([
    true,
    false,
  ]);
  async function nudgesOf(caller: Peer): Promise<number> {
    await world.until(caller.request("ask", "text"));
    world.frames.length = 0;
    world.network.clogOneWay(receiver.address, caller.address, 150);
    await world.until(caller.request("ask", "text"));
    return world.frames.filter(({ from, message }) => from === caller.address && message.wants === "receipt").length;
  }
  expect([await nudgesOf(narrow), (await nudgesOf(world.peers[4])) > 0]).toEqual([0, true]);
});
