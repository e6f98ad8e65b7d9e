/** What keeps a run of node-cron to one side of a partition. */
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { createTestNetwork, type TestNetworkOptions } from "../../../src/index.ts";
import { HearsayRunCoordinator, type RunCoordinatorOptions } from "../../../src/integrations/adapters/node-cron.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout"] }));
afterEach(() => void vi.useRealTimers());

async function start(where: TestNetworkOptions, optionsOf: (index: number) => RunCoordinatorOptions = () => ({})) {
  const network = await createTestNetwork({ latencyMs: [1, 3], ...where });
  onTestFinished(() => network.close());
  const coordinators = network.peers.map((peer, index) => new HearsayRunCoordinator(peer, optionsOf(index)));
  await network.advance(10_000);
  vi.advanceTimersByTime(1_000);
  /** What each process answers: whether it may run the task, or its error. */
  const ask = (key: string) =>
    network.until(Promise.all(coordinators.map((one) => one.shouldRun(key).catch((error: Error) => error.message))), {
      limitMs: 300_000,
    });
  return { network, coordinators, ask };
}

const runsIn = (answers: readonly unknown[]): number => answers.filter((answer) => answer === true).length;

test("several machines without directories need atLeast", async () => {
  await using network = await createTestNetwork({ peers: 1 });
  const [peer] = network.peers;
  expect(() => new HearsayRunCoordinator(peer!)).toThrow("Pass atLeast to HearsayRunCoordinator");
  expect(() => new HearsayRunCoordinator(peer!, { atLeast: 0 })).toThrow("atLeast must be an integer");
  expect(() => new HearsayRunCoordinator(peer!, { atleast: 1 } as never)).toThrow("no option atleast");
  new HearsayRunCoordinator(peer!, { atLeast: 1 });
});

test.each([
  ["three directories", { dataDir: ["a", "b", "c"] }, {}, /hearsay\/leaders/],
  ["atLeast: 2", { peers: 3 }, { atLeast: 2 }, /fewer than 2 processes/],
])("with %s, only the majority runs a task, and the other side says why", async (_what, where, options, why) => {
  const { network, ask } = await start(where, () => options);
  for (const key of ["a", "b", "c"]) expect(runsIn(await ask(key))).toBe(1);
  network.partition([network.peers[0]!]);
  await network.advance(200_000);
  const [cutOff, ...majority] = await ask("during");
  expect([cutOff, runsIn(majority)]).toEqual([expect.stringMatching(why), 1]);
  network.heal();
  await network.advance(90_000);
  expect(runsIn(await ask("after"))).toBe(1);
});

test("runs that are due as a partition begins and ends take place once", async () => {
  const { network, coordinators } = await start({ dataDir: ["a", "b", "c"] });
  const runs: Promise<unknown[]>[] = [];
  for (let second = 0; second < 60; second++) {
    if (second === 5) network.partition([network.peers[0]!]);
    if (second === 40) network.heal();
    await network.advance(500);
    runs.push(Promise.all(coordinators.map((one) => one.shouldRun(`run ${second}`).catch(() => false))));
    await network.advance(500);
  }
  const answers = await network.until(Promise.all(runs), { limitMs: 300_000 });
  expect(answers.map(runsIn)).toEqual(answers.map(() => 1));
});

test("a process that can't reach the store leaves its runs to one that needs none, and can drain", async () => {
  const { network, coordinators, ask } = await start({ seeds: 1, dataDir: ["a", "b"] }, (index) =>
    index === 0 ? {} : { atLeast: 1 },
  );
  for (const key of ["a", "b", "c", "d"]) expect((await ask(key))[1]).toBe(true);
  const waiting = coordinators[0]!.shouldRun("last");
  await network.advance(100);
  await network.until(network.peers[0]!.drain({ timeoutMs: 10_000 }));
  expect(await waiting).toBe(false);
});

test("new machines do not catch up on the runs from before their deployment was complete", async () => {
  const { network, coordinators } = await start({ seeds: 1, dataDir: ["b", "c"] });
  const early = coordinators.map((one) => one.shouldRun("early").catch(() => false));
  await network.advance(10_000);
  network.addPeer({ dataDir: "a" });
  await network.advance(10_000);
  const late = coordinators.map((one) => one.shouldRun("late"));
  const answers = await network.until(Promise.all([Promise.all(early), Promise.all(late)]));
  expect(answers.map(runsIn)).toEqual([0, 1]);
});
