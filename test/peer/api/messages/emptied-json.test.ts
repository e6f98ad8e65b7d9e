/** No call turns a `Map`, or anything else that JSON can't hold, into `{}`. */
import { runInNewContext } from "node:vm";
import { expect, test, vi } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { AnswerError, createTestNetwork, json } from "../../../../src/index.ts";
import { readJson } from "../../../../src/peer/api/messages/payload.ts";
import { hooksOf } from "../../../durable/queue/support/world.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";

const refusalOf = (name: string) =>
  expect.objectContaining({ code: "bad-payload", message: expect.stringContaining(`can't hold the ${name}`) });

async function scene() {
  const network = closedAtEnd(await createTestNetwork({ peers: 1 }));
  const queue = await network.until(openQueue(network.peers[0], "mail", { store: true, copies: 1 }));
  vi.spyOn(hooksOf(network.peers[0]).handlerWarnings, "print").mockImplementation(() => {});
  return { network, queue };
}

test.each([
  ["Map", new Map([["ann", 1]])],
  ["Map", new Map()],
  ["Map", runInNewContext("new Map([[1, 2]])")],
  ["Set", { to: [new Set(["ann"])] }],
  ["Set", { toJSON: () => new Set(["ann"]) }],
  ["Error", { error: new Error("no mailbox") }],
  ["Promise", { user: Promise.resolve("ann") }],
  ["RegExp", /ann/],
  ["ArrayBuffer", { file: new ArrayBuffer(4) }],
  ["DataView", new DataView(new ArrayBuffer(4))],
  ["URLSearchParams", new URLSearchParams("to=ann")],
])("json() and an AnswerError refuse a value with a %s (%#)", (name, value) => {
  expect(() => json(value)).toThrow(refusalOf(name));
  expect(() => new AnswerError("no", "no", value)).toThrow(refusalOf(name));
});

test.each([
  [{}],
  [{ none: Object.create(null), left: { out: undefined }, text: "{}" }],
  [{ none: {}, at: new Date(0), url: new URL("http://example.org/") }],
  [{ none: new (class Options {})(), bytes: new Uint8Array(0), buffer: Buffer.alloc(0) }],
  [{ none: {}, names: Object.assign(new Set(["ann"]), { toJSON: () => ["ann"] }) }],
])("json() writes empty objects, and objects that convert themselves (%#)", (value) => {
  expect(readJson(json(value))).toEqual(JSON.parse(JSON.stringify(value)));
});

test("a queue stores neither a job nor a schedule whose data JSON would empty", async () => {
  const { network, queue } = await scene();
  const data = { to: new Set(["ann"]) };
  await expect(network.until(queue.addJson(data))).rejects.toEqual(refusalOf("Set"));
  await expect(network.until(queue.setSchedule("daily", { everyMs: 1_000, data }))).rejects.toEqual(refusalOf("Set"));
  expect(await network.until(queue.counts())).toMatchObject({ waiting: 0, delayed: 0 });
});

test("waitFor rejects a result that JSON would empty, and the job has run once", async () => {
  const { network, queue } = await scene();
  const handler = vi.fn(() => ({ sent: new Map([["ann", true]]) }));
  queue.work(handler);
  for (const count of [1, 2]) {
    const id = await network.until(queue.add("ann", { keepResultMs: 60_000 }));
    await expect(network.until(queue.waitFor(id))).rejects.toEqual(refusalOf("Map"));
    expect(await network.until(queue.get(id))).toMatchObject({ state: "completed", result: undefined });
    expect(handler).toHaveBeenCalledTimes(count);
  }
});

test("a progress that JSON would empty is refused", async () => {
  const { network, queue } = await scene();
  const progress = new Promise((resolve) => queue.work((job) => resolve(job.progress(new Set(["ann"])))));
  void queue.add("ann");
  await expect(network.until(progress)).rejects.toEqual(refusalOf("Set"));
});
