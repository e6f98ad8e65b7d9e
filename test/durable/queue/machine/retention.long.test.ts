import { expect, test } from "vitest";
import { json } from "../../../../src/index.ts";
import { empty, listed, numbers, queueWorld, sleep } from "../support/world.ts";

test("finished jobs are kept by count and by age, also under the next leader", async () => {
  const { network, client, replica, start, add } = await queueWorld();
  const leader = await replica();
  await replica();
  await network.until(client.configure({ keepCompleted: { count: 2 }, keepFailed: { ageMs: 60_000 } }));
  (await start()).queue.work((job) => (job.text() === "bad" ? Promise.reject(new Error("no")) : { n: job.text() }));
  const ids = await add(["bad", ...numbers(5)], { attempts: 1 });
  await network.advance(1_000);
  network.crash(leader.peer);
  await network.advance(50_000);
  expect(await network.until(listed(client, "completed"))).toEqual(["3", "4"]);
  expect(await network.until(client.get(ids.at(-1)!))).toMatchObject({ state: "completed", result: { n: "4" } });
  expect(await network.until(client.counts())).toEqual({ ...empty, failed: 1 });
  await network.advance(11_000);
  expect(await network.until(client.counts())).toEqual(empty);
});

test("completed jobs are evicted for new ones with one warning, and never fail a drain", async () => {
  const { network, client, replica, add, events } = await queueWorld();
  const { peer, work } = await replica({ copies: 1, maxJobs: 3 });
  await network.until(client.configure({ keepCompleted: {} }));
  work();
  for (const payload of numbers(6)) await add([payload]);
  expect(await network.until(listed(client, "completed"))).toEqual(["3", "4", "5"]);
  await network.until(peer.drain());
  expect(events.map(({ message }) => message)).toEqual([expect.stringContaining("oldest completed jobs are deleted")]);
  expect(events[0].code).toBe("jobs-evicted");
});

test("a result that can't be stored is reported, and its job does not run again", async () => {
  const { network, client, replica, add } = await queueWorld();
  const { peer, queue } = await replica({ copies: 1 });
  const errors: string[] = [];
  peer.on("handler-error", ({ error }) => errors.push(error.code));
  await network.until(client.configure({ keepCompleted: {} }));
  const results = [1n, "x".repeat(2_000_000), json([1])];
  queue.work((job) => results[Number(job.text())]);
  const ids = await add(numbers(3));
  await network.advance(100);
  const jobs = await network.until(Promise.all(ids.map((id) => client.get(id))));
  expect(jobs.map((job) => [job?.state, job?.attempts, job?.result])).toEqual([
    ["completed", 1, undefined],
    ["completed", 1, undefined],
    ["completed", 1, [1]],
  ]);
  expect(errors).toEqual(["bad-payload", "too-large"]);
});

test.each([0, 3, 6, 9, 12])(
  "progress, log lines and events survive a leader that crashes %i ms into a write",
  async (afterMs) => {
    const { network, client, replica, start, add } = await queueWorld();
    const leader = await replica();
    await replica();
    await replica();
    const { peer, queue } = await start();
    const heard: string[] = [];
    await network.until(client.configure({ keepCompleted: {} }));
    await network.until(client.listen((event) => heard.push(`${event.type}${event.progress ?? event.result ?? ""}`)));
    await network.advance(1_000);
    queue.work(async (job) => {
      for (const step of numbers(3)) {
        if (step === "1") void sleep(peer, afterMs).then(() => network.crash(leader.peer));
        await Promise.all([job.log(step), job.progress(step)]);
      }
      return "!";
    });
    await add(["job"], { key: "k" });
    await network.until(() => heard.includes("drained"));
    expect([...new Set(heard)].join(" ")).toBe(
      "added waiting running progress0 progress1 progress2 completed! drained",
    );
    expect(await network.until(client.logs("k"))).toEqual(numbers(3));
    expect(await network.until(client.get("k"))).toMatchObject({ progress: "2", attempts: 1 });
  },
);

test("a listener that was frozen catches up, and one that has stopped gets no event", async () => {
  const { network, replica, start, add } = await queueWorld();
  await replica({ copies: 1 });
  const { peer, queue } = await start();
  const heard: string[] = [];
  const stop = await network.until(queue.listen((event) => event.type === "added" && heard.push(event.key!)));
  await network.advance(120_000);
  network.freeze(peer);
  await network.advance(20_000);
  await add(["job"], { key: "missed" });
  network.thaw(peer);
  await network.until(() => heard.length > 0);
  stop();
  await add(["job"], { key: "late" });
  await network.advance(1_000);
  expect(heard).toEqual(["missed"]);
});

test("a listener in a leader that was frozen gets the events of that leader's successor", async () => {
  const { network, replica, add } = await queueWorld();
  const { peer, queue } = await replica({ copies: 1 });
  (await replica({ copies: 1 })).work();
  const heard: string[] = [];
  await network.until(queue.listen(({ type }) => heard.push(type)));
  await network.advance(120_000);
  await add(["job"], { delayMs: 15_000 });
  await network.advance(1_000);
  network.freeze(peer);
  await network.advance(30_000);
  network.thaw(peer);
  await network.advance(30_000);
  expect(heard).toContain("completed");
});
