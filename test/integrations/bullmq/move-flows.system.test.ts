/** `moveQueue` moves a flow whole, with its jobs in other queues. */
import { FlowProducer } from "bullmq";
import { beforeAll, describe, expect, test } from "vitest";
import { moveQueue } from "../../../src/integrations/bullmq/index.ts";
import { scopeField } from "../../../src/integrations/bullmq/move/flow-record.ts";
import { pauseField } from "../../../src/integrations/bullmq/move/side.ts";
import { createTestBackendFactory } from "../../../src/integrations/bullmq/test/index.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { connections, day, factories, hasServers, startServers } from "./move-world.ts";
import { alone, bullOn, bullPeers } from "./world.ts";

beforeAll(startServers);

let worlds = 0;

/** The same two queues on one backend. */
function queuesOn(kind: string, suffix: number, factory = factories[kind] ?? createTestBackendFactory()) {
  const connection = connections[kind] ?? {};
  const bull = bullOn(factory, connection);
  const [mail, parts] = [bull.queue(`all${suffix}`), bull.queue(`parts${suffix}`)];
  const hands = new Map([mail, parts].map((queue) => [queue, bull.worker(null, { lockDuration: day }, queue.name)]));
  const take = (queue) => hands.get(queue).getNextJob("token", { block: false });
  return { mail, parts, take, flows: closedAtEnd(new FlowProducer({ connection }, factory)) };
}

/** A parent with a processed child, an ignored one, and one that has a child of its own. */
async function halfDone(from: string, to: string, factory?) {
  const [source, target] = [queuesOn(from, ++worlds), queuesOn(to, worlds, factory)];
  const part = (jobId: string, opts = {}) => ({ name: "part", queueName: source.parts.name, opts: { jobId, ...opts } });
  const middle = { ...part("middle"), children: [part("leaf", { failParentOnFailure: true })] };
  const children = [part("done"), part("bad", { ignoreDependencyOnFailure: true }), middle];
  await source.flows.add({ name: "all", queueName: source.mail.name, opts: { jobId: "all" }, children });
  await (await source.take(source.parts)).moveToCompleted({ ok: "\u00e9" }, "token", false);
  await (await source.take(source.parts)).moveToFailed(new Error("no"), "token");
  return { source, target };
}

async function expectRestToRun({ source, target }) {
  for (const queue of [source.mail, source.parts, target.mail, target.parts])
    expect(await queue.isPaused()).toBe(false);
  expect([await source.mail.count(), await source.parts.count(), await target.take(target.mail)]).toEqual([
    0,
    0,
    undefined,
  ]);
  for (const id of ["leaf", "middle"]) {
    const job = await target.take(target.parts);
    expect([job.id, job.opts.parent.queue]).toEqual([id, (id === "leaf" ? target.parts : target.mail).qualifiedName]);
    await job.moveToCompleted(id, "token", false);
  }
  const parent = await target.take(target.mail);
  const keyOf = (id: string) => target.parts.toKey(id);
  expect(await parent.getChildrenValues()).toEqual({ [keyOf("done")]: { ok: "\u00e9" }, [keyOf("middle")]: "middle" });
  expect(await parent.getIgnoredChildrenFailures()).toEqual({ [keyOf("bad")]: "no" });
  expect(await target.parts.count()).toBe(0);
}

/** The queues as a process sees them that dies at its call with this number, in whichever queue. */
function dyingAt(number: number, queues) {
  let calls = 0;
  const mortal = (backend) =>
    new Proxy(backend, {
      get(real, name: string) {
        if (name === "forQueue") return (...args) => mortal(real.forQueue(...args));
        if (typeof real[name] !== "function" || name === "toKey") return real[name];
        const changes = /^(?:addFlow|remove|pause|restoreChildren)$/.test(name);
        return async (...args) => {
          if (calls >= number || (changes && ++calls === number && number % 2 === 0)) throw new Error("crashed");
          return real[name](...args);
        };
      },
    });
  return queues.map((queue) => {
    const backend = mortal(queue.getBackend());
    return Object.assign(Object.create(queue), { getBackend: () => backend });
  });
}

describe.runIf(hasServers)("moveQueue", () => {
  test.each([
    ["Redis", "Hearsay", "mail"],
    ["PostgreSQL", "Hearsay", "parts"],
    ["Hearsay", "Redis", "parts"],
    ["Hearsay", "PostgreSQL", "mail"],
  ])("moves a half-done flow from %s to %s, when it is called for %s", async (from, to, name) => {
    const { source, target } = await halfDone(from, to);
    const report = await moveQueue(source[name], target[name]);
    expect(report).toMatchObject({ isComplete: true, moved: { jobs: 3 }, skipped: [] });
    await expectRestToRun({ source, target });
  });

  test("finishes after a crash at any step, even if it is next called for the flow's other queue", async () => {
    for (let [step, hasCrashed] = [1, true]; hasCrashed; step++) {
      const { source, target } = await halfDone("Redis", "Hearsay");
      const [from, to] = dyingAt(step, [source.mail, target.mail]);
      hasCrashed = await moveQueue(from, to).then(
        () => false,
        ({ message }) => message.startsWith("crashed"),
      );
      // A queue that has crashed before its flows needs its own call, which then moves them.
      const meta = await source.mail.getBackend().getQueueMeta();
      const isBeforeFlows = pauseField in meta && !(scopeField in meta);
      expect(await moveQueue(source.parts, target.parts), `step ${step}`).toMatchObject(
        isBeforeFlows ? { isComplete: false, retryAfterMs: expect.any(Number) } : { isComplete: true },
      );
      expect((await moveQueue(source.mail, target.mail)).isComplete).toBe(true);
      await expectRestToRun({ source, target });
      expect(hasCrashed || step > 10).toBe(true);
    }
  });

  test("leaves a flow while a child is active or has failed, and says which", async () => {
    const { source, target } = await halfDone("Redis", "Hearsay");
    const leaf = await source.take(source.parts);
    expect(await moveQueue(source.mail, target.mail)).toMatchObject({ skipped: [], retryAfterMs: expect.any(Number) });
    await leaf.moveToFailed(new Error("no"), "token");
    await (await source.take(source.parts)).moveToFailed(new Error("no"), "token");
    const report = await moveQueue(source.mail, target.mail);
    expect(report.skipped).toEqual([
      { kind: "job", id: "all", code: "flow", message: expect.stringContaining(source.parts.toKey("middle")) },
    ]);
    expect([report.isComplete, report.retryAfterMs, await target.mail.count()]).toEqual([false, undefined, 0]);
  });

  test.each([
    ["Redis", "Hearsay"],
    ["Hearsay", "Redis"],
    ["Hearsay", "PostgreSQL"],
  ])("keeps a parent doomed whose child has failed, from %s to %s", async (from, to) => {
    const { source, target } = await halfDone(from, to);
    await (await source.take(source.parts)).moveToFailed(new Error("no"), "token");
    await moveQueue(source.parts, target.parts);
    expect((await target.take(target.parts)).deferredFailure).toBe(`child ${target.parts.toKey("leaf")} failed`);
  });

  test("leaves a flow that a target in memory can't take", async () => {
    const [{ factory }] = await bullPeers(alone);
    const { source, target } = await halfDone("Redis", "Hearsay", factory);
    const { skipped } = await moveQueue(source.mail, target.mail);
    expect(skipped).toMatchObject([{ code: "refused", message: expect.stringContaining("not stored together") }]);
    expect([await source.parts.count(), await source.parts.isPaused(), await target.mail.count()]).toEqual([
      2,
      false,
      0,
    ]);
  });
});
