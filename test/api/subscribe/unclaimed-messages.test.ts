/** Direct messages without a reader: those that wait for one, and those that come after it has ended. */
import { describe, expect, onTestFinished, test } from "vitest";
import { claimsTopic } from "../../../src/api/subscribe/claim-options.js";
import { unclaimedLimits } from "../../../src/api/subscribe/unclaimed-messages.js";
import { createTestNetwork, type Peer } from "../../../src/index.js";
import { closedAtEnd } from "../../support/cleanup.js";

const latencyMs = 10;

async function pair() {
  const network = closedAtEnd(await createTestNetwork({ peers: 2, latencyMs: [latencyMs, latencyMs] }));
  const [sender, receiver] = network.peers;
  const reports = [];
  receiver.on("unclaimed", (event) => void reports.push(event));
  const send = (topic: string, text: string, options = {}) =>
    network.until(sender.send(receiver.id, topic, text, options));
  return { network, sender, receiver, reports, send };
}

function heard(peer: Peer, topic: string): string[] {
  const texts = [];
  peer.listen(topic, (message) => void texts.push(message.text()));
  return texts;
}

function allowWaiting(count: number): void {
  const before = { ...unclaimedLimits };
  Object.assign(unclaimedLimits, { count });
  onTestFinished(() => void Object.assign(unclaimedLimits, before));
}

test("a message waits for the first reader of its topic, although a reader of another topic has ended", async () => {
  const { network, receiver, reports, send } = await pair();
  receiver.listen(["cancel", "jobs/*"], () => {})();
  await send("handoff", "state");
  await network.advance(20_000);
  const texts = heard(receiver, "handoff");
  await network.advance(0);
  expect([texts, reports]).toEqual([["state"], []]);
});

test("after one unread message has expired, later ones expire too", async () => {
  const { network, reports, send } = await pair();
  for (const count of [1, 2]) {
    await send("typo", "");
    await network.advance(32_000);
    expect(reports).toHaveLength(count);
  }
});

describe("after a topic's reader has ended", () => {
  test.each<[string, (peer: Peer) => unknown]>([
    ["a listener", (peer) => peer.listen("cancel/7", () => {})()],
    ["a drained listener", (peer) => peer.listen("cancel/7", () => {}).drain()],
    ["a listener for a prefix", (peer) => peer.listen("cancel/*", () => {})()],
    ["a listener for a glob", (peer) => peer.listen("c*/[0-9]", () => {}, { match: "glob" })()],
    ["a subscription", (peer) => peer.subscribe("cancel/7").return()],
    ["a subscription in any order to all topics", (peer) => peer.subscribe(undefined, { order: "any" }).return()],
  ])("a message for %s is reported at once, and the next reader does not get it", async (_reader, readAndEnd) => {
    const { network, sender, receiver, reports, send } = await pair();
    void readAndEnd(receiver);
    await send("cancel/7", "late");
    const message = `dropped 1 direct message on "cancel/7" from ${sender.id}: this peer's listener or subscription for that topic had already ended`;
    expect(reports).toEqual([{ type: "unclaimed", topic: "cancel/7", origin: sender.id, count: 1, message }]);
    const texts = heard(receiver, "cancel/7");
    await send("cancel/7", "new");
    await network.advance(2_000);
    expect([texts, reports.length]).toEqual([["new"], 1]);
  });

  test("its other reader still gets each message", async () => {
    const { receiver, reports, send } = await pair();
    const texts = heard(receiver, "*");
    receiver.listen("a", () => {})();
    await send("a", "read");
    expect([texts, reports]).toEqual([["read"], []]);
  });

  test("a message that was waiting for it is reported, unless it is replaced in the same turn", async () => {
    const { network, receiver, reports, send } = await pair();
    for (const topic of ["a", "b"]) await send(topic, topic);
    receiver.listen(["a", "b"], () => {})();
    const texts = heard(receiver, "b");
    await network.advance(1);
    expect([texts, reports]).toMatchObject([["b"], [{ topic: "a", count: 1 }]]);
  });

  test("a stream of messages causes one event a second, and a close reports the last ones", async () => {
    const { network, receiver, reports, send } = await pair();
    receiver.listen("a", () => {})();
    for (let count = 0; count < 15; count++) await send("a", "").then(() => network.advance(80));
    await network.until(receiver.close());
    expect(reports).toHaveLength(3);
    expect(reports.reduce((sum, { count }) => sum + count, 0)).toBe(15);
  });

  test("its messages need no room among the waiting ones", async () => {
    allowWaiting(0);
    const { receiver, reports, send } = await pair();
    receiver.listen("a", () => {})();
    await send("a", "");
    expect(reports).toMatchObject([{ topic: "a" }]);
  });

  test("a drain refuses its messages", async () => {
    const { network, receiver, reports, send } = await pair();
    receiver.listen("a", () => {})();
    receiver.listen("slow", () => new Promise(() => {}));
    await send("slow", "");
    receiver.drain().catch(() => {});
    await network.advance(2_000);
    await expect(send("a", "")).rejects.toMatchObject({ code: "gone" });
    expect(reports).toEqual([]);
  });
});

test("a message still waits after the end of a listener that has not passed its topic on", async () => {
  const { network, receiver, send } = await pair();
  receiver.listen("*", () => {}, { [claimsTopic]: () => false } as object)();
  await send("a", "kept");
  const texts = heard(receiver, "a");
  await network.advance(0);
  expect(texts).toEqual(["kept"]);
});

test.each(["busy", "gone"])("a send behind messages that are refused as %s needs no retransmission", async (code) => {
  allowWaiting(0);
  const { network, sender, receiver, send } = await pair();
  const texts = heard(receiver, "read");
  receiver.listen("slow", () => new Promise(() => {}));
  await send("slow", "");
  if (code === "gone") receiver.drain().catch(() => {});
  await network.advance(2_000);
  const begunAt = network.now;
  const sends = ["unread", "read", "unread", "unread", "read"].map((topic) =>
    sender.send(receiver.id, topic, topic).catch((error) => error.code),
  );
  expect(await network.until(Promise.all(sends))).toEqual([code, undefined, code, code, undefined]);
  expect(texts).toEqual(["read", "read"]);
  expect(network.now - begunAt).toBeLessThan(5 * latencyMs);
});
