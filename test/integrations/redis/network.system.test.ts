/** Clients at different peers. */
import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { createTestNetwork, type Peer } from "../../../src/index.ts";
import { LocalNetwork } from "../../../src/operate/local-network/local-network.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { dial, type Reply, request, secret, served, servedPeer, servedPeers, subscriber } from "./wire-client.ts";

const message = (channel: string, payload: string) => ["message", channel, payload];
/** Long texts as their digests, so that a failure stays readable. */
const short = (reply: Reply) => JSON.stringify(reply, (_key, value) => (value?.length > 400 ? digestOf(value) : value));
const digestOf = (text: string) => createHash("sha1").update(text, "latin1").digest("hex");

async function twoServers() {
  const [here, there] = await servedPeers(2);
  return { here: here!, there: there!, publisher: await dial(there!) };
}

test("after a confirmed SUBSCRIBE, NUMSUB counts it and a PUBLISH arrives, at any peer", async () => {
  const servers = await servedPeers(3);
  const [listeners, askers] = [await Promise.all(servers.map(dial)), await Promise.all(servers.map(dial))];
  for (let round = 0; round < 150; round++) {
    const [listener, asker, channel] = [listeners[round % 3]!, askers[(round >> 2) % 3]!, `c${round}`];
    await listener.call("SUBSCRIBE", channel);
    asker.write(request("PUBLISH", channel, "hi") + request("PUBSUB", "NUMSUB", channel, `c${round - 1}`));
    expect((await asker.take(2))[1]).toEqual([channel, 1, `c${round - 1}`, 0]);
    expect(await listener.next()).toEqual(message(channel, "hi"));
    await listener.call("UNSUBSCRIBE", channel);
  }
});

test("PUBSUB shows the whole network, and skips peers that serve no Redis clients", async () => {
  const { here, there, publisher: asker } = await twoServers();
  await (await startTestPeer({ secret, peers: [here.peer.address] })).ready({ atLeast: 3 });
  for (const server of [here, here, there]) await subscriber(server, "SUBSCRIBE", "a", `\xff${server.port}`);
  for (const server of [here, there]) await subscriber(server, "PSUBSCRIBE", "a*", `${server.port}`);
  await subscriber(here, "SSUBSCRIBE", "a", "s");
  expect(await asker.call("PUBSUB", "NUMSUB", "a", "s", "a")).toEqual(["a", 3, "s", 0, "a", 3]);
  expect(await asker.call("PUBSUB", "SHARDNUMSUB", "a")).toEqual(["a", 1]);
  expect(await asker.call("PUBSUB", "CHANNELS", "\xff*")).toEqual([`\xff${there.port}`, `\xff${here.port}`]);
  expect(await asker.call("PUBSUB", "SHARDCHANNELS")).toEqual(["a", "s"]);
  expect(await asker.call("PUBSUB", "NUMPAT")).toBe(3);
  expect(there.warnings).toEqual([]);
});

test("PUBSUB asks only peers that serve Redis clients, and counts a server from its start on", async () => {
  const { here, there, publisher: asker } = await twoServers();
  const bystander = await startTestPeer({ secret, peers: [here.peer.address] });
  await Promise.all([bystander, there.peer].map((peer) => peer.ready({ atLeast: 3 })));
  await there.peer.findPeers({});
  const ask = vi.spyOn(there.peer, "ask");
  expect(await asker.call("PUBSUB", "NUMSUB", "a")).toEqual(["a", 0]);
  expect(ask.mock.calls.map(([, , options]) => options?.to)).toEqual([here.peer.id]);
  // A peer with many recent changes holds the next one back.
  for (let i = 0; i < 20; i++) await bystander.subscribe(`t${i}`).ready();
  await subscriber(await served(bystander), "SUBSCRIBE", "a");
  expect(await asker.call("PUBSUB", "NUMSUB", "a")).toEqual(["a", 1]);
});

test("PUBSUB lists and counts more names than one message holds", async () => {
  const { here, publisher: asker } = await twoServers();
  const names = Array.from({ length: 2_000 }, (_, index) => `${index}`.padEnd(200, "\0"));
  await subscriber(here, "SUBSCRIBE", ...names);
  expect(await asker.call("PUBSUB", "CHANNELS")).toEqual(names.toSorted());
  expect(await asker.call("PUBSUB", "NUMSUB", ...names)).toEqual(names.flatMap((name) => [name, 1]));
});

test("one publisher's order holds across channels, patterns, odd names and large messages", async () => {
  const { here, there, publisher } = await twoServers();
  const names = ["a", "a*", "*", "", "\xff\0", "\xc3\xa9", "\xef\xbb\xbfa", "classic", "$redis/shard", "n".repeat(256)];
  const listeners = [await subscriber(here, "SUBSCRIBE", ...names), await subscriber(there, "SUBSCRIBE", ...names)];
  for (const listener of listeners) await listener.call("SSUBSCRIBE", "a");
  for (const listener of listeners) await listener.call("PSUBSCRIBE", "[p\xff]?");
  const expected: Reply[] = [];
  for (const [round, bytes] of [0, 10, 1_000_000, 10, 20_000].entries()) {
    const payload = "\xfe\r\n".repeat(bytes).slice(0, bytes) + "!".repeat(round);
    for (const name of [...names, "p1", "a unheard"]) {
      publisher.write(request("PUBLISH", name, payload));
      if (names.includes(name)) expected.push(message(name, payload));
      if (name === "p1" || name === "\xff\0") expected.push(["pmessage", "[p\xff]?", name, payload]);
    }
    publisher.write(request("SPUBLISH", "a", payload));
    expected.push(["smessage", "a", payload]);
  }
  for (const listener of listeners)
    expect((await listener.take(expected.length)).map(short)).toEqual(expected.map(short));
});

test("a payload of 64 MiB arrives, also on a wrapped channel, and so does the next message", async () => {
  const { here, publisher } = await twoServers();
  const listener = await subscriber(here, "SSUBSCRIBE", "a");
  const payload = "0123456789abcde\xff".repeat(2 ** 22);
  publisher.write(request("SPUBLISH", "a", payload) + request("SPUBLISH", "a", "next"));
  const expected = request("smessage", "a", payload) + request("smessage", "a", "next");
  await listener.until(() => listener.text.length >= expected.length);
  expect(digestOf(listener.text)).toBe(digestOf(expected));
});

test("Redis clients and the API exchange messages exactly once, on the same peer and at another", async () => {
  const { here, there, publisher } = await twoServers();
  const channel = Buffer.from("grüße").toString("latin1");
  const listeners = [await subscriber(here, "SUBSCRIBE", channel), await subscriber(there, "SUBSCRIBE", channel)];
  const subscriptions = [here, there].map(({ peer }) => peer.subscribe("grüße"));
  expect(await publisher.call("PUBLISH", channel, "same")).toBe(1);
  await there.peer.publish("grüße", "same");
  await there.peer.publish("grüße", "unretained", { retain: false });
  const texts = ["same", "same", "unretained"];
  for (const listener of listeners) expect(await listener.take(3)).toEqual(texts.map((text) => message(channel, text)));
  for (const subscription of subscriptions) {
    for (const text of texts) expect((await subscription.next()).value?.text()).toBe(text);
  }
});

test("two servers of one peer share their channels, and each closes independently", async () => {
  const first = await servedPeer();
  const second = await served(first.peer);
  const [gone, staying] = [await subscriber(first, "SUBSCRIBE", "a"), await subscriber(second, "SUBSCRIBE", "a")];
  expect(await (await dial(first)).call("PUBLISH", "a", "1")).toBe(2);
  await Promise.all([first.close(), gone.closed]);
  await first.peer.publish("a", "2", { allowAlone: true });
  expect(await staying.take(2)).toEqual([message("a", "1"), message("a", "2")]);
});

test("a server closes with its peer, after sending its clients' messages", async () => {
  const { here, there, publisher } = await twoServers();
  const listener = await subscriber(here, "SUBSCRIBE", "a");
  publisher.write(request("PUBLISH", "a", "x".repeat(1_000)).repeat(5_000));
  await publisher.take(5_000);
  await there.peer.close();
  await Promise.all([publisher.closed, listener.take(5_000)]);
  await expect(dial(there)).rejects.toMatchObject({ code: "ECONNREFUSED" });
  await expect(served(there.peer)).rejects.toMatchObject({ code: "closed" });
});

test("a subscriber gets no retained messages from before its subscription", async () => {
  const first = await servedPeer();
  const publisher = await dial(first);
  await publisher.call("PUBLISH", "a", "old");
  await sleep(20);
  const late = await served(await startTestPeer({ secret, peers: [first.peer.address] }));
  const listener = await subscriber(late, "SUBSCRIBE", "a");
  await publisher.call("PUBLISH", "a", "new");
  expect(await listener.next()).toEqual(message("a", "new"));
});

/** A subscriber at one of two virtual peers, which have just been cut apart. */
async function partitioned() {
  const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
  const [reader, writer] = network.peers as [Peer, Peer];
  await network.advance(5_000);
  const [server, publisher] = [await served(reader), await dial(await served(writer))];
  const listener = await subscriber(server, "SUBSCRIBE", "a");
  network.partition([reader], [writer]);
  return { network, writer, server, publisher, listener };
}

test.each([1_000, 60_000])("messages from a partition of %i ms arrive", async (forMs) => {
  const { network, publisher, listener } = await partitioned();
  await publisher.call("PUBLISH", "a", "first");
  await network.advance(forMs);
  await publisher.call("PUBLISH", "a", "last");
  network.heal();
  await network.advance(120_000);
  expect(await listener.take(2)).toEqual([message("a", "first"), message("a", "last")]);
});

test("a client that subscribes during a partition gets only the messages since then", async () => {
  const { network, server, publisher } = await partitioned();
  await publisher.call("PUBLISH", "a", "before");
  await network.advance(60_000);
  const late = await subscriber(server, "SUBSCRIBE", "a");
  await publisher.call("PUBLISH", "a", "since");
  network.heal();
  await network.advance(120_000);
  expect(await late.next()).toEqual(message("a", "since"));
});

test("a real loss disconnects the subscribers, with a log line, and no other client", async () => {
  const { network, writer, server, publisher, listener } = await partitioned();
  const other = await dial(server);
  await publisher.call("PUBLISH", "a", "lost");
  await network.advance(20 * 60_000);
  network.heal();
  await network.advance(5 * 60_000);
  expect(await listener.rest()).toBe("");
  expect(server.warnings).toEqual([
    `disconnected all Redis subscribers (1), because 1 message is lost, from peer ${writer.id}`,
  ]);
  expect(await other.call("PING")).toBe("PONG");
});

test("a new peer's subscribers stay connected although messages from before its start have expired", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 3 }));
  const writer = network.peers[0]!;
  await network.advance(5_000);
  for (let count = 0; count < 15_000; count++) void writer.enqueue("a", "old");
  await network.advance(5_000);
  const server = await served(network.addPeer());
  const gap = server.peer.once("gap");
  const subscribing = subscriber(server, "SUBSCRIBE", "a");
  expect(await network.until(gap)).toMatchObject({ first: 1 });
  await network.advance(5_000);
  const listener = await subscribing;
  await network.until(writer.publish("a", "later"));
  await network.advance(60_000);
  expect(await listener.next()).toEqual(message("a", "later"));
  expect(server.warnings).toEqual([]);
});

test("nothing is confirmed before the peer has joined, and INFO reports its status", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 2, config: { reconcile: { history: "none" } } }));
  const writer = network.peers[0]!;
  await network.until(writer.publish("a", "earlier"));
  await network.advance(5_000);
  const server = await served(network.addPeer());
  const [listener, publisher, operator] = [await dial(server), await dial(server), await dial(server)];
  const status = async () => /hearsay_status:(\w+)/.exec((await operator.call("INFO")) as string)![1];
  listener.write(request("PING") + request("SUBSCRIBE", "a"));
  publisher.write(request("PING") + request("PUBLISH", "b", "x"));
  await Promise.all([listener.next(), publisher.next()]);
  expect([await status(), listener.text, publisher.text]).toEqual(["joining", "", ""]);
  await network.advance(1_000);
  await Promise.all([listener.next(), publisher.next()]);
  await network.until(writer.publish("a", "new"));
  await network.advance(1_000);
  expect([await listener.next(), await status()]).toEqual([message("a", "new"), "connected"]);
  network.partition([server.peer], network.peers.slice(0, 2));
  await network.advance(60_000);
  expect(await status()).toBe("alone");
  await server.close();
  expect(server.warnings).toEqual([expect.stringMatching(/^the last messages of Redis clients may not have reached/)]);
});

test("a subscriber of a peer that has started alone gets what was published after its confirmation", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 2, config: { reconcile: { history: "none" } } }));
  const [writer, other] = network.peers as [Peer, Peer];
  await network.until(writer.publish("a", "earlier"));
  const peer = network.addPeer();
  network.partition([peer], [writer, other]);
  const server = await served(peer);
  await network.advance(60_000);
  const listener = await subscriber(server, "SUBSCRIBE", "a");
  await network.until(writer.publish("a", "since"));
  network.heal();
  await network.advance(120_000);
  expect(await listener.next()).toEqual(message("a", "since"));
});

test("a server that closes waits until another peer has its messages, and reports no loss", async () => {
  const { here, there, publisher } = await twoServers();
  const listener = await subscriber(here, "SUBSCRIBE", "a");
  publisher.write(request("PUBLISH", "a", "x".repeat(1_000)).repeat(500));
  await publisher.take(500);
  const news = here.peer.subscribe("a");
  await there.close();
  expect([news.buffered, there.warnings]).toEqual([500, []]);
  await listener.take(500);
});

test("PUBLISH can count the whole network, with one request per pipeline", async () => {
  const [here, there] = await servedPeers(2, { publishCount: "network" });
  for (const server of [here!, here!, there!]) await subscriber(server, "SUBSCRIBE", "a");
  await subscriber(here!, "PSUBSCRIBE", "[ab]");
  await subscriber(here!, "SSUBSCRIBE", "a");
  const [publisher, ask] = [await dial(there!), vi.spyOn(there!.peer, "ask")];
  publisher.write([..."abc"].map((channel) => request("PUBLISH", channel, "x")).join("") + request("PING"));
  expect(await publisher.take(4)).toEqual([4, 1, 0, "PONG"]);
  expect(ask).toHaveBeenCalledTimes(1);
  publisher.write(request("MULTI") + request("SPUBLISH", "a", "x") + request("PUBLISH", "b", "x") + request("EXEC"));
  expect((await publisher.take(4))[3]).toEqual([1, 1]);
  publisher.write(request("PUBLISH", "b", "x").repeat(2_500));
  expect(await publisher.take(2_500)).toEqual(Array(2_500).fill(1));
});

test("a transaction is delivered even if it exceeds the peer's queue limit", async () => {
  const { here, publisher } = await twoServers();
  const [listener, count] = [await subscriber(here, "SUBSCRIBE", "a"), 500_000];
  publisher.write(request("MULTI") + request("PUBLISH", "a", "x".repeat(50)).repeat(count) + request("EXEC"));
  const bytes = count * request("message", "a", "x".repeat(50)).length;
  await Promise.race([listener.until(() => listener.text.length >= bytes), publisher.closed]);
  expect(listener.text.length).toBe(bytes);
});

test("a publisher that outruns the network is slowed down, and loses nothing", async () => {
  const network = closedAtEnd(await LocalNetwork.start({ seeds: 1, peers: 2, dialect: "native", redisPort: 0 }));
  await until(() => network.connected, "the peers are linked");
  const [here, there] = network.redisPorts().map(([, port]) => ({ port }));
  const [listener, publisher] = [await subscriber(here!, "SUBSCRIBE", "a"), await dial(there!)];
  const payloads = Array.from({ length: 30_000 }, (_, index) => `${index}`.padEnd(1_000));
  network.freeze("p1");
  publisher.write(payloads.map((payload) => request("PUBLISH", "a", payload)).join(""));
  // The peer's window and queue take some 12,000 of them.
  await publisher.take(8_000);
  await sleep(300);
  expect(publisher.text.length / ":0\r\n".length).toBeLessThan(10_000);
  network.thaw("p1");
  expect(await listener.take(payloads.length)).toEqual(payloads.map((payload) => message("a", payload)));
});

test("a direct message waits for the application's listener, unless a Redis client gets it", async () => {
  const server = await servedPeer();
  const { peer } = server;
  const client = await subscriber(server, "SUBSCRIBE", "for-redis");
  for (const topic of ["handoff", "for-redis"]) await peer.send(peer.id, topic, "hi");
  expect(await client.next()).toEqual(message("for-redis", "hi"));
  const later = peer.subscribe("*", { history: "none" });
  expect((await later.next()).value.topic).toBe("handoff");
  expect(later.buffered).toBe(0);
});
