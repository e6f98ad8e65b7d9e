/** Direct messages without a reader: those that wait for one, and those that come after it has ended. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { createTestNetwork, type Peer } from "../../../../src/index.ts";
import { Emitter } from "../../../../src/peer/api/events/emitter.ts";
import { claimsTopic } from "../../../../src/peer/api/subscribe/claim-options.ts";
import { unclaimedLimits } from "../../../../src/peer/api/subscribe/waiting-messages.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";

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

function heard(peer: Peer, topic: string | string[], options = {}): string[] {
  const texts = [];
  peer.listen(topic, (message) => void texts.push(message.text()), options);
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

test("a close right after the start delivers a waiting message before its sender's leave", async () => {
  const hold = vi.spyOn(Emitter.prototype, "hold");
  onTestFinished(() => hold.mockRestore());
  const { network, sender, receiver, send } = await pair();
  await network.advance(0);
  // Hold the receiver's events again, as a pending `createPeer` does.
  (hold.mock.contexts[1] as Emitter<object>).hold();
  await send("handoff", "state");
  await network.until(sender.close());
  await network.advance(1_000);
  const texts = heard(receiver, "handoff");
  receiver.on("leave", () => void texts.push("leave"));
  await network.until(receiver.close());
  expect(texts).toEqual(["state", "leave"]);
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
  const glob = { match: "glob" } as const;
  const successions: [string, (peer: Peer) => unknown, string, object?][] = [
    ["a listener", (peer) => peer.listen("cancel/7", () => {})(), "cancel/7"],
    ["a drained listener", (peer) => peer.listen("cancel/7", () => {}).drain(), "cancel/7"],
    ["a listener that a wildcard replaces", (peer) => peer.listen("cancel/7", () => {})(), "*"],
    ["a listener for a prefix", (peer) => peer.listen("cancel/*", () => {})(), "cancel/*"],
    ["a listener for a glob", (peer) => peer.listen("c*/[0-9]", () => {}, glob)(), "c*/[0-9]", glob],
    ["a subscription", (peer) => peer.subscribe("cancel/7").return(), "cancel/7"],
    ["a subscription in any order to all topics", (peer) => peer.subscribe("*", { order: "any" }).return(), "*"],
  ];

  test.each(successions)(
    "a message for %s is reported when the next listener starts",
    async (_, end, next, options) => {
      const { network, sender, receiver, reports, send } = await pair();
      void end(receiver);
      await send("cancel/7", "late");
      const texts = heard(receiver, next, options);
      await send("cancel/7", "new");
      const message = `dropped 1 direct message on "cancel/7" from ${sender.id}: its topic's earlier listener or subscription had ended, and the next one did not ask for history: "retained"`;
      expect(reports).toEqual([{ type: "unclaimed", topic: "cancel/7", origin: sender.id, count: 1, message }]);
      await network.advance(2_000);
      expect([texts, reports.length]).toEqual([["new"], 1]);
    },
  );

  test.each(successions)(
    "a message for %s reaches a successor that asks for history",
    async (_, end, next, options) => {
      const { network, receiver, reports, send } = await pair();
      void end(receiver);
      await send("cancel/7", "late");
      const without = heard(receiver, next, options);
      const withHistory = heard(receiver, next, { ...options, history: "retained" });
      await network.advance(1);
      expect([without, withHistory, reports]).toEqual([[], ["late"], []]);
    },
  );

  test.each([
    [["*"], ["room/7"]],
    [["*"], ["room/*"]],
    [
      ["chat/*", "room/*"],
      ["chat/*", "room/7"],
    ],
  ])("a listener for %j does not keep a message from the first listener for %j", async (ended, next) => {
    const { network, receiver, reports, send } = await pair();
    receiver.listen(ended, () => {})();
    await send("room/7", "state");
    const texts = heard(receiver, next);
    await network.advance(1);
    expect([texts, reports]).toEqual([["state"], []]);
  });

  test("a loop that subscribes for one reply at a time gets each reply that comes before its subscription", async () => {
    const { network, receiver, reports, send } = await pair();
    for (const round of ["1", "2", "3"]) {
      await send("result", round);
      const subscription = receiver.subscribe("result");
      expect((await network.until(subscription.next())).value.text()).toBe(round);
      void subscription.return();
    }
    expect(reports).toEqual([]);
  });

  test("a message without a next reader is reported after 30 seconds", async () => {
    const { network, receiver, reports, send } = await pair();
    receiver.listen("a", () => {})();
    await send("a", "");
    await network.advance(29_000);
    expect(reports).toEqual([]);
    await network.advance(3_000);
    expect(reports).toMatchObject([{ topic: "a", count: 1 }]);
  });

  test("its other reader still gets each message", async () => {
    const { receiver, reports, send } = await pair();
    const texts = heard(receiver, "*");
    receiver.listen("a", () => {})();
    await send("a", "read");
    expect([texts, reports]).toEqual([["read"], []]);
  });

  test("a message that was waiting for it goes only to a listener that replaces it in the same turn", async () => {
    const { network, receiver, reports, send } = await pair();
    for (const topic of ["a", "b"]) await send(topic, topic);
    receiver.listen(["a", "b"], () => {})();
    const texts = heard(receiver, "b");
    await network.advance(1);
    const later = heard(receiver, "a");
    await network.advance(1);
    expect([texts, later, reports]).toMatchObject([["b"], [], [{ topic: "a", count: 1 }]]);
  });

  test("a stream that finds no room causes one event a second, and a close reports the last ones", async () => {
    allowWaiting(0);
    const { network, receiver, reports, send } = await pair();
    receiver.listen("a", () => {})();
    for (let count = 0; count < 15; count++) await send("a", "").then(() => network.advance(80));
    await network.until(receiver.close());
    expect(reports).toHaveLength(3);
    expect(reports.reduce((sum, { count }) => sum + count, 0)).toBe(15);
  });

  test("its oldest messages give way to newer ones, and to those that await their first reader", async () => {
    allowWaiting(3);
    const { network, receiver, reports, send } = await pair();
    receiver.listen(["progress", "result"], () => {})();
    for (const text of ["1", "2", "3", "4"]) await send("progress", text);
    await send("handoff", "state");
    await send("result", "reply");
    const texts = heard(receiver, "*", { history: "retained" });
    await network.advance(2_000);
    expect(texts).toEqual(["4", "state", "reply"]);
    expect(reports).toMatchObject([1, 2].map((count) => ({ topic: "progress", count })));
  });

  test("its messages are never refused, and take no room from those that await their first reader", async () => {
    allowWaiting(1);
    const { network, receiver, reports, send } = await pair();
    receiver.listen("a", () => {})();
    await send("handoff", "state");
    await send("a", "late");
    await expect(send("handoff", "more")).rejects.toMatchObject({ code: "busy" });
    const texts = heard(receiver, "*", { history: "retained" });
    await network.advance(1);
    expect([texts, reports]).toMatchObject([["state"], [{ topic: "a", count: 1 }]]);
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

describe("waiting messages that their reader leaves unread", () => {
  const takingOne: [string, (peer: Peer) => unknown][] = [
    [
      "a loop that breaks",
      async (peer) => {
        for await (const _ of peer.subscribe("a")) break;
      },
    ],
    [
      "a subscription that is aborted",
      (peer) => {
        const controller = new AbortController();
        const subscription = peer.subscribe("a", { signal: controller.signal });
        return subscription.next().then(() => controller.abort());
      },
    ],
    [
      "a listener that ends itself",
      (peer) => {
        const end = peer.listen("a", () => end());
      },
    ],
  ];

  test.each(takingOne)("are reported after %s", async (_, takeOne) => {
    const { network, receiver, reports, send } = await pair();
    for (const text of ["1", "2", "3"]) await send("a", text);
    void takeOne(receiver);
    await network.advance(2_000);
    expect(reports.reduce((sum, { count }) => sum + count, 0)).toBe(2);
    expect(reports[0].message).toContain("ended without reading it");
  });

  test.each(takingOne)("are not reported if another reader has had them, beside %s", async (_, takeOne) => {
    const { network, receiver, reports, send } = await pair();
    for (const text of ["1", "2", "3"]) await send("a", text);
    void takeOne(receiver);
    const texts = heard(receiver, "a");
    await network.advance(2_000);
    expect([texts, reports]).toEqual([["1", "2", "3"], []]);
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
