/** Direct messages that arrive before their reader exists. */
import { expect, onTestFinished, test, vi } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { createPeer, createTestNetwork } from "../../../../src/index.ts";
import { Messenger } from "../../../../src/integrations/adapters/messenger.ts";
import { extensionKey } from "../../../../src/peer/api/extension.ts";
import { MultipartAssembler } from "../../../../src/peer/api/outbound/multipart.ts";
import { markAdminReader } from "../../../../src/peer/api/subscribe/subscription.ts";
import { unclaimedLimits } from "../../../../src/peer/api/subscribe/waiting-messages.ts";

async function pair() {
  const network = await createTestNetwork({ peers: 2, latencyMs: [1, 2] });
  onTestFinished(() => network.close());
  const [sender, receiver] = network.peers;
  const reports = [];
  receiver.on("unclaimed", (event) => void reports.push(event));
  const send = (topic, payload, options?) => network.until(sender.send(receiver.id, topic, payload, options));
  return { network, sender, receiver, reports, send };
}

function heard(peer, topics, options?) {
  const texts = [];
  peer.listen(topics, (message) => void texts.push(message.text()), options);
  return texts;
}

function lowerLimits(limits) {
  const before = { ...unclaimedLimits };
  Object.assign(unclaimedLimits, limits);
  onTestFinished(() => void Object.assign(unclaimedLimits, before));
}

test("a new member gets what was sent at its join, although it listens only after opening a queue", async () => {
  const { network, sender } = await pair();
  await network.advance(0);
  sender.on("join", ({ peer }) => void sender.send(peer.id, "handoff", "state"));
  const newcomer = network.addPeer();
  await network.advance(5_000);
  await network.until(openQueue(newcomer, "mail"));
  const texts = heard(newcomer, "handoff");
  await network.advance(0);
  expect(texts).toEqual(["state"]);
});

test.each([
  ["cache/a", {}],
  ["cache/*", {}],
  ["c?che/[ab]", { match: "glob" }],
  ["*", { order: "any", history: "none" }],
] as const)("subscribe(%s, %o) gets waiting messages once, with their headers", async (topic, options) => {
  const { network, sender, receiver, reports, send } = await pair();
  await send("cache/a", "one", { headers: { version: "2" } });
  const subscription = receiver.subscribe(topic, options);
  const { value } = await network.until(subscription.next());
  expect([value.text(), value.origin, value.isDirect, value.headers]).toEqual([
    "one",
    sender.id,
    true,
    { version: "2" },
  ]);
  const later = heard(receiver, "*");
  await network.advance(40_000);
  expect([subscription.buffered, later, reports]).toEqual([0, [], []]);
});

test("listeners that are added together keep the sender's order across topics, and each gets its own payload", async () => {
  const { network, receiver, send } = await pair();
  for (const text of ["a1", "b1", "a2", "b2"]) await send(text[0], text);
  const order = [];
  for (const topic of ["b", "a"]) {
    receiver.listen(topic, (message) => {
      order.push(message.text());
      message.payload.fill(0);
    });
  }
  const all = heard(receiver, "*");
  await network.until(receiver.send(receiver.id, "a", "a3"));
  await network.advance(0);
  expect(order).toEqual(["a1", "b1", "a2", "b2", "a3"]);
  expect(all).toEqual(order);
});

test("a reader of one topic leaves the messages of another topic waiting", async () => {
  const { network, receiver, send } = await pair();
  await send("a", "a1");
  await send("b", "b1");
  const first = heard(receiver, "a");
  await network.advance(29_000);
  const second = heard(receiver, "b");
  await network.advance(0);
  expect([first, second]).toEqual([["a1"], ["b1"]]);
});

test("waiting messages don't overflow a small buffer", async () => {
  const { network, receiver, send } = await pair();
  for (let number = 0; number < 20; number++) await send("a", String(number));
  const subscription = receiver.subscribe("a", { bufferMax: 2, bufferMaxBytes: 4 });
  await network.advance(100);
  for (let number = 0; number < 20; number++)
    expect((await network.until(subscription.next())).value.text()).toBe(String(number));
  expect(subscription.dropped).toBe(0);
});

test("a multipart message waits whole, in its place among small ones", async () => {
  const { network, receiver, send } = await pair();
  const large = "0123456789".repeat(200_000);
  for (const text of ["before", large, "after"]) await send("a", text, { inParts: true });
  const texts = heard(receiver, "a");
  await network.advance(0);
  expect(texts.map((text) => (text === large ? "large" : text.slice(0, 10)))).toEqual(["before", "large", "after"]);
});

test("readers that pass nothing on to the application leave a message waiting", async () => {
  const { network, receiver, send } = await pair();
  await send("a", "early");
  markAdminReader(receiver.subscribe());
  const ended = receiver.subscribe();
  markAdminReader(ended);
  void ended.return();
  await send("a", "watched");
  const texts = heard(receiver, "*");
  await network.advance(0);
  expect(texts).toEqual(["early", "watched"]);
});

test("a peer's own message is not reported if its listener has declined it with echo: false", async () => {
  const { network, receiver, reports } = await pair();
  const texts = heard(receiver, "own", { echo: false });
  await network.until(receiver.send(receiver.id, "own", "muted"));
  await network.advance(40_000);
  expect([texts, reports]).toEqual([[], []]);
});

test("messages that nobody takes are reported after 30 seconds, unless they have expired by themselves", async () => {
  const { network, sender, receiver, reports, send } = await pair();
  await send("typo", "1");
  await send("typo", "2");
  await send("brief", "3", { expiresInMs: 5_000 });
  await network.advance(29_900);
  expect(reports).toEqual([]);
  await network.advance(1_200);
  const message = `dropped 2 direct messages on "typo" from ${sender.id}: this peer had no listener or subscription for that topic for 30 s`;
  expect(reports).toEqual([{ type: "unclaimed", topic: "typo", origin: sender.id, count: 2, message }]);
  const texts = heard(receiver, "*");
  await network.advance(0);
  expect(texts).toEqual([]);
});

test("the time in which a queue opens does not count", async () => {
  const { network, receiver, reports, send } = await pair();
  await send("a", "kept");
  const resume = receiver[extensionKey].pauseUnclaimed();
  await network.advance(60_000);
  resume();
  await network.advance(29_000);
  expect(reports).toEqual([]);
  await network.advance(3_000);
  expect(reports).toMatchObject([{ count: 1 }]);
});

test.each([{ count: 3 }, { bytes: 10 }])(
  "at the limit %o, send rejects with busy until a reader exists",
  async (limit) => {
    lowerLimits(limit);
    const { network, sender, receiver, reports, send } = await pair();
    const read = heard(receiver, "read");
    const sends = ["a--1", "a--2", "a--3", "a--4", "a--5"].map((text) => sender.send(receiver.id, "a", text));
    sends.push(sender.send(receiver.id, "read", "passes"));
    const outcomes = await network.until(Promise.all(sends.map((one) => one.catch(({ code }) => code))));
    expect(outcomes).toEqual([undefined, undefined, undefined, "busy", "busy", undefined]);
    await expect(network.until(receiver.send(receiver.id, "a", "own"))).rejects.toMatchObject({ code: "busy" });
    const texts = heard(receiver, "a");
    await send("a", "a--6");
    await send("b", "has room again");
    expect([texts, read, reports]).toEqual([["a--1", "a--2", "a--3", "a--6"], ["passes"], []]);
  },
);

test("parts of two refused messages are never joined into one", async () => {
  const { network, sender, receiver } = await pair();
  const take = MultipartAssembler.prototype.take;
  const refused = MultipartAssembler.prototype.onRefused;
  lowerLimits({});
  // The receiver is full after the first message's first part, and has room again for the second one's last part.
  let refusals = 0;
  vi.spyOn(MultipartAssembler.prototype, "take").mockImplementation(function (...parameters) {
    if (refusals === 0) Object.assign(unclaimedLimits, { count: 0 });
    return take.apply(this, parameters);
  });
  vi.spyOn(MultipartAssembler.prototype, "onRefused").mockImplementation(function (...parameters) {
    if (++refusals === 2) Object.assign(unclaimedLimits, { count: 10 });
    refused.apply(this, parameters);
  });
  onTestFinished(() => void vi.restoreAllMocks());
  const sends = ["a", "b"].map((letter) => sender.send(receiver.id, "a", letter.repeat(900_100), { inParts: true }));
  const outcomes = await network.until(Promise.all(sends.map((one) => one.catch(({ code }) => code))));
  await network.advance(1_000);
  const texts = heard(receiver, "a");
  await network.advance(0);
  expect([outcomes, refusals, texts.length]).toEqual([["busy", "busy"], 2, 0]);
});

test("a direct message whose first parts were abandoned is reported when the rest arrives", async () => {
  const { network, receiver, reports, send } = await pair();
  const texts = heard(receiver, "a");
  const take = MultipartAssembler.prototype.take;
  vi.spyOn(MultipartAssembler.prototype, "take").mockImplementation(function (...parameters) {
    this.sweep();
    this.sweep();
    return take.apply(this, parameters);
  });
  onTestFinished(() => void vi.restoreAllMocks());
  await send("a", "x".repeat(900_100), { inParts: true });
  await network.advance(0);
  expect(texts).toEqual([]);
  expect(reports).toMatchObject([{ topic: "a", count: 1 }]);
});

test.each(["close", "drain"] as const)(
  "%s delivers to a reader that was just added, and reports the rest",
  async (end) => {
    const { network, receiver, reports, send } = await pair();
    await send("a", "taken");
    await send("b", "left");
    const texts = heard(receiver, "a");
    await network.until(receiver[end]());
    await network.advance(0);
    expect(texts).toEqual(["taken"]);
    expect(reports).toMatchObject([{ topic: "b", count: 1, message: expect.stringContaining("was closed") }]);
  },
);

test("a drain that waits for a listener refuses messages without a reader", async () => {
  const { network, receiver, reports, send } = await pair();
  let finish: () => void;
  receiver.listen("slow", () => new Promise<void>((resolve) => (finish = resolve)));
  await send("slow", "");
  const drained = receiver.drain();
  await network.advance(2_000);
  await expect(send("a", "")).rejects.toMatchObject({ code: "gone" });
  finish();
  await network.until(drained);
  expect(reports).toEqual([]);
});

test("late messages to a closed adapter are neither reported nor given to its successor", async () => {
  const { network, receiver, reports, send } = await pair();
  const messenger = new Messenger(receiver);
  messenger.listen("responses", () => undefined);
  await network.until(messenger.close());
  await send("responses", "late");
  const texts = [];
  messenger.listen("responses", (content) => void texts.push(String(content)));
  await send("responses", "new");
  await network.advance(40_000);
  expect([texts, reports]).toEqual([["new"], []]);
});

test("without a listener for the event, a real peer prints one warning for a topic", async () => {
  const emitWarning = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => emitWarning.mockRestore());
  const peer = await createPeer({ network: `unclaimed-${process.pid}` });
  for (const text of ["1", "2"]) await peer.send(peer.id, "typo", text);
  await peer.close();
  expect(emitWarning.mock.calls).toEqual([
    [expect.stringContaining('dropped 2 direct messages on "typo"'), "HearsayWarning"],
  ]);
});
