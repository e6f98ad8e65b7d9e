/** Headers, expiry, listeners, large messages and the queue, in virtual time. */
import { describe, expect, test } from "vitest";
import type { ReceivedMessage } from "../../../../src/peer/api/messages/received-message.ts";
import { inBursts, type UnsentEvent } from "../../../../src/peer/api/outbound/sender.ts";
import { NewBatch } from "../../../../src/protocol/core/model/batch.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { encodeBatch, readBatch, sealedBatch } from "../../../../src/protocol/wire/native/batch.ts";
import { ByteReader } from "../../../../src/protocol/wire/native/byte-reader.ts";
import { stateOf } from "../../../support/api/api-world.ts";
import { batch } from "../../../support/numbered.ts";
import { peersOf } from "./scene.ts";

function bytesOf(length: number): Buffer {
  const random = seededRandom(length);
  return Buffer.alloc(length, Buffer.from(Array.from({ length: 4_099 }, () => random.below(256))));
}

describe("headers", () => {
  test("notes are encoded in entries of the topic list that no message refers to", () => {
    const contents = [
      { topic: "a", payload: Uint8Array.of(1), note: "x".repeat(600) },
      { topic: "b", payload: Uint8Array.of(2), note: undefined },
      { topic: "a", payload: Uint8Array.of(3), note: "last" },
    ];
    const sent = new NewBatch(batch(1, 1, 1), contents);
    const bytes = encodeBatch(sent);
    const reader = new ByteReader(1_000);
    reader.begin(bytes, 0, bytes.length);
    for (const read of [readBatch(reader), sealedBatch(sent)]) {
      expect(read.topics).toEqual(["a", "b"]);
      expect(read.payloadBytes).toBe(607);
      expect(read.messages).toMatchObject(contents);
    }
  });

  test("headers arrive with published, unretained, direct and replayed messages, and the payload is unchanged", async () => {
    const { world, peers } = await peersOf(2);
    const [one, other] = peers;
    const headers = { "trace-id": "7", ü: '😀\n"\u007f', ["__proto__"]: "text" };
    const got: ReceivedMessage[] = [];
    await world.until(other.listen("t", (message) => got.push(message)).ready());
    await world.until(one.publish("t", "a", { headers: { ...headers, unset: undefined } }));
    await world.until(one.publish("t", "b", { headers, retain: false }));
    await world.until(one.send(other.id, "t", "c", { headers }));
    await world.until(one.publish("t", "d"));
    expect(got.map((message) => [message.text(), Object.entries(message.copy().headers)])).toEqual([
      ...["a", "b", "c"].map((text) => [text, Object.entries(headers)]),
      ["d", []],
    ]);
    const late = world.add();
    await world.until(late.caughtUp());
    expect((await late.subscribe("t").next()).value!.headers["trace-id"]).toBe("7");
  });

  test("a burst with the largest headers on many topics is split into batches that fit", async () => {
    const { world, peers } = await peersOf(2);
    const random = seededRandom(1);
    const lengths = Array.from({ length: 600 }, (_, i) => (i % 50 === 0 ? 8_184 : random.below(300)));
    const got: number[] = [];
    peers[1].listen("t/*", ({ headers }) => got.push(headers.h!.length));
    const sent = lengths.map((length, i) => peers[0].publish(`t/${i}`, "", { headers: { h: "x".repeat(length) } }));
    await world.until(Promise.all(sent));
    expect(got).toEqual(lengths);
  });

  test.each([
    [{ headers: { a: 1 } }, "bad-option", 'the header "a" must be a string, not number'],
    [{ headers: new Map([["a", "b"]]) }, "bad-option", "plain object"],
    [{ headers: { h: "x".repeat(8_185) } }, "too-large", "the limit is 8192"],
    [{ expiresInMs: 0 }, "bad-option", "expiresInMs"],
    [{ inParts: "yes" }, "bad-option", "inParts"],
  ])("invalid options are refused at once: %#", async (options, code, text) => {
    const [peer] = (await peersOf(1)).peers;
    const refusal = { code, message: expect.stringContaining(text) };
    await expect(peer.publish("t", "", options as never)).rejects.toMatchObject(refusal);
    await expect(peer.send(peer.id, "t", "", options as never)).rejects.toMatchObject(refusal);
    await expect(peer.enqueue("t", "", options as never)).rejects.toMatchObject(refusal);
  });
});

test("an expired message is not delivered to a frozen, slow or late subscriber", async () => {
  const { world, peers } = await peersOf(3);
  const [publisher, frozen, slow] = peers;
  const got: string[] = [];
  frozen.listen("t", (message) => got.push(message.text()));
  const unread = slow.subscribe("t");
  world.of(frozen).process.freeze();
  void publisher.publish("t", "short", { expiresInMs: 500 });
  await world.until(publisher.publish("t", "long", { expiresInMs: 60_000 }));
  await world.run(1_000);
  world.of(frozen).process.thaw();
  await world.run(100);
  expect(got).toEqual(["long"]);
  expect((await unread.next()).value!.text()).toBe("long");
  expect(slow.subscribe("t").buffered).toBe(1);
});

describe("listen", () => {
  test("a publisher's order holds across topics and listeners, and a message comes once", async () => {
    const { world, peers } = await peersOf(2);
    const got: string[] = [];
    await world.until(peers[0].publish("orders", "old"));
    await world.run(100);
    const note = (message: ReceivedMessage) => got.push(message.topic);
    peers[1].listen(["orders", "user:*:updated", "user:[a-z]*:updated"], note, { match: "glob" });
    peers[1].listen("refunds", note);
    const topics = ["refunds", "user:ann:updated", "orders", "refunds", "refunds", "user:7:updated", "orders"];
    await world.until(Promise.all([...topics, "user:ann:deleted"].map((topic) => peers[0].publish(topic, ""))));
    expect(got).toEqual(topics);
  });

  test("patterns are opt-in, also for subscribe and unretained messages", async () => {
    const { world, peers } = await peersOf(2);
    const readers = ([undefined, "glob", "exact"] as const).map((match) => peers[1].subscribe("a?*", { match }));
    await world.until(readers[1]!.ready());
    for (const topic of ["abc", "a?c", "a?*", "a"]) await world.until(peers[0].publish(topic, "", { retain: false }));
    await world.run(100);
    expect(readers.map(({ buffered }) => buffered)).toEqual([2, 3, 1]);
  });

  test("listen honors echo, history and onError, and stops when it is ended", async () => {
    const { world, peers } = await peersOf(2);
    const [peer, other] = peers;
    await world.until(other.publish("t", "old"));
    await world.run(100);
    const got: string[] = [];
    const end = peer.listen("t", (message) => got.push(message.text()), { echo: false, history: "retained" });
    const errors: unknown[] = [];
    const fail = (message: ReceivedMessage) => Promise.reject(message.text());
    peer.listen("t", fail, { onError: (error) => errors.push(error) });
    await world.until(peer.publish("t", "own"));
    await world.until(other.publish("t", "new"));
    end();
    await world.until(other.publish("t", "late"));
    expect(got).toEqual(["old", "new"]);
    expect(errors).toEqual(["own", "new", "late"]);
    await expect(end.ready()).rejects.toMatchObject({ code: "closed" });
  });

  test("peers are found by what they subscribe to, answer and work on", async () => {
    const { world, peers } = await peersOf(3);
    const [one, two, three] = peers;
    one.listen("user:*:updated", () => {}, { match: "glob" });
    const subscription = two.subscribe("user:*");
    two.answer("price/*", () => "");
    three.work("resize", () => {});
    const find = async (options: object) => (await world.until(one.findPeers(options))).map(({ id }) => id).sort();
    expect(await find({ subscribes: "user:7:updated" })).toEqual([one.id, two.id]);
    expect(await find({ subscribes: "user:7:deleted", answers: "price/tea" })).toEqual([two.id]);
    expect(await find({ works: "resize" })).toEqual([three.id]);
    await world.until(Promise.all([three.publish("user:7", "abc"), one.request("price/tea")]));
    const topics = new Map((await world.until(one.topics())).map(({ peer, topics }) => [peer.id, topics]));
    expect(topics.get(three.id)).toMatchObject([{ topic: "user:7", publishedBytes: 3 }, { works: true }]);
    expect(topics.get(two.id)).toMatchObject([
      { topic: "user:*", subscriptions: 1, buffered: 1 },
      { topic: "price/*", answers: true, handled: 1 },
    ]);
    await subscription.return();
    expect(await find({ subscribes: "user:7:deleted" })).toEqual([]);
  });
});

describe("large messages", () => {
  test.each(["retained", "unretained", "direct"])("a %s message arrives intact and in order", async (way) => {
    const { world, peers } = await peersOf(2);
    const [one, other] = peers;
    const large = bytesOf(way === "retained" ? 67_108_864 : 9_000_001);
    const got: ReceivedMessage[] = [];
    const anyOrder = other.subscribe("large", { order: "any" });
    await world.until(other.listen("*", (message) => got.push(message)).ready());
    const send = (topic: string, payload: Buffer | string, options = {}) =>
      way === "direct"
        ? one.send(other.id, topic, payload, options)
        : one.publish(topic, payload, { ...options, retain: way === "retained" });
    const options = { inParts: true, headers: { a: "b" } };
    await world.until(Promise.all([send("before", ""), send("large", large, options), send("after", "")]));
    await world.run(100);
    expect(got.map(({ topic }) => topic)).toEqual(["before", "large", "after"]);
    expect(got[1]).toMatchObject({ headers: { a: "b" }, partCount: Math.ceil(large.length / 900_000) });
    expect(large.equals(got[1]!.payload)).toBe(true);
    expect(anyOrder.buffered).toBe(1);
  });

  test("a late subscriber gets a large message intact, and one over 64 MiB is refused at once", async () => {
    const { world, peers } = await peersOf(2, { tuning: { maxPayloadBytes: 1_024 } });
    const large = bytesOf(300_000);
    const { seq } = await world.until(peers[0].publish("t", large, { inParts: true }));
    await world.run(1_000);
    const messages = peers[1].subscribe("t");
    expect(messages.buffered).toBe(1);
    const { value } = await messages.next();
    expect([value!.seq, large.equals(value!.payload)]).toEqual([seq, true]);
    const tooLarge = peers[0].publish("t", new Uint8Array(67_108_865), { inParts: true });
    await expect(tooLarge).rejects.toMatchObject({ code: "too-large" });
  });

  test.each([
    [300_000, 1, []],
    [1_300_000, 0, [1]],
  ])("a message interrupted by a %i ms partition arrives or is reported as a gap", async (splitMs, arrived, gaps) => {
    const history = { retainedMaxAgeMs: 3_600_000 };
    const { world, peers } = await peersOf(2, { tuning: { history }, bandwidth: { linkBytesPerS: 10_000_000 } });
    const messages = peers[1].subscribe("t");
    const lost: number[] = [];
    peers[1].on("gap", ({ count }) => lost.push(count));
    void peers[0].enqueue("t", bytesOf(3_000_000), { inParts: true });
    while (peers[1].counters().delivered === 0) await world.run(10);
    world.network.partition([[peers[1].address]]);
    await world.run(splitMs);
    world.network.heal();
    await world.run(600_000);
    expect([messages.buffered, lost]).toEqual([arrived, gaps]);
  });

  test("half a message of a killed publisher is not delivered", async () => {
    const { world, peers } = await peersOf(2);
    const messages = peers[1].subscribe("t");
    const sent = peers[0].publish("t", bytesOf(30_000_000), { inParts: true }).catch(({ code }) => code);
    await world.run(100);
    world.of(peers[0]).crash();
    await world.run(5_000);
    expect([await sent, peers[1].counters().delivered > 0, messages.buffered]).toEqual(["closed", true, 0]);
  });
});

describe("enqueue", () => {
  test.each([false, true])("a burst beyond the limits of the core arrives in order; direct: %s", async (isDirect) => {
    const { world, peers } = await peersOf(2);
    const got: number[] = [];
    peers[1].listen("t", (message) => got.push(Number(message.text())));
    const options = isDirect ? { to: peers[1].id } : {};
    const queued = Array.from({ length: 25_000 }, (_, i) => peers[0].enqueue("t", `${i}`, options));
    expect([await stateOf(queued[0]!), await stateOf(queued.at(-1)!)]).toEqual([expect.any(Object), "pending"]);
    await world.until(queued.at(-1)!.then(({ sent }) => sent));
    expect(got).toEqual([...queued.keys()]);
  });

  test("a full queue refuses messages, and an aborted message is not sent", async () => {
    const { world, peers } = await peersOf(2);
    const messages = peers[1].subscribe("small");
    const mebibyte = new Uint8Array(1_048_576);
    for (let i = 0; i < 20; i++) void peers[0].enqueue("t", mebibyte);
    const controller = new AbortController();
    const aborted = peers[0].enqueue("small", "aborted", { signal: controller.signal });
    const kept = peers[0].enqueue("small", "kept");
    controller.abort();
    await expect(aborted).rejects.toMatchObject({ code: "aborted" });
    await world.until(kept.then(({ sent }) => sent));
    expect([messages.buffered, (await messages.next()).value!.text()]).toEqual([1, "kept"]);
    peers[0].on("unsent", () => {});
    const many = Array.from({ length: 258 }, () => peers[0].enqueue("t", mebibyte).catch(({ code }) => code));
    expect(await many.at(-1)).toBe("busy");
    world.of(peers[0]).crash();
    expect(await many[100]).toBe("closed");
  });

  const asPort = { inParts: true, ack: false, [inBursts]: true };

  test("messages from the Redis port keep their order among the application's, and share promises", async () => {
    const { world, peers } = await peersOf(2);
    const got: number[] = [];
    peers[1].listen("t", (message) => got.push(Number(message.text())));
    const calls = Array.from({ length: 6_000 }, (_, i) => {
      if (i % 2_500 === 1) return peers[0].publish("t", `${i}`);
      return peers[0].enqueue("t", `${i}`.padEnd(i === 500 ? 2_000_000 : 0), asPort);
    });
    expect(new Set(calls).size).toBeLessThan(30);
    await world.until(peers[0].publish("end", ""));
    expect(got).toEqual([...calls.keys()]);
  });

  test("a Redis transaction is accepted even above the queue limit, and each lost message is counted", async () => {
    const { world, peers } = await peersOf(2);
    const unsent = new Map<string, number>();
    peers[0].on("unsent", ({ topic, count }) => unsent.set(topic, count));
    const calls = Array.from({ length: 270_000 }, (_, i) => peers[0].enqueue(i % 2 ? "a" : "b", "", asPort));
    await expect(Promise.all([peers[0].enqueue("c", ""), world.of(peers[0]).crash()])).rejects.toMatchObject({
      code: "busy",
    });
    await Promise.all(new Set(calls));
    await expect.poll(() => Object.fromEntries(unsent)).toEqual({ a: 135_000, b: 135_000 });
  });

  test("a failure rejects the sent promise if the caller reads it, and otherwise causes an event", async () => {
    const { world, peers } = await peersOf(2);
    const events: UnsentEvent[] = [];
    peers[0].on("unsent", (event) => events.push(event));
    const to = peers[1].id;
    world.of(peers[1]).crash();
    for (let i = 0; i < 3; i++) await peers[0].enqueue("t", "", { to });
    const { sent } = await peers[0].enqueue("t", "", { to });
    expect(await world.until(sent.catch(({ code }) => code))).toBe("gone");
    expect(events).toMatchObject([{ topic: "t", to, count: 3, error: { code: "gone" } }]);
  });
});

test("interceptors wrap calls and handlers, the first one outermost", async () => {
  const { world, peers } = await peersOf(2);
  const seen: string[] = [];
  const ends = ["a", "b"].map((name) =>
    peers[0].intercept({ sending: ({ headers }, next) => next({ by: `${headers.by}${name}` }) }),
  );
  peers[1].intercept({
    handling({ kind, message }, next) {
      seen.push(`${kind} ${message.headers.by}`);
      return next();
    },
  });
  peers[1].listen("t", () => {});
  peers[1].answer("t", () => "answer");
  peers[1].work("t", () => {});
  const options = { headers: { by: "-" } };
  await world.until(peers[0].publish("t", "", options));
  expect((await world.until(peers[0].request("t", "", options))).text()).toBe("answer");
  ends[0]!();
  await world.until(peers[0].dispatch("t", "", options));
  expect(seen).toEqual(["listen -ab", "answer -ab", "work -b"]);
});
