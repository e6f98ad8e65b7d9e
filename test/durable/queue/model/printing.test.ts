import { inspect } from "node:util";
import { expect, test } from "vitest";
import type { QueueJob } from "../../../../src/durable/queue/index.ts";
import { json, type ReceivedMessage } from "../../../../src/index.ts";
import { failedOf, queueWorld } from "../support/world.ts";

const serialized = (value: unknown) => JSON.parse(JSON.stringify(value));

/** One payload as a running job, a stored one, a failed one, a message and a request. */
async function viewsOf(payload: string | Uint8Array) {
  const { network, client, replica } = await queueWorld();
  const { peer, queue } = await replica({ copies: 1 });
  peer.on("attempt-failed", () => {});
  const received: ReceivedMessage[] = [];
  queue.work((job) => Promise.reject(new Error(`run ${received.push(job)}`)));
  peer.answer("ask", (request) => void received.push(request));
  const news = peer.subscribe("news");
  const id = await network.until(client.add(payload, { attempts: 1 }));
  await network.advance(1_000);
  await network.until(network.peers[0]!.request("ask", payload));
  await network.until(network.peers[0]!.publish("news", payload));
  const { value: message } = await network.until(news[Symbol.asyncIterator]().next());
  const [stored, [failed]] = await network.until(Promise.all([client.get(id), failedOf(client)]));
  return { job: received[0] as QueueJob, all: [...received, message!, stored!, failed!] };
}

test.each([
  ["JSON", json({ to: "ann" }), { data: { to: "ann" } }, "data: { to: 'ann' }"],
  ["text", "hello\nann", { text: "hello\nann" }, String.raw`text: 'hello\nann'`],
  ["binary", new Uint8Array([255, 1]), {}, "payload: <Buffer ff 01>"],
  ["binary that is valid UTF-8", new Uint8Array([0, 1]), {}, "payload: <Buffer 00 01>"],
])("jobs and messages print their ID and a payload of %s, and keep their fields", async (_, payload, added, shown) => {
  const { all } = await viewsOf(payload);
  expect(all).toHaveLength(5);
  for (const one of all) {
    expect(serialized(one)).toEqual({ ...serialized({ ...one }), id: one.id, ...added });
    expect(inspect(one)).toContain(`id: '${one.id}'`);
    expect(inspect(one)).toContain(shown);
    expect(inspect({ a: { b: { one } } })).toContain(`one: [${one.constructor.name}]`);
  }
});

test("data is parsed once, and an assigned one is an ordinary property", async () => {
  const { job } = await viewsOf(json({ to: "ann" }));
  expect(job.data).toBe(job.data);
  expect(Object.keys(job)).not.toContain("data");
  Object.assign(job, { data: job.data.to });
  expect([job.data, { ...job }.data, serialized(job).data]).toEqual(["ann", "ann", "ann"]);
});

test.each(["hello", "", new Uint8Array([255])])(
  "a program can set its own data if the payload is %j",
  async (payload) => {
    for (const one of (await viewsOf(payload)).all as { data?: string; json(): unknown }[]) {
      expect(one.data).toBeUndefined();
      expect(() => one.json()).toThrow("the payload is not");
      one.data ??= "own";
      expect([one.data, { ...one }.data]).toEqual(["own", "own"]);
    }
  },
);

test("a payload that is nested too deeply for JSON.stringify is printed as text", async () => {
  const text = "[".repeat(20_000) + "]".repeat(20_000);
  for (const one of (await viewsOf(text)).all) expect(serialized(one)).toMatchObject({ id: one.id, text });
});

test("a clone or a proxy of a running job prints, although it lacks the job's private fields", async () => {
  const { job } = await viewsOf(json({ to: "ann" }));
  for (const one of [Object.assign(Object.create(Object.getPrototypeOf(job)), job), new Proxy(job, {})]) {
    expect(serialized(one)).toMatchObject({ attempt: 1, data: { to: "ann" } });
    expect(inspect(one)).toContain("data: { to: 'ann' }");
  }
});

test("console.log shows the fields that a program has added, and a cycle among them once", async () => {
  const { job } = await viewsOf(json({ to: "ann" }));
  Object.assign(job, { data: "own", context: { job } });
  const shown = inspect(job, { depth: null });
  expect(shown).toContain("data: 'own'");
  expect(shown).toContain("context: { job: [Circular] }");
  expect(inspect(job, { depth: null })).toBe(shown);
});
