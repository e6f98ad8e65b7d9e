/** Direct messages that arrive while their reader runs, and are still unread when it ends. */
import { describe, expect, test } from "vitest";
import { createTestNetwork, type Peer } from "../../../../src/index.ts";
import { dropsLateMessages } from "../../../../src/peer/api/subscribe/claim-options.ts";
import { markAdminReader } from "../../../../src/peer/api/subscribe/subscription.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";
import { peerWithWarnings } from "../membership/warnings.ts";

async function pair() {
  const network = closedAtEnd(await createTestNetwork({ peers: 1, latencyMs: [10, 10] }));
  const [sender] = network.peers;
  const [receiver, warnings] = peerWithWarnings(network);
  await network.advance(1_000);
  const reports = [];
  const stopListening = receiver.on("unclaimed", (event) => void reports.push(event));
  /** Sends three messages at once, and waits for the reports. */
  const sendThree = async (options = {}, topics = ["a", "a", "a"]) => {
    await network.until(Promise.all(topics.map((topic, i) => sender.send(receiver.id, topic, `${i + 1}`, options))));
    await network.advance(2_000);
  };
  const reported = () => reports.reduce((sum, { count }) => sum + count, 0);
  return { network, sender, receiver, warnings, reports, reported, stopListening, sendThree };
}

const takingOne: [string, (peer: Peer) => unknown][] = [
  [
    "a loop that breaks",
    async (peer) => {
      for await (const _ of peer.subscribe("a")) break;
    },
  ],
  [
    "a loop in any order that throws",
    (peer) =>
      (async () => {
        for await (const _ of peer.subscribe("a", { order: "any" })) throw new Error("bad task");
      })().catch(() => {}),
  ],
  [
    "an aborted subscription",
    async (peer) => {
      const controller = new AbortController();
      await peer.subscribe("a", { signal: controller.signal }).next();
      controller.abort();
    },
  ],
  [
    "a disposed subscription",
    async (peer) => {
      const subscription = peer.subscribe("a");
      await subscription.next();
      await subscription[Symbol.asyncDispose]();
    },
  ],
  [
    "a listener that ends itself",
    (peer) => {
      const end = peer.listen("a", () => end());
    },
  ],
  [
    "an aborted listener",
    (peer) => {
      const controller = new AbortController();
      peer.listen("a", () => controller.abort(), { signal: controller.signal });
    },
  ],
];

describe.each(takingOne)("the messages that %s leaves", (_, takeOne) => {
  test("are reported", async () => {
    const { sender, receiver, reports, reported, sendThree } = await pair();
    void takeOne(receiver);
    await sendThree();
    expect(reported()).toBe(2);
    expect(reports[0]).toMatchObject({ topic: "a", origin: sender.id });
    expect(reports[0].message).toContain("ended without reading it");
  });

  test("are reported once if a second reader leaves them too", async () => {
    const { receiver, reported, sendThree } = await pair();
    void takeOne(receiver);
    const other = receiver.subscribe("*");
    await sendThree();
    expect(reported()).toBe(0);
    await other.next();
    await other.next();
    await other.return();
    await sendThree({}, []);
    expect(reported()).toBe(1);
  });

  test("are not reported if another reader has had them", async () => {
    const { receiver, reports, sendThree } = await pair();
    const texts = [];
    void takeOne(receiver);
    receiver.listen("*", (message) => void texts.push(message.text()));
    await sendThree({}, ["a", "b", "a"]);
    expect([texts, reports]).toEqual([["1", "2", "3"], []]);
  });

  test("are reported although an admin endpoint has shown them", async () => {
    const { receiver, reported, sendThree } = await pair();
    void takeOne(receiver);
    markAdminReader(receiver.subscribe());
    await sendThree();
    expect(reported()).toBe(2);
  });
});

test("unread messages that were published, or have expired, are not reported", async () => {
  const { network, sender, receiver, reports, sendThree } = await pair();
  const subscription = receiver.subscribe("a");
  await network.until(sender.publish("a", "for all"));
  await sendThree({ expiresInMs: 1_000 });
  expect(subscription.buffered).toBe(4);
  await subscription.return();
  await network.advance(2_000);
  expect(reports).toEqual([]);
});

test("the listener of an adapter ends without a report", async () => {
  const { receiver, reports, sendThree } = await pair();
  const end = receiver.listen("a", () => end(), { [dropsLateMessages]: true } as object);
  await sendThree();
  expect(reports).toEqual([]);
});

test("without a listener for the event, one warning reports them", async () => {
  const { receiver, warnings, stopListening, sendThree } = await pair();
  stopListening();
  const subscription = receiver.subscribe("a");
  await sendThree();
  await subscription.return();
  await sendThree({}, []);
  expect(warnings).toEqual([expect.stringMatching(/^dropped 3 direct messages on "a"/)]);
});

test("a loop that is left after its peer has closed causes a warning, because no event can come", async () => {
  const { network, receiver, warnings, sendThree } = await pair();
  const subscription = receiver.subscribe("a");
  await sendThree();
  await network.until(receiver.close());
  for await (const _ of subscription) break;
  await network.advance(0);
  expect(warnings).toEqual([expect.stringMatching(/^dropped 2 direct messages on "a"/)]);
});
