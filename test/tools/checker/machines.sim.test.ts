import { expect, test } from "vitest";
import { drawMachinePlan } from "../../../tools/checker/machines/draw-plan.ts";
import { ownMachineLibrary } from "../../../tools/checker/machines/library.ts";
import { simulateMachines } from "../../../tools/checker/machines/simulate.ts";

const plan = { ...drawMachinePlan(0), operations: [{ do: "restart", role: "leader", gapMs: 1_000 }] } as const;

test("a rolling restart of three machines keeps all guarantees, and its saved plan repeats the run", async () => {
  const { violations, history, coverage, shortLists } = await simulateMachines(plan);
  expect([violations, shortLists]).toEqual([[], []]);
  expect(coverage.checked).toBeGreaterThan(0.9 * coverage.confirmed);
  expect((await simulateMachines(JSON.parse(JSON.stringify(plan)))).history.lines).toEqual(history.lines);
});

test("a queue whose reads find nothing violates the model, and has lost its delayed jobs", async () => {
  const openQueue = async (peer, name) =>
    Object.assign(await ownMachineLibrary.openQueue(peer, name), { get: async () => undefined });
  const { violations } = await simulateMachines(plan, { ...ownMachineLibrary, openQueue });
  expect(new Set(violations.map(({ promise }) => promise))).toEqual(new Set(["like a single server", "no job lost"]));
});

test.each([0, 3_000])(
  "a partition %i ms after the start of a third machine does not suspend the model",
  async (afterMs) => {
    const faults = [{ do: "partition", roles: ["leader"], afterMs, forMs: 8_000 }] as const;
    const grow = { do: "grow", to: 3, first: "before", role: "leader", gapMs: 0, faults } as const;
    const { violations, history } = await simulateMachines({ ...plan, machines: 2, operations: [grow] });
    expect([violations, excusesIn(history)]).toEqual([[], ["repeats"]]);
  },
);

test("a replica whose clock an old message has set back before its first snapshot starts no job early", async () => {
  const faults = [
    { do: "cut", roles: ["newest"], afterChanges: 1, afterMs: 0, forMs: 20_000 },
    { do: "cut", roles: ["follower", "previous"], afterChanges: 3, afterMs: 10, forMs: 20_000 },
  ] as const;
  const operations = [
    { do: "grow", gapMs: 0, role: "leader", faults, to: 3, first: "after" },
    { do: "reboot", gapMs: 50, role: "follower", how: "drain", lags: true, losesDisk: true },
  ] as const;
  const settings = { randomSeed: 731_700_086, latencyMaxMs: 10, syncMaxMs: 1, machines: 1 };
  const { violations } = await simulateMachines({
    ...settings,
    seeds: 0,
    contacts: 0,
    slots: [],
    steps: [],
    operations,
  });
  expect(violations).toEqual([]);
});

const common = { role: "leader", gapMs: 50 } as const;
const evict = { do: "evict", ...common, third: "drain", rounds: 2, keepsDisk: false, aim: "drain" } as const;
const excusesIn = ({ lines }) =>
  lines.flatMap((line) => /^excused from now on: (\w+)/.exec(line.text ?? "")?.[1] ?? []);

test("evictions after a long absence reach lists of one and two voters, which excuse nothing", async () => {
  const { violations, history, shortLists } = await simulateMachines({ ...plan, neighbors: 1, operations: [evict] });
  expect([violations, shortLists, excusesIn(history)]).toEqual([[], [1, 2], []]);
});

test("a recovery from drained disks excuses only the loss of later jobs", async () => {
  const comeback = { do: "comeback", ...common, successors: "gone", isDaysLater: false } as const;
  const operations = [{ do: "blue-green", ...common }, comeback] as const;
  expect((await simulateMachines({ ...plan, operations })).violations).toEqual([]);
  const recoverQueue = async (queue) => {
    const result = await ownMachineLibrary.recoverQueue!(queue);
    await queue.remove("job-0");
    return result;
  };
  const { violations } = await simulateMachines({ ...plan, operations }, { ...ownMachineLibrary, recoverQueue });
  expect(violations).toMatchObject([{ promise: "no job lost", message: "job-0 is gone" }]);
});

test.each([810_009, 810_022, 810_025, 810_030, 818_005])(
  "a named service keeps all guarantees with the seed %i",
  async (seed) => {
    expect((await simulateMachines(drawMachinePlan(seed))).violations).toEqual([]);
  },
);
