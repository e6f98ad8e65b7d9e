import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { HearsayError } from "../../../../src/peer/api/errors.ts";
import type { Overflow } from "../../../../src/peer/api/subscribe/message-buffer.ts";
import type { SubscribeOptions, Subscription } from "../../../../src/peer/api/subscribe/subscription.ts";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import type { Envelope } from "../../../../src/protocol/core/model/batch.ts";
import { batchOf, envelopeOf, envelopes, scene, settled } from "../../../support/api/stand-in-core.ts";
import { propertyRuns } from "../../../support/seeded.ts";

/** Reads `count` messages. */
async function read(subscription: Subscription, count: number): Promise<number[]> {
  const seqs: number[] = [];
  for (let i = 0; i < count; i++) {
    const { value } = await subscription.next();
    if (value !== undefined) seqs.push(value.seq);
  }
  return seqs;
}

/** Reads to the end. */
async function readAll(subscription: Subscription): Promise<number[]> {
  const seqs: number[] = [];
  for await (const message of subscription) seqs.push(message.seq);
  return seqs;
}

const over = { done: true, value: undefined };

describe("a subscription", () => {
  test("a subscription begins when it is made, not when it is first read", async () => {
    const { peer, hear } = scene();
    const subscription = peer.subscribe("news");
    hear(...envelopes(1, 3));
    expect(subscription.buffered).toBe(3);
    expect(await read(subscription, 3)).toEqual([1, 2, 3]);
  });

  test("the default buffer holds all messages that a repaired gap releases", async () => {
    const { peer, hear } = scene();
    const subscription = peer.subscribe("news");
    const { reorderMax } = peerDefaults.history;
    hear(...envelopes(1, reorderMax), ...envelopes(reorderMax + 1, reorderMax + 5_000));
    expect([subscription.buffered, subscription.dropped]).toEqual([reorderMax + 5_000, 0]);
  });

  test("a subscription gets each message once, starting with the retained ones", async () => {
    const { peer, hear } = scene();
    hear(...envelopes(1, 3));
    const subscription = peer.subscribe("news");
    hear(...envelopes(4, 6));
    expect(subscription.buffered).toBe(6);
    expect(await read(subscription, 6)).toEqual([1, 2, 3, 4, 5, 6]);
    expect(subscription.buffered).toBe(0);
  });

  test("a subscription without history gets only new messages", async () => {
    const { peer, hear } = scene();
    hear(...envelopes(1, 3));
    const subscription = peer.subscribe("news", { history: "none" });
    hear(envelopeOf(4));
    await peer.close();
    expect(await readAll(subscription)).toEqual([4]);
  });

  test("a subscription gets its topic, or every topic", async () => {
    const { peer, hear } = scene();
    hear(envelopeOf(1, { topic: "sports" }), envelopeOf(2));
    const [news, all] = [peer.subscribe("news"), peer.subscribe()];
    hear(envelopeOf(3), envelopeOf(4, { topic: "sports" }));
    await peer.close();
    expect([news.topic, all.topic]).toEqual(["news", undefined]);
    expect(await readAll(news)).toEqual([2, 3]);
    expect(await readAll(all)).toEqual([1, 2, 3, 4]);
  });

  test("a subscription delivers in publisher order, unless its order is any", async () => {
    const { peer, core, services } = scene();
    const [first, second, third] = envelopes(1, 3) as [Envelope, Envelope, Envelope];
    core.past = [second];
    core.early = [second];
    const [inOrder, any] = [peer.subscribe("news"), peer.subscribe("news", { order: "any" })];
    services.sink.arrived(batchOf(third), 0);
    services.sink.arrived(batchOf(first), 0);
    for (const envelope of [first, second, third]) services.sink.ordered(batchOf(envelope), 0);
    await peer.close();
    expect(await readAll(inOrder)).toEqual([1, 2, 3]);
    expect(await readAll(any)).toEqual([2, 3, 1]);
  });

  test("concurrent calls of next() get one message each, in call order", async () => {
    const { peer, hear } = scene();
    const subscription = peer.subscribe("news");
    const waiting = [subscription.next(), subscription.next(), subscription.next()];
    hear(...envelopes(1, 2));
    await peer.close();
    const results = await Promise.all(waiting);
    expect(results.map(({ value }) => value?.seq)).toEqual([1, 2, undefined]);
  });

  test("exact, prefix and catch-all subscriptions match both replayed and new messages", async () => {
    const { peer, hear } = scene();
    const topics = ["config/web", "config", "configs", "config/*", "news"];
    const on = (first: number) => topics.map((topic, index) => envelopeOf(first + index, { topic }));
    hear(...on(1));
    const wanted = ["config/*", "config*", "*", undefined, "config/web", "config"] as const;
    const subscriptions = wanted.map((topic) => (topic === undefined ? peer.subscribe() : peer.subscribe(topic)));
    hear(...on(6));
    const heard = [];
    for (const subscription of subscriptions) {
      const seqs = [];
      while (subscription.buffered > 0) seqs.push((await subscription.next()).value!.seq);
      heard.push(seqs);
      await subscription.return();
    }
    const all = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10];
    expect(heard).toEqual([[1, 4, 6, 9], [1, 2, 3, 4, 6, 7, 8, 9], all, all, [1, 6], [2, 7]]);
  });

  test("a subscription ends when its loop is left, and detaches from the peer", async () => {
    const { peer, hear } = scene();
    const subscription = peer.subscribe("news");
    hear(...envelopes(1, 3));
    for await (const message of subscription) if (message.seq === 2) break;
    hear(envelopeOf(4));
    expect(subscription.buffered).toBe(0);
    expect(await subscription.next()).toEqual(over);
  });

  test("dispose, return and throw end a subscription, and settle pending reads", async () => {
    const { peer, hear } = scene();
    const [first, second] = [peer.subscribe("news"), peer.subscribe("news")];
    const waiting = first.next();
    expect(await first.return()).toEqual(over);
    expect(await waiting).toEqual(over);
    await expect(second.throw(new Error("mine"))).rejects.toThrow("mine");
    let third: Subscription;
    {
      await using scoped = peer.subscribe("news");
      third = scoped;
    }
    hear(envelopeOf(1));
    expect([first.buffered, second.buffered, third.buffered]).toEqual([0, 0, 0]);
    expect(await third.next()).toEqual(over);
  });

  test("aborting a subscription rejects exactly one read with an AbortError", async () => {
    const { peer, hear } = scene();
    const control = new AbortController();
    const { signal } = control;
    const [idle, busy] = [peer.subscribe("a", { signal }), peer.subscribe("news", { signal })];
    const waiting = [idle.next(), idle.next()];
    hear(...envelopes(1, 3));
    control.abort("reason");
    await expect(waiting[0]).rejects.toMatchObject({ name: "AbortError", code: "aborted", cause: "reason" });
    expect(await waiting[1]).toEqual(over);
    await expect(busy.next()).rejects.toMatchObject({ code: "aborted" });
    expect([await busy.next(), await idle.next()]).toEqual([over, over]);
    const late = peer.subscribe("news", { signal });
    await expect(late.next()).rejects.toMatchObject({ code: "aborted" });
  });

  test("after close, a subscription delivers its buffered messages and then ends", async () => {
    const { peer, hear } = scene();
    const [idle, busy] = [peer.subscribe("a"), peer.subscribe("news")];
    const waiting = idle.next();
    hear(...envelopes(1, 3));
    await peer.close();
    expect(await waiting).toEqual(over);
    expect(await readAll(busy)).toEqual([1, 2, 3]);
    expect(() => peer.subscribe("news")).toThrow(expect.objectContaining({ code: "closed" }));
  });

  test("subscribe rejects invalid options", () => {
    const { peer } = scene();
    const wrong = [{ order: "some" }, { history: "all" }, { overflow: "x" }, { bufferMax: 0 }, { bufferMaxBytes: 1.5 }];
    for (const options of wrong) {
      expect(() => peer.subscribe("a", options as SubscribeOptions), JSON.stringify(options)).toThrow(
        expect.objectContaining({ code: "bad-option" }),
      );
    }
    expect(() => peer.subscribe("")).toThrow(expect.objectContaining({ code: "bad-topic" }));
  });
});

describe("a message", () => {
  test("a message identifies its publisher, by a readable id and by its fields", async () => {
    const { peer, hear } = scene();
    const subscription = peer.subscribe("news");
    hear(envelopeOf(42));
    const message = (await subscription.next()).value!;
    const { payload: _, ...rest } = envelopeOf(42);
    expect(message).toMatchObject(rest);
    expect(message.id).toBe("1704067200.042:10.0.0.1:5000:#42");
    expect(message.text()).toBe("message 42");
  });

  test("changing a message's payload does not affect other subscribers", async () => {
    const { peer, hear } = scene();
    const [one, other] = [peer.subscribe("news"), peer.subscribe("news")];
    const envelope = envelopeOf(1, { payload: new TextEncoder().encode("[1]") });
    hear(envelope);
    const [mine, theirs] = [(await one.next()).value!, (await other.next()).value!];
    mine.payload.fill(48);
    expect(mine.text()).toBe("000");
    expect(theirs.json<number[]>()).toEqual([1]);
    expect(new TextDecoder().decode(envelope.payload)).toBe("[1]");
  });

  test("decoding a message in the wrong format throws a coded error, and leaves it readable", async () => {
    const { peer, hear } = scene();
    const subscription = peer.subscribe("news");
    hear(envelopeOf(1, { payload: new Uint8Array([0xff]) }));
    const message = (await subscription.next()).value!;
    expect(() => message.text()).toThrow(expect.objectContaining({ code: "bad-payload" }));
    expect(() => message.json()).toThrow(expect.objectContaining({ code: "bad-payload" }));
    expect(message.payload).toEqual(Buffer.of(0xff));
  });
});

describe("a slow subscriber", () => {
  test("a slow subscriber gets what was buffered, and then an error that counts what was lost", async () => {
    const { peer, hear } = scene();
    const told: unknown[] = [];
    peer.on("overflow", (event) => told.push(event));
    const subscription = peer.subscribe("news", { bufferMax: 2 });
    hear(...envelopes(1, 4));
    expect(await read(subscription, 1)).toEqual([1]);
    // Free capacity alone does not bring it back: nothing may be missing in the middle.
    hear(envelopeOf(5));
    expect(await read(subscription, 1)).toEqual([2]);
    const error = await subscription.next().catch((error: HearsayError) => error);
    expect(error).toMatchObject({ code: "overflow" });
    expect((error as Error).message).toMatch(/^3 messages of topic "news" were lost/);
    hear(envelopeOf(6));
    expect(await subscription.next()).toEqual(over);
    expect(subscription.dropped).toBe(3);
    await settled();
    expect(told).toEqual([
      { type: "overflow", topic: "news", dropped: 2 },
      { type: "overflow", topic: "news", dropped: 1 },
    ]);
  });

  test("a slow subscriber's losses are reported even after the peer has closed", async () => {
    const { peer, hear } = scene();
    const subscription = peer.subscribe("news", { bufferMax: 1 });
    hear(...envelopes(1, 2));
    await peer.close();
    expect(await read(subscription, 1)).toEqual([1]);
    await expect(subscription.next()).rejects.toMatchObject({ code: "overflow" });
    expect(await subscription.next()).toEqual(over);
  });

  test.each<[Overflow, number[]]>([
    ["drop-oldest", [3, 4, 5]],
    ["drop-newest", [1, 2, 5]],
  ])("a slow subscriber that chose %s continues without the dropped messages", async (overflow, expected) => {
    const { peer, hear } = scene();
    const told = peer.once("overflow");
    const subscription = peer.subscribe("*", { bufferMax: 2, overflow });
    hear(...envelopes(1, 4));
    expect(await told).toEqual({ type: "overflow", topic: "*", dropped: 2 });
    const first = await read(subscription, 2);
    hear(envelopeOf(5));
    await peer.close();
    expect([...first, ...(await readAll(subscription))]).toEqual(expected);
    expect(subscription.dropped).toBe(2);
  });

  test("a subscription buffers up to bufferMaxBytes, or one message of any size", async () => {
    const { peer, hear } = scene();
    const subscription = peer.subscribe("news", { bufferMaxBytes: 100, overflow: "drop-oldest" });
    const sized = (seq: number, bytes: number) => envelopeOf(seq, { payload: new Uint8Array(bytes) });
    hear(sized(1, 60), sized(2, 40));
    expect(subscription.dropped).toBe(0);
    hear(sized(3, 70));
    expect([subscription.dropped, subscription.buffered]).toEqual([2, 1]);
    hear(sized(4, 500));
    expect([subscription.dropped, subscription.buffered]).toEqual([3, 1]);
    hear(sized(5, 1));
    await peer.close();
    expect(await readAll(subscription)).toEqual([5]);
  });

  test("replayed messages do not count toward the buffer limits", async () => {
    const { peer, hear } = scene();
    hear(...envelopes(1, 50));
    const subscription = peer.subscribe("news", { bufferMax: 3 });
    hear(...envelopes(51, 53));
    await peer.close();
    expect(await readAll(subscription)).toHaveLength(53);
  });

  test("a subscription matches a reference model for any sequence of messages and reads", async () => {
    const steps = fc.array(fc.oneof(fc.integer({ min: 1, max: 9 }), fc.constant("read" as const)), { maxLength: 60 });
    const overflows = fc.constantFrom<Overflow>("error", "drop-oldest", "drop-newest");
    await fc.assert(
      fc.property(steps, overflows, fc.integer({ min: 1, max: 5 }), async (script, overflow, bufferMax) => {
        const { peer, hear } = scene();
        const subscription = peer.subscribe("news", { overflow, bufferMax, bufferMaxBytes: 12 });
        const twin: { seq: number; bytes: number }[] = [];
        let lost = 0;
        let seq = 0;
        for (const step of script) {
          if (step === "read") {
            if (twin.length > 0) expect(await read(subscription, 1)).toEqual([twin.shift()!.seq]);
            continue;
          }
          hear(envelopeOf(++seq, { payload: new Uint8Array(step) }));
          const isFull = () =>
            twin.length > 0 &&
            (twin.length >= bufferMax || twin.reduce((sum, { bytes }) => sum + bytes, 0) + step > 12);
          if (overflow === "drop-oldest") {
            for (; isFull(); lost++) twin.shift();
          } else if (isFull() || (overflow === "error" && lost > 0)) {
            lost++;
            continue;
          }
          twin.push({ seq, bytes: step });
        }
        expect([subscription.dropped, subscription.buffered]).toEqual([lost, twin.length]);
        await peer.close();
        const rest: number[] = [];
        const failure = await (async () => {
          for await (const message of subscription) rest.push(message.seq);
        })().catch((error: HearsayError) => error.code);
        expect(rest).toEqual(twin.map(({ seq }) => seq));
        expect(failure).toBe(overflow === "error" && lost > 0 ? "overflow" : undefined);
      }),
      { numRuns: propertyRuns(100) },
    );
  });
});

test("API misuse that would be silently ignored throws an error with advice", () => {
  const { peer } = scene();
  const wrong = (call: () => unknown) => {
    try {
      call();
    } catch (error) {
      return (error as HearsayError).message;
    }
    return undefined;
  };
  expect(wrong(() => peer.subscribe("news", (() => {}) as never))).toMatch(/read messages with for await/);
  expect(wrong(() => peer.subscribe("news", { histroy: "none" } as never))).toMatch(
    /^there is no option histroy \(did you mean history\?\); there are order, history/,
  );
  expect(wrong(() => peer.subscribe("news", "none" as never))).toBe("options must be an object, not string");
  expect(wrong(() => peer.on("message" as never, () => {}))).toBe(
    "there is no event message; messages come from subscribe(topic) or listen(topic, handler)",
  );
  expect(wrong(() => peer.on("toString" as never, () => {}))).toMatch(/^there is no event toString; /);
  expect(wrong(() => peer.on("exit" as never, () => {}))).toMatch(/^there is no event exit; there are join, /);
  return expect(peer.publish("news", "x", { allowalone: true } as never)).rejects.toMatchObject({ code: "bad-option" });
});
