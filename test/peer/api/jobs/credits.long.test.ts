/** Demands and credits around large jobs: no job may wait next to an idle worker. */
import { expect, test } from "vitest";
import type { Job } from "../../../../src/peer/api/calls/inbound-call.ts";
import { stateOf } from "../../../support/api/api-world.ts";
import { codeOf, peersOf } from "../calls/scene.ts";

const slowLinks = { bandwidth: { linkBytesPerS: 500_000 } };
const large = new Uint8Array(1_000_000);

test("a job that is dispatched during an upload follows it without a pause", async () => {
  const { world, peers } = await peersOf(2, slowLinks);
  const begunAt: number[] = [];
  peers[1].work("t", () => void begunAt.push(world.network.now));
  const jobs = [peers[0].dispatch("t", large), world.sleep(300).then(() => peers[0].dispatch("t"))];
  await world.until(Promise.all(jobs));
  expect(begunAt[1]! - begunAt[0]!).toBeLessThan(50);
});

/** Never ends the job "endless". */
const work = (job: Job) => (job.payload.length === "endless".length ? new Promise<void>(() => {}) : undefined);

test("a job whose slot was taken during its upload moves to an idle worker, in the same attempt", async () => {
  const { world, peers } = await peersOf(4, slowLinks);
  peers[2].work("t", work);
  const upload = peers[0].dispatch("t", large, { attempts: 1 });
  await world.until(world.sleep(300));
  void codeOf(peers[1].dispatch("t", "endless"));
  await world.run(10_000);
  expect(await stateOf(upload)).toBe("pending");
  peers[3].work("t", work);
  expect((await world.until(upload)).peer.id).toBe(peers[3].id);
});

test("a slow upload gets its turn among the long jobs of another dispatcher", async () => {
  const { world, peers } = await peersOf(4, slowLinks);
  for (const peer of peers.slice(2)) peer.work("t", () => world.sleep(10_000));
  for (let i = 0; i < 100; i++) void codeOf(peers[1].dispatch("t"));
  await world.run(500);
  expect(await world.until(codeOf(peers[0].dispatch("t", large)))).toBe("resolved");
});

test.each([
  { jobs: 1, failures: 1, attempts: 5, withinMs: 2_000 },
  { jobs: 30, failures: 1, attempts: 5, withinMs: 3_000 },
  { jobs: 10, failures: 2, attempts: 5, withinMs: 25_000 },
  { jobs: 10, failures: 1, attempts: 2, withinMs: 32_000 },
])("retries go back to their idle worker while the other one stays busy: %o", async (plan) => {
  const { world, peers } = await peersOf(3);
  peers[1].work("t", work);
  void codeOf(peers[0].dispatch("t", "endless"));
  await world.run(1_000);
  peers[2].work("t", ({ attempt }) => (attempt > plan.failures ? "" : Promise.reject(new Error("deadlock"))));
  const options = { attempts: plan.attempts, timeoutMs: plan.withinMs };
  const jobs = Array.from({ length: plan.jobs }, () => codeOf(peers[0].dispatch("t", "", options)));
  expect(new Set(await world.until(Promise.all(jobs)))).toEqual(new Set(["resolved"]));
});

test.each([
  { attempts: 2, jobMs: 20_000 },
  { attempts: 5, jobMs: 120_000 },
])("a broken worker fails no queued job while the other worker is slow: %o", async ({ attempts, jobMs }) => {
  const { world, peers } = await peersOf(3);
  peers[1].work("t", () => world.sleep(jobMs));
  peers[2].work("t", () => Promise.reject(new Error("disk full")));
  const jobs = Array.from({ length: 8 }, () => codeOf(peers[0].dispatch("t", "", { attempts })));
  await world.run(8 * jobMs);
  expect(new Set(await world.until(Promise.all(jobs)))).toEqual(new Set(["resolved"]));
});

test.each([1, 2, 3])("the jobs of stopped workers count against a new concurrency of %i", async (concurrency) => {
  const { world, peers } = await peersOf(2);
  const loads: number[] = [];
  let running = 0;
  const counted = async () => {
    loads.push(++running);
    await world.sleep(3_000);
    running--;
  };
  let stop = peers[1].work("t", counted, { concurrency: 2 });
  const jobs = Array.from({ length: 8 }, () => peers[0].dispatch("t", "", { attempts: 1 }));
  for (const pauseMs of [0, 500, 0]) {
    await world.until(world.sleep(500));
    stop();
    if (pauseMs > 0) await world.run(pauseMs);
    stop = peers[1].work("t", counted, { concurrency });
  }
  await world.until(Promise.all(jobs));
  expect(Math.max(...loads.slice(2))).toBe(concurrency);
});
