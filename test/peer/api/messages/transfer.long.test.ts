/** Applications transfer `payload.buffer` to worker threads, which empties every view of that buffer. */
import { markAsUntransferable } from "node:worker_threads";
import { describe, expect, test } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { detectSharing } from "../../../../src/peer/api/messages/shared-memory.ts";
import { linkedPeers, startTestPeer } from "../../../support/api/loopback.ts";

/** Tries to transfer the buffer. @returns whether the payload is gone */
function transfer(payload: Uint8Array): boolean {
  try {
    structuredClone(payload, { transfer: [payload.buffer as ArrayBuffer] });
  } catch (error) {
    expect(error).toMatchObject({ name: "DataCloneError" });
  }
  return payload.length === 0;
}

/** The first five fit into one batch, and the others have batches of their own, whose memory is recycled. */
const sizes = [3, 20_000, 4_095, 4_096, 7, 100_000, 100_000];
const payloadOf = (index: number) => new Uint8Array(sizes[index]!).fill(index + 1);
const summaryOf = (payload: Uint8Array) => `${payload.length} of ${[...new Set(payload)]}`;
const expected = sizes.map((_, index) => summaryOf(payloadOf(index)));

/** A reader that transfers every payload. */
function reader() {
  const seen: string[] = [];
  const stuck: number[] = [];
  return {
    take({ payload }: { payload: Uint8Array }): undefined {
      seen.push(summaryOf(payload));
      if (!transfer(payload)) stuck.push(payload.length);
    },
    async expectAll(wanted = expected) {
      await expect.poll(() => seen.length).toBe(wanted.length);
      expect(seen).toEqual(wanted);
    },
    /** The sizes of the payloads that should have a buffer of their own, and could not be transferred. */
    largeStuck: () => stuck.filter((bytes) => bytes >= 4_096),
  };
}

/** Makes all calls in one turn, and transfers each payload as soon as its call has returned. */
function callWithAll<Result>(call: (payload: Uint8Array, index: number) => Result) {
  const results = sizes.map((_, index) => {
    const payload = payloadOf(index);
    const result = call(payload, index);
    transfer(payload);
    return result;
  });
  return Promise.all(results);
}

describe.each([
  ["without", {}],
  ["with", { secret: "a secret for this test only" }],
])("%s a secret, transferring one payload's buffer empties no other payload", (_how, security) => {
  test.each([true, false])("of listeners, loops and the publisher itself (retain: %s)", async (retain) => {
    const [publisher, subscriber] = await linkedPeers(2, security);
    const readers = Array.from({ length: 4 }, reader);
    publisher.listen("t", readers[0].take, { echo: true });
    subscriber.listen("t", readers[1].take);
    void (async () => {
      for await (const message of subscriber.subscribe("t")) readers[2].take(message);
    })();
    await subscriber.listen("t", readers[3].take).ready();
    await callWithAll((payload) => publisher.publish("t", payload, { retain }));
    for (const one of readers) await one.expectAll();
    expect(readers.flatMap((one) => one.largeStuck())).toEqual([]);
  });

  test("of a reader of some topics, of the history, or of a peer that joins later", async () => {
    const [publisher, subscriber] = await linkedPeers(2, security);
    const [live, replayed, looped, late] = Array.from({ length: 4 }, reader);
    await subscriber.listen("t", live.take).ready();
    await callWithAll((payload) => Promise.all([publisher.publish("other", "x"), publisher.publish("t", payload)]));
    await live.expectAll();
    await publisher.close();
    subscriber.listen("t", replayed.take, { history: "retained" });
    void (async () => {
      for await (const message of subscriber.subscribe("t", { history: "retained" })) looped.take(message);
    })();
    (await startTestPeer({ ...security, peers: [subscriber.address] })).listen("t", late.take, { history: "retained" });
    for (const one of [replayed, looped, late]) await one.expectAll();
    expect([live, replayed, looped, late].flatMap((one) => one.largeStuck())).toEqual([]);
  });
});

test("a batch of only small messages stays whole, and a copy of each can be transferred", async () => {
  const [publisher, subscriber] = await linkedPeers(2);
  const [originals, copies] = [reader(), reader()];
  const isGone: boolean[] = [];
  await subscriber
    .listen("t", (message) => {
      const copy = message.copy();
      copies.take(copy);
      isGone.push(copy.payload.length === 0);
      originals.take(message);
    })
    .ready();
  await Promise.all([0, 2, 4].map((index) => publisher.publish("t", payloadOf(index))));
  for (const one of [originals, copies]) await one.expectAll([0, 2, 4].map((index) => expected[index]));
  expect(isGone).toEqual([true, true, true]);
});

test.each(["another peer", "the peer itself"])("messages, requests and jobs for %s stay whole", async (who) => {
  const [caller, other] = await linkedPeers(2);
  const callee = who === "another peer" ? other : caller;
  const [sent, asked, worked, answers] = Array.from({ length: 4 }, reader);
  callee.answer("request", (question) => {
    const reply = new Uint8Array(question.payload);
    asked.take(question);
    return reply;
  });
  callee.work("job", worked.take);
  await callee.listen("t", sent.take).ready();
  await callWithAll((payload) => caller.send(callee.id, "t", payload));
  for (const answer of await callWithAll((payload) => caller.request("request", payload))) answers.take(answer);
  await callWithAll((payload) => caller.dispatch("job", payload));
  for (const one of [sent, asked, worked, answers]) await one.expectAll();
  expect([sent, asked, worked, answers].flatMap((one) => one.largeStuck())).toEqual([]);
});

test("stream chunks and multipart messages stay intact", async () => {
  const [caller, callee] = await linkedPeers(2);
  const [chunks, first, second] = Array.from({ length: 3 }, reader);
  callee.answer("stream", async function* () {
    for (const index of sizes.keys()) {
      const payload = payloadOf(index);
      yield payload;
      transfer(payload);
    }
  });
  callee.listen("t", first.take);
  await callee.listen("t", second.take).ready();
  for await (const chunk of caller.requestStream("stream", "")) chunks.take(chunk);
  await chunks.expectAll();
  const whole = new Uint8Array(2_000_000).fill(1);
  await Promise.all([caller.publish("t", whole, { inParts: true }), transfer(whole)]);
  for (const one of [first, second]) await one.expectAll(["2000000 of 1"]);
});

test("the jobs of a queue stay whole, also for their next attempt", async () => {
  const [peer] = await linkedPeers(1);
  const queue = await openQueue(peer, "q", { store: true, copies: 1 });
  const [listed, first, second] = Array.from({ length: 3 }, reader);
  await callWithAll((payload) => queue.add(payload));
  for await (const job of queue.list("waiting")) listed.take(job);
  const started = new Set<string>();
  queue.work((job) => {
    if (started.has(job.id)) return second.take(job);
    started.add(job.id);
    first.take(job);
    job.postpone(0);
  });
  for (const one of [listed, first, second]) await one.expectAll();
});

test("a value of a map stays whole for its next reader", async () => {
  const [peer] = await linkedPeers(1);
  const map = peer.latest("settings");
  const written = new TextEncoder().encode('"green"');
  map.set("color", written);
  transfer(written);
  for (let round = 0; round < 2; round++) {
    expect(map.get("color")!.payload.toString()).toBe('"green"');
    expect(transfer(map.get("color")!.payload)).toBe(true);
    expect([map.get("color")!.text(), map.entries()[0]!.json()]).toEqual(['"green"', "green"]);
  }
});

test("the error of a handler that has transferred its payload is withheld, because it can't be redacted", async () => {
  const [caller, callee] = await linkedPeers(2);
  const reported = callee.once("handler-error");
  callee.answer("t", (question) => {
    const card = question.text();
    transfer(question.payload);
    throw new Error(`${card} is declined`);
  });
  await expect(caller.request("t", "4111111111111111")).rejects.toMatchObject({ code: "failed" });
  expect((await reported).message).toMatch(/\[withheld: .*\]$/);
});

test("a payload that was transferred before the call is refused, and not sent as an empty one", async () => {
  const [peer] = await linkedPeers(1);
  const payload = new Uint8Array(10);
  transfer(payload);
  await expect(peer.publish("t", payload, { allowAlone: true })).rejects.toMatchObject({ code: "bad-payload" });
});

test("payloads share a buffer only where the runtime can protect it", () => {
  const maxBytesWith = (mark?: (memory: ArrayBuffer) => void) =>
    detectSharing({
      structuredClone: (value, options) => structuredClone(value, options),
      ...(mark && { process: { getBuiltinModule: () => ({ markAsUntransferable: mark }) } }),
    }).maxBytes;
  const notImplemented = () => {
    throw new Error("not implemented");
  };
  expect([markAsUntransferable, undefined, () => {}, notImplemented].map(maxBytesWith)).toEqual([4_095, -1, -1, -1]);
});
