/** BullMQ's claims and events on the short path, whose calls overtake gossip and whose sockets may close. */
import { expect, onTestFinished, vi } from "vitest";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { frameMaxBytes } from "../../../src/peer/api/short-path/frames.ts";
import { InternalCalls } from "../../../src/peer/api/short-path/internal-calls.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { createTestNetwork } from "../../../src/sim/test-network.ts";
import { hooksOf } from "../../durable/queue/support/world.ts";
import { seededRuns } from "../../support/seeded.ts";
import { bullOn } from "./world.ts";

const jobs = 80;

seededRuns("each job runs once and is reported once, although sockets close", 6, async (randomSeed) => {
  const random = seededRandom(randomSeed);
  const frames = vi.spyOn(InternalCalls.prototype, "onFrame").mockClear();
  onTestFinished(() => frames.mockRestore());
  const network = await createTestNetwork({ peers: 3, dataDir: "data", latencyMs: [1, 10], randomSeed });
  const [api, ...workers] = network.peers.map((peer) => bullOn(createBackendFactory(peer)));
  const [ran, completed]: string[][] = [[], []];
  const [queue, events] = [api!.queue(), api!.events()];
  events.on("completed", ({ jobId }) => completed!.push(jobId));
  const running = workers.map((one, index) =>
    one.worker(async ({ id }) => ran!.push(id), { concurrency: 1 + 2 * index }),
  );
  await network.until(events.waitUntilReady());
  const adds = [];
  for (let job = 0; job < jobs; job++) {
    const text = "x".repeat(random.below(8) === 0 ? frameMaxBytes : 10);
    adds.push(queue.add("mail", { text }, { jobId: `job-${job}` }));
    await network.advance(random.below(60));
    if (random.below(5) === 0) hooksOf(network.peers[random.below(3)]!).dataDirectory!.resetPipes();
    await network.advance(random.below(4) === 0 ? 2_000 : 0);
  }
  await network.until(Promise.all(adds));
  await network.until(() => completed!.length >= jobs);
  await network.advance(5_000);

  const all = Array.from({ length: jobs }, (_none, job) => `job-${job}`).sort();
  expect([ran!.sort(), completed!.sort()]).toEqual([all, all]);
  expect([api!, ...workers].flatMap(({ errors }) => errors)).toEqual([]);
  expect(frames.mock.calls.length, "frames on the short path").toBeGreaterThan(jobs);
  await network.until(Promise.all([queue, events, ...running].map((one) => one.close())));
  await network.close();
});
