/** Flows in data directories: large ones, limits, failovers and exports. */
import { FlowProducer } from "bullmq";
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { childrenMax, isJob, Transfer, withProducers } from "../../../src/durable/queue/internal.ts";
import { registryOf } from "../../../src/durable/queue/local-queues.ts";
import { createPeer } from "../../../src/index.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { attributeOf, jobLines, wholeJobOf } from "../../../src/operate/cli/commands/queue/export-jobs.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { virtualWorld } from "./virtual-world.ts";
import { bullOn } from "./world.ts";

const partsOf = (count: number, data: unknown = 0, opts = {}) =>
  Array.from({ length: count }, (_, index) => ({
    name: "part",
    queueName: "parts",
    data,
    opts: { jobId: `p${index}`, ...opts },
  }));
const parentOf = (children, opts = {}) => ({
  name: "all",
  queueName: "mail",
  opts: { jobId: "all", ...opts },
  children,
});

async function directory(options = {}) {
  const world = await virtualWorld();
  const one = await world.start({ dataDir: "a", copies: 1, ...options });
  return { ...world, one, flows: one.flows(), mail: one.queue(), parts: one.queue("parts") };
}

test("on a real disk, a child's completion wakes the worker of its parent's queue", async () => {
  const peer = closedAtEnd(await createPeer({ listen: "127.0.0.1:0", dataDir: tempFolder(), maxPauseMs: 60_000 }));
  const { factory, worker, events } = bullOn(createBackendFactory(peer));
  const [parents, listener] = [worker((job) => job.getChildrenValues()), events()];
  await new Promise((resolve) => parents.once("drained", resolve));
  const { job } = await closedAtEnd(new FlowProducer({ connection: {} }, factory)).add(parentOf(partsOf(1)));
  worker(async () => "done", {}, "parts");
  expect(await job.waitUntilFinished(listener)).toEqual({ "bull:parts:p0": "done" });
});

test("a flow of several pages is added whole, and its parent waits for the last child, even if the first have finished", async () => {
  const { until, flows, parts, one } = await directory();
  await until(parts.addBulk(partsOf(10)));
  await one.worker("parts").run(10, "completed");
  const { job } = await until(flows.add(parentOf(partsOf(12, "x".repeat(100_000)))));
  expect(await until(job.getDependenciesCount())).toMatchObject({ processed: 10, unprocessed: 2 });
  expect(await until(job.getState())).toBe("waiting-children");
  await one.worker("parts").run(2, "completed");
  expect(await until(job.getState())).toBe("waiting");
});

test.each([0, 100_000])(
  "a flow that does not fit into its children's queue adds nothing, with %i bytes each",
  async (bytes) => {
    const { until, flows, mail, parts } = await directory({ maxJobs: 10 });
    await expect(until(flows.add(parentOf(partsOf(11, "x".repeat(bytes)))))).rejects.toMatchObject({
      code: "busy",
      message: expect.stringContaining('the queue "bull:parts" is full'),
    });
    expect(await until(Promise.all([mail.count(), parts.count()]))).toEqual([0, 0]);
  },
);

test("a flow with the queue of another service is refused", async () => {
  const { until, start } = await virtualWorld();
  const other = await start({ dataDir: "b", service: "other", copies: 1 });
  await until(other.queue("parts").add("first", 0));
  const one = await start({ dataDir: "a", service: "shop", copies: 1 });
  await until(one.queue().add("first", 0));
  await expect(until(one.flows().add(parentOf(partsOf(1))))).rejects.toThrow("are not stored together");
  expect(await until(Promise.all([one.queue().count(), one.queue("parts").count()]))).toEqual([1, 1]);
});

test("a parent with too many children is refused at once", async () => {
  const { flows, until } = await directory();
  const jobData = { parent: { id: "all", queueKey: "bull:mail" }, parentKey: "bull:mail:all" };
  const entry = { jobData, jobId: "part", parentKeyOpts: {}, prefix: "bull", queueName: "mail" };
  const adding = flows.getBackend().addFlow(new Array(childrenMax + 1).fill(entry));
  await expect(until(adding)).rejects.toMatchObject({ code: "too-large" });
});

test("a large flow is removed in steps, but not at all while its last child is active", async () => {
  const { until, flows, mail, parts, one } = await directory();
  const last = { name: "last", queueName: "other", opts: { jobId: "last" } };
  await until(flows.add(parentOf([{ name: "middle", queueName: "mail", children: [...partsOf(1_500), last] }])));
  const active = await one.worker("other").next();
  expect([await until(mail.remove("all")), await until(parts.count())]).toEqual([0, 1_500]);
  await until(active.moveToCompleted(1, active.token, false));
  expect(await until(mail.remove("all"))).toBe(1);
  expect(await until(Promise.all([mail.count(), parts.count(), one.queue("other").getCompletedCount()]))).toEqual([
    0, 0, 0,
  ]);
  expect([(await one.status()).bytes, (await one.status("parts")).bytes]).toEqual(
    Array(2).fill((await one.status("other")).bytes),
  );
});

test("a parent whose removal was cut off does not run with the rest of its children", async () => {
  const { until, flows, mail, parts, one } = await directory();
  const { job } = await until(flows.add(parentOf(partsOf(1_026))));
  await until(openQueue(one.peer, "bull:mail"));
  const { client } = registryOf(one.peer).byName.get("bull:mail");
  expect(await until(client.command({}, "removeIdle", { job: "all", withChildren: true }))).toMatchObject({
    value: true,
  });
  expect(await until(parts.count())).toBe(2);
  await one.worker("parts").run(2, "completed");
  expect(await until(job.getState())).toBe("waiting-children");
  expect([await until(mail.remove("all")), await until(parts.getCompletedCount())]).toEqual([1, 0]);
});

test("removeUnprocessedChildren gets past any number of failed children", async () => {
  const { until, flows, parts, one } = await directory();
  const { job } = await until(flows.add(parentOf(partsOf(1_100))));
  await one.worker("parts").run(2, "failed");
  await until(job.removeUnprocessedChildren());
  expect(await until(parts.getJobCounts("waiting", "failed"))).toMatchObject({ waiting: 0, failed: 2 });
});

test("a flow of more than 1,000 levels is removed from below", async () => {
  const { until, flows, mail } = await directory();
  let flow = { name: "step", queueName: "mail", opts: { jobId: "level1010" } };
  for (let level = 1_009; level >= 0; level--) flow = { ...flow, opts: { jobId: `level${level}` }, children: [flow] };
  await until(flows.add(flow));
  await expect(until(mail.remove("level0"))).rejects.toThrow("more than 1000 levels");
  expect([await until(mail.remove("level500")), await until(mail.remove("level0")), await until(mail.count())]).toEqual(
    [1, 1, 0],
  );
});

/** A queue's items, as the lines of an export have them. */
async function exported({ until }, { peer }, name: string) {
  await until(openQueue(peer, `bull:${name}`));
  const transfer = await until(Transfer.begin(peer, `bull:${name}`, 30_000));
  const jobs = (await until(Array.fromAsync(transfer.read()))).flat().filter(isJob);
  return jobs.map((job) => {
    const [first, ...rest] = jobLines(job)
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line));
    return { ...wholeJobOf(first, 1_000_000), attributes: rest.map((line) => attributeOf(line, 1_000_000)) };
  });
}

async function imported({ until }, { peer }, name: string, items) {
  await until(openQueue(peer, `bull:${name}`));
  await until((await until(Transfer.begin(peer, `bull:${name}`, 30_000))).write(items));
}

test.each([
  ["mail", "parts"],
  ["parts", "mail"],
])(
  "a flow goes on after %s and then %s are imported, although a child has finished between their exports",
  async (...names) => {
    const [from, to] = [await directory(), await directory()];
    const { job } = await from.until(from.flows.add(parentOf(partsOf(5), { delay: 60_000 })));
    const hand = from.one.worker("parts");
    for (const _ of [1, 2, 3]) {
      const part = await hand.next();
      await from.until(part.moveToCompleted(part.id.padEnd(200_000), part.token, false));
    }
    const mail = await exported(from, from.one, "mail");
    await hand.run(1, "completed");
    const items = { mail, parts: await exported(from, from.one, "parts") };
    for (const name of [...names, ...names]) await imported(to, to.one, name, items[name]);
    const copy = await to.until(to.mail.getJob("all"));
    expect(await to.until(copy.getDependencies())).toEqual(await from.until(job.getDependencies()));
    expect(await to.until(copy.getState())).toBe("waiting-children");
    await to.one.worker("parts").run(1, "completed");
    expect([await to.until(copy.getState()), (await to.until(to.mail.getJob("all"))).delay]).toEqual([
      "delayed",
      60_000,
    ]);
  },
);

test("an import with new IDs keeps a flow within a queue together", async () => {
  const [from, to] = [await directory(), await directory()];
  const parent = await from.until(from.mail.add("all", 0, { delay: 60_000 }));
  await from.until(from.mail.add("part", 0, { parent: { id: parent.id, queue: parent.queueQualifiedName } }));
  const items = await exported(from, from.one, "mail");
  await imported(
    to,
    to.one,
    "mail",
    items.map((item) => withProducers(item, (producer) => `${producer}-new`)),
  );
  await to.one.worker().run(1, "completed");
  const [copy] = await to.until(to.mail.getDelayed());
  expect([copy.id === parent.id, Object.values(await to.until(copy.getChildrenValues()))]).toEqual([false, [1]]);
});

test.each([
  ["parent", '{"queue":"","job":7}', "job must be a string"],
  ["parent", '{"queue":"","job":"a","onFailure":"explode"}', "onFailure"],
  ["child", "nonsense", "JSON array"],
  ["child", '["processed","","a"]\n{', "must be JSON"],
])("an import refuses the attribute %s with the value %j", (attribute, value, message) => {
  expect(() => attributeOf({ job: "a.1", attribute, version: 1, value }, 1_000)).toThrow(message);
});

test("a parent that removeUnprocessedChildren removes does not stop waiting first, if one of its children is spared", async () => {
  const { until, network, flows, one } = await directory();
  const middle = { name: "middle", queueName: "other", children: partsOf(2) };
  const { job } = await until(flows.add(parentOf([middle])));
  await one.worker("parts").next();
  const [listener, seen] = [one.events("other"), []];
  for (const type of ["waiting", "removed"]) listener.on(type, ({ prev }) => seen.push([type, prev]));
  await until(listener.waitUntilReady());
  await until(job.removeUnprocessedChildren());
  await network.advance(1_000);
  expect(seen).toEqual([["removed", "waiting-children"]]);
});
