/** A job that crashes its workers meets a healthy one, in virtual time. Each has two attempts. */
import { expect, test } from "vitest";
import type { Job } from "../../../../src/peer/api/calls/inbound-call.ts";
import { codeOf, pause, peersOf } from "../calls/scene.ts";

const worker = 2;

/** Two dispatchers, and a worker that restarts after each crash. */
async function sceneOf(topics: readonly string[], concurrency: number) {
  const { world, peers } = await peersOf(3);
  const gate = Promise.withResolvers();
  const serve = () => {
    const member = world.members[worker]!;
    const work = async (job: Job) => {
      if (job.text() === "gate") return gate.promise;
      await world.sleep(job.text() === "poison" ? 6_000 : 8_000);
      if (job.text() !== "poison" || !member.process.alive) return;
      member.crash();
      void world.sleep(1_000).then(() => world.start(worker) && serve());
    };
    for (const topic of topics) member.peer.work(topic, work, { concurrency });
  };
  const dispatch = (by: number, topic: string, name: string) =>
    codeOf(peers[by]!.dispatch(topic, name, { attempts: 2 }));
  /** Gives a job to a new worker that keeps it. That worker's crash isolates it. */
  const strand = async (by: number, name: string) => {
    const decoy = world.start(world.members.length);
    const begun = Promise.withResolvers();
    decoy.peer.work("t", () => new Promise(() => begun.resolve()));
    const outcome = dispatch(by, "t", name);
    await world.until(begun.promise);
    return { outcome, decoy };
  };
  return { world, gate, serve, dispatch, strand };
}

const pairs = [
  ["isolated poison", "isolated healthy"],
  ["ordinary poison", "isolated healthy"],
  ["isolated healthy", "ordinary poison"],
  ["isolated healthy", "isolated poison"],
] as const;

test.each(pairs.flatMap((pair) => [1_500, 5_000].map((pauseMs) => [...pair, pauseMs] as const)))(
  "if an %s job with an overdue credit meets an %s job after %i ms, only the poison job fails",
  async (late, other, pauseMs) => {
    const { world, gate, serve, dispatch, strand } = await sceneOf(["t"], 2);
    serve();
    for (let slot = 0; slot < 2; slot++) void dispatch(1, "t", "gate");
    await world.run(500);
    const jobs = [];
    for (const [by, job] of [late, other].entries()) {
      const [kind, name] = job.split(" ") as [string, string];
      jobs.push({ by, name, stranded: kind === "isolated" ? await strand(by, name) : undefined });
    }
    const outcomes: Record<string, Promise<string>> = {};
    // So the dispatcher that will stall is first in the worker's line.
    for (const { by, name, stranded } of jobs) {
      stranded?.decoy.crash();
      outcomes[name] = stranded?.outcome ?? dispatch(by, "t", name);
      await world.run(2_000);
    }
    gate.resolve();
    await pause(world, 0, pauseMs);
    expect(await world.until(Promise.all([outcomes.poison, outcomes.healthy]))).toEqual(["gone", "resolved"]);
  },
);

test.each([1, 4])("a job survives a poison job of another topic on workers with %i slots", async (concurrency) => {
  const { world, serve, dispatch } = await sceneOf(["pictures", "mail"], concurrency);
  serve();
  const outcomes = [dispatch(0, "pictures", "poison"), dispatch(1, "mail", "healthy")];
  expect(await world.until(Promise.all(outcomes))).toEqual(["gone", "resolved"]);
});

test("an isolated job holds back the jobs of other topics for ten seconds at most", async () => {
  const { world, serve, dispatch, strand } = await sceneOf(["t"], 1);
  (await strand(0, "gate")).decoy.crash();
  await world.run(2_000);
  serve();
  const start = world.network.now;
  await world.until(world.sleep(500));
  world.peers[worker]!.work("mail", () => {});
  expect(await world.until(dispatch(1, "mail", ""))).toBe("resolved");
  expect(Math.floor((world.network.now - start) / 1_000)).toBe(10);
});
