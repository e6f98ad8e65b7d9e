/** Drains of a process whose jobs call `waitUntilFinished` for jobs that the same process must run. */
import { expect, test } from "vitest";
import { createPeer } from "../../../src/index.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { bullOn } from "./world.ts";

/** The job "order" is running, and awaits three parcels in turn once the drain has paused their worker. */
async function shop() {
  const peer = closedAtEnd(await createPeer({ dataDir: tempFolder() }));
  const app = bullOn(createBackendFactory(peer));
  const [parcels, events] = [app.queue("parcels"), app.events("parcels")];
  await events.waitUntilReady();
  const done: string[] = [];
  const [started, paused] = [Promise.withResolvers(), Promise.withResolvers()];
  const packer = app.worker(async ({ name }) => void done.push(name), {}, "parcels");
  packer.on("paused", paused.resolve);
  const ship = async ({ name }) => {
    started.resolve();
    await paused.promise;
    await parcels.add("unawaited", {});
    for (const parcel of ["a", "b", "c"])
      await (await parcels.add(parcel, {}, { jobId: `parcel-${parcel}` })).waitUntilFinished(events);
    done.push(name);
  };
  app.worker(ship, {}, "orders");
  await app.queue("orders").add("order", {}, { jobId: "order-7" });
  await Promise.all([started.promise, packer.waitUntilReady()]);
  return { ...app, peer, packer, done };
}

test("a drain starts the jobs that a running job awaits, after its earlier ones, at another worker of its process", async () => {
  const { peer, done, errors } = await shop();
  await peer.drain();
  expect([done, errors]).toEqual([["unawaited", "a", "b", "c", "order"], []]);
});

test("a drain finishes a responder that awaits a delayed job, which itself awaits a job of its own queue", async () => {
  const peer = closedAtEnd(await createPeer({ dataDir: tempFolder() }));
  const app = bullOn(createBackendFactory(peer));
  const [parcels, events] = [app.queue("parcels"), app.events("parcels")];
  const run = async (name: string) => (await parcels.add(name, {}, { delay: 20 })).waitUntilFinished(events);
  const [started, paused] = [Promise.withResolvers(), Promise.withResolvers()];
  const pack = async ({ name }) => (name === "outer" ? `outer of ${await run("inner")}` : name);
  const packer = app.worker(pack, { concurrency: 2 }, "parcels");
  packer.on("paused", paused.resolve);
  await Promise.all([events.waitUntilReady(), packer.waitUntilReady()]);
  peer.answer("ship", async () => {
    started.resolve();
    await paused.promise;
    return run("outer");
  });
  const answer = peer.request("ship", "", { timeoutMs: 60_000 });
  await started.promise;
  await peer.drain();
  expect([(await answer).text(), app.errors]).toEqual(["outer of inner", []]);
});

/** A wait outside of any handler makes the drain start a report, which outlasts the only job from before the drain. */
async function reportForRequest(report: () => Promise<void>) {
  const peer = closedAtEnd(await createPeer({ dataDir: tempFolder() }));
  const app = bullOn(createBackendFactory(peer));
  const [reports, events] = [app.queue("reports"), app.events("reports")];
  const [mailStarted, reportStarted, paused] = [
    Promise.withResolvers(),
    Promise.withResolvers(),
    Promise.withResolvers(),
  ];
  const reporter = app.worker(() => Promise.all([reportStarted.resolve(), report()]), {}, "reports");
  reporter.on("paused", paused.resolve);
  const mailer = app.worker(() => Promise.all([mailStarted.resolve(), reportStarted.promise]), {}, "mail");
  await app.queue("mail").add("welcome", {});
  await Promise.all([mailStarted.promise, events.waitUntilReady(), reporter.waitUntilReady()]);
  paused.promise.then(async () => (await reports.add("yearly", {})).waitUntilFinished(events)).catch(() => {});
  return { peer, reporter, mailer };
}

test("a job that no handler awaits does not make the drain fail if it outlasts the timeout", async () => {
  let starts = 0;
  const { peer } = await reportForRequest(() => new Promise(() => starts++));
  await peer.drain({ timeoutMs: 5_000 });
  expect(starts).toBe(1);
});

test("a job that no handler awaits is completed if it ends before the timeout", async () => {
  const released = Promise.withResolvers();
  const { peer, reporter, mailer } = await reportForRequest(() => released.promise);
  const completed: string[] = [];
  mailer.on("completed", () => setTimeout(released.resolve, 200));
  reporter.on("completed", ({ name }) => completed.push(name));
  await peer.drain();
  expect(completed).toEqual(["yearly"]);
});

test("a worker that the application has paused stays so, and the timeout names the running job", async () => {
  const { peer, packer, done } = await shop();
  await packer.pause();
  await expect(peer.drain({ timeoutMs: 500 })).rejects.toThrow('the queue "bull:orders" (running job order-7)');
  expect(done).toEqual([]);
});
