/** Which of BullMQ's jobs a drain starts besides those that `waitUntilFinished` awaits. */
import { expect, test } from "vitest";
import { createPeer } from "../../../src/index.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { extensionKey } from "../../../src/peer/api/extension.ts";
import { numbers } from "../../durable/queue/support/world.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { bullOn } from "./world.ts";

/**
 * Runs one order, which adds parcels, and drains when the order calls `drain`. The queue of the parcels is paused until
 * then, so all jobs from before the drain are still waiting.
 */
async function drainDuring(
  order,
  { pack = (_name: string): unknown => {}, concurrency = 1, timeoutMs = 100_000 } = {},
) {
  const peer = closedAtEnd(await createPeer({ dataDir: tempFolder() }));
  const warnings: string[] = [];
  Reflect.get(peer, extensionKey).warn = (message: string) => warnings.push(message);
  const app = bullOn(createBackendFactory(peer));
  const [parcels, events] = [app.queue("parcels"), app.events("parcels")];
  for (const emitter of [parcels, events]) emitter.setMaxListeners(0);
  await Promise.all([events.waitUntilReady(), parcels.pause()]);
  const starts: string[] = [];
  const [paused, drained] = [Promise.withResolvers(), Promise.withResolvers<void>()];
  const packer = app.worker(async ({ name }) => pack(starts[starts.push(name) - 1]), { concurrency }, "parcels");
  packer.on("paused", paused.resolve);
  await packer.waitUntilReady();
  async function drain(): Promise<void> {
    peer.drain({ timeoutMs }).then(drained.resolve, drained.reject);
    await paused.promise;
    await parcels.resume();
  }
  const tools = { add: (name: string) => parcels.add(name, {}), wait: (job) => job.waitUntilFinished(events), drain };
  const completed: string[] = [];
  const shipper = app.worker(() => order({ ...tools, app }), {}, "orders");
  shipper.on("completed", ({ name }) => completed.push(name));
  await app.queue("orders").add("order", {});
  await drained.promise;
  expect([completed, app.errors]).toEqual([["order"], []]);
  return { starts, warnings };
}

test("a drain uses all slots for a loop of waitUntilFinished", async () => {
  const allStarted = Promise.withResolvers();
  async function order({ add, wait, drain }) {
    const jobs = await Promise.all(numbers(5).map(add));
    await drain();
    for (const job of jobs) await wait(job);
  }
  const pack = (name: string) => (name === "4" ? allStarted.resolve() : allStarted.promise);
  expect(await drainDuring(order, { pack, concurrency: 5 })).toEqual({ starts: numbers(5), warnings: [] });
});

test("a drain keeps the order of more jobs than a worker can name", async () => {
  async function order({ add, wait, drain }) {
    const jobs = await Promise.all(numbers(1_100).map(add));
    await drain();
    await Promise.all(jobs.map(wait));
  }
  expect(await drainDuring(order)).toEqual({ starts: numbers(1_100), warnings: [] });
});

test("a drain warns if it overtakes a step from before its start", async () => {
  async function order({ add, wait, drain }) {
    await add("create");
    await drain();
    await add("charge");
    await wait(await add("send"));
  }
  const warnings = [expect.stringMatching(/queue "bull:parcels" ahead of earlier jobs/)];
  expect(await drainDuring(order)).toEqual({ starts: ["charge", "send"], warnings });
});

test("a sibling that outlasts the timeout does not make the drain fail, although another worker stays open for it", async () => {
  const endlessStarted = Promise.withResolvers();
  const pack = (name: string) =>
    name === "short" ? endlessStarted.promise : new Promise(() => endlessStarted.resolve());
  async function order({ add, wait, drain }) {
    const [short] = [await add("short"), await add("endless")];
    await drain();
    await wait(short);
  }
  // The worker of the orders stays open only if a job of another queue is running when the drain begins.
  async function withMail(tools) {
    const mailStarted = Promise.withResolvers();
    tools.app.worker(() => Promise.all([mailStarted.resolve(), endlessStarted.promise]), {}, "mail");
    await tools.app.queue("mail").add("welcome", {});
    await mailStarted.promise;
    await order(tools);
  }
  expect((await drainDuring(withMail, { pack, concurrency: 2, timeoutMs: 5_000 })).starts).toEqual([
    "short",
    "endless",
  ]);
});
