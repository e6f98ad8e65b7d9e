/** Flows in the test backend, and what Hearsay adds to BullMQ's rules. `npm run differential` compares those with Redis. */
import { FlowProducer, WaitingChildrenError } from "bullmq";
import { expect, test } from "vitest";
import { createTestBackendFactory } from "../../../src/integrations/bullmq/test/index.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { alone, bullOn, bullPeers } from "./world.ts";

function inTestBackend(connection = {}) {
  const factory = createTestBackendFactory();
  return { ...bullOn(factory, connection), flows: closedAtEnd(new FlowProducer({ connection }, factory)) };
}

const child = (jobId: string, opts = {}, queueName = "parts") => ({
  name: "part",
  queueName,
  opts: { jobId, ...opts },
});
const parentOf = (children, opts = {}) => ({
  name: "all",
  queueName: "mail",
  opts: { jobId: "all", ...opts },
  children,
});

test("a parent runs after its children in another queue, and reads their results and errors", async () => {
  const { flows, worker, events, errors } = inTestBackend();
  const listener = events();
  const ignored = child("bad", { ignoreDependencyOnFailure: true });
  const { job } = await flows.add(parentOf([child("a", { removeOnComplete: true }), child("b"), ignored]));
  worker(async (parent) => [await parent.getChildrenValues(), await parent.getIgnoredChildrenFailures()]);
  expect(await job.getState()).toBe("waiting-children");
  worker(async ({ id }) => (id === "bad" ? Promise.reject(new Error("no")) : { id }), {}, "parts").on(
    "failed",
    () => {},
  );
  expect(await job.waitUntilFinished(listener)).toEqual([
    { "bull:parts:a": { id: "a" }, "bull:parts:b": { id: "b" } },
    { "bull:parts:bad": "no" },
  ]);
  expect(errors).toEqual([]);
});

test("a failed child fails its parent and its grandparent, whose processors never run", async () => {
  const { flows, worker, events } = inTestBackend();
  const failing = { failParentOnFailure: true };
  const middle = { ...child("middle", failing), children: [child("leaf", failing)] };
  const { job } = await flows.add(parentOf([middle]));
  const runs: string[] = [];
  for (const name of ["mail", "parts"])
    worker(async ({ id }) => Promise.reject(new Error(String(runs.push(id)))), {}, name).on("failed", () => {});
  await expect(job.waitUntilFinished(events())).rejects.toThrow("child bull:parts:middle failed");
  expect(runs).toEqual(["leaf"]);
});

test("a processor adds children and waits for them, and keeps its job if they have finished", async () => {
  const { queue, worker, events } = inTestBackend();
  const parts = queue("parts");
  const moves: boolean[] = [];
  worker(async () => "done", {}, "parts");
  worker(async (job, token) => {
    if (moves.length === 0)
      await parts.add("part", 0, { parent: { id: job.id, queue: job.queueQualifiedName }, delay: 20 });
    if (moves[moves.push(await job.moveToWaitingChildren(token)) - 1]) throw new WaitingChildrenError();
    return [job.attemptsMade, Object.values(await job.getChildrenValues())];
  });
  const job = await queue().add("all", 0);
  expect(await job.waitUntilFinished(events())).toEqual([0, ["done"]]);
  expect(moves.at(-1)).toBe(false);
});

test("a flow keeps to its database, also where another has the queues' plain names", async () => {
  const { factory, flows, queue } = inTestBackend({ db: 2 });
  const first = bullOn(factory, { db: 1 }).queue("parts");
  await first.add("other", 0);
  const { job, children } = await flows.add(parentOf([child("a")]));
  expect((await job.getDependencies()).unprocessed).toEqual(["bull:parts:a"]);
  expect([await first.count(), await queue("parts").count()]).toEqual([1, 1]);
  expect(await children[0].job.removeChildDependency()).toBe(true);
  expect(await job.getState()).toBe("waiting");
});

test("an add with a parent is not overtaken by later calls, although it must first open that queue", async () => {
  const { queue } = inTestBackend();
  const { id, queueQualifiedName } = await queue().add("all", 0);
  const parts = queue("parts");
  await Promise.all([parts.add("first", 0, { parent: { id, queue: queueQualifiedName } }), parts.add("second", 0)]);
  expect((await parts.getWaiting()).map(({ name }) => name)).toEqual(["first", "second"]);
});

test("a missing parent, or a queue without its prefix, is an error", async () => {
  const parts = inTestBackend().queue("parts");
  const jobs = [{}, { parent: { id: "none", queue: "bull:mail" } }].map((opts) => ({ name: "part", data: 0, opts }));
  await expect(parts.addBulk(jobs)).rejects.toMatchObject({ code: -5 });
  await expect(parts.add("part", 0, { parent: { id: "all", queue: "mail" } })).rejects.toThrow("qualifiedName");
  expect(await parts.count()).toBe(1);
});

test("a cursor misses no child while others finish", async () => {
  const { flows, queue } = inTestBackend();
  const ids = Array.from({ length: 7 }, (_, index) => `part${index}`);
  const { job } = await flows.add(parentOf(ids.map((id) => child(id))));
  const first = await job.getDependencies({ unprocessed: { count: 3 } });
  await queue("parts").remove("part0");
  const rest = await job.getDependencies({ unprocessed: { count: 10, cursor: first.nextUnprocessedCursor } });
  expect([...first.unprocessed, ...rest.unprocessed]).toEqual(ids.map((id) => `bull:parts:${id}`));
  expect(rest.nextUnprocessedCursor).toBe(0);
});

test("jobs that were made each other's parents can be removed", async () => {
  const { flows, queue } = inTestBackend();
  const mail = queue();
  await flows.add(parentOf([child("a", {}, "mail")]));
  await mail.add("all", 0, { jobId: "all", parent: { id: "a", queue: "bull:mail" } });
  expect(await mail.remove("all")).toBe(1);
  expect(await mail.count()).toBe(0);
});

test("obliterate deletes a parent whose children are in another queue", async () => {
  const { flows, queue } = inTestBackend();
  await flows.add(parentOf([child("a")]));
  await queue().obliterate();
  expect([await queue().count(), await queue("parts").count()]).toEqual([0, 1]);
});

test("in memory, a flow within one queue works, and one that spans two is refused whole", async () => {
  const [{ factory, queue }] = await bullPeers(alone);
  const flows = closedAtEnd(new FlowProducer({ connection: {} }, factory));
  const refusal = { code: "bad-option", message: expect.stringContaining('"bull:parts" are not stored together') };
  await expect(flows.add(parentOf([child("a", {}, "mail"), child("b")]))).rejects.toMatchObject(refusal);
  expect([await queue().count(), await queue("parts").count()]).toEqual([0, 0]);
  await flows.add(parentOf([child("a", {}, "mail")]));
  expect(await queue().getJobCounts("waiting", "delayed", "waiting-children")).toMatchObject({
    waiting: 1,
    delayed: 0,
    "waiting-children": 1,
  });
  await expect(queue("parts").add("b", 0, { parent: { id: "all", queue: "bull:mail" } })).rejects.toThrow("not stored");
});
