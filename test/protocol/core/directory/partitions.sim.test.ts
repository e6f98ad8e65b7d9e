import { describe, expect, test } from "vitest";
import { type PartitionEvent, Partitions } from "../../../../src/protocol/core/directory/partitions.ts";
import type { DirectoryTable } from "../../../../src/protocol/core/directory/table.ts";
import type { Contact, PeerId } from "../../../../src/protocol/core/model/identity.ts";
import { IdleDetector } from "../../../../src/protocol/core/timing/idle-detector.ts";
import { runScenario } from "../../../../src/sim/scenario/run.ts";
import { scenario } from "../../../../src/sim/scenario/scenario.ts";
import { ExperimentWorld } from "../../../../tools/lab/experiments/world.ts";
import { partIo } from "../../../support/component/context.ts";
import { idOf } from "../../../support/numbered.ts";
import { regression } from "../../../support/regressions.ts";
import { seededRuns } from "../../../support/seeded.ts";

/** One peer's partition detection, and its events with their times. */
function scene(table: Partial<DirectoryTable> = {}, ownId = idOf(4), idleDetector = new IdleDetector()) {
  const told: [type: PartitionEvent["type"], at: number][] = [];
  const part = partIo<PartitionEvent>((now, { type }) => void told.push([type, now]));
  const partitions = new Partitions(ownId, table as DirectoryTable, idleDetector, part.io);
  return { partitions, told, ...part };
}

describe("a pulse", () => {
  test("the present peer with the lowest id sends a pulse every 10 s, or every 40 s while idle", () => {
    const table = {
      records: () => [5, 3, 4].map((number) => ({ id: idOf(number) })),
      isPresent: (one: PeerId) => one !== idOf(3),
    } as unknown as DirectoryTable;
    const idleDetector = new IdleDetector();
    idleDetector.markActive(0);
    const [third, fourth, fifth] = [3, 4, 5].map((number) => scene(table, idOf(number), idleDetector));
    fourth!.partitions.start(1_000);
    expect(fourth!.io.timers.get("send-pulse").at).toBe(11_000);
    expect(fourth!.partitions.isPulseDue(11_000)).toBe(true);
    expect(fourth!.io.timers.get("send-pulse").at).toBe(21_000);
    expect(fifth!.partitions.isPulseDue(11_000)).toBe(false);
    expect(third!.partitions.isPulseDue(11_000)).toBe(true);
    expect(fourth!.partitions.isPulseDue(31_000)).toBe(true);
    expect(fourth!.io.timers.get("send-pulse").at).toBe(71_000);
  });

  test("the pulse reaches all peers without an application event", () => {
    const told: string[] = [];
    const world = new ExperimentWorld(3, {}, { told: (_index, { type }) => told.push(type) });
    world.grow(12, { settleMs: 30_000 });
    const cores = world.peers.map(({ process }) => process.core);
    const lowest = cores.map(({ self }) => self.contact.id).sort()[0]!;
    const before = cores.map((core) => core.peer(lowest)!.incarnation);
    told.length = 0;
    world.network.run(41_000);
    const after = cores.map((core) => core.peer(lowest)!.incarnation);
    expect(new Set(after).size).toBe(1);
    for (const [index, incarnation] of after.entries()) expect(incarnation - before[index]!).toBeGreaterThanOrEqual(1);
    expect(told.filter((type) => ["join", "update", "suspect", "alive", "dead", "leave"].includes(type))).toEqual([]);
  });
});

describe("partitions that know of each other and have no link between them", () => {
  test("a partition is detected after three digest mismatches in a row without a local change", () => {
    const { partitions, told } = scene({ changedAt: 0 });
    const compare = (isSame: boolean, ...times: number[]) => {
      for (const now of times) partitions.onDigestCompared(now, {} as Contact, isSame);
    };
    compare(false, 1_000, 2_000, 2_900);
    expect(told).toEqual([]);
    compare(false, 4_000, 6_000, 8_000);
    expect(told).toEqual([["partition-found", 8_000]]);
    compare(false, 10_000, 12_000);
    compare(true, 13_000);
    compare(false, 14_000, 16_000);
    expect(told).toHaveLength(1);
  });

  seededRuns("partitions heal after many peers have joined at once without a seed", 3, (randomSeed) => {
    const storm = scenario({
      ...{ randomSeed, peers: 32, seeds: 0, joinEveryMs: 5, forMs: 20_000, calmMs: 10_000 },
      network: { latency: { kind: "uniform", minMs: 10, maxMs: 50 }, lossRate: 0.05 },
      workload: { everyMs: 0, bytes: 0, from: "random" },
    });
    expect(runScenario(storm).violations.filter(({ promise }) => promise === "overlay connected")).toEqual([]);
  });
});

describe("a peer that only a seed knows", () => {
  test("a peer that only a seed knows is dialed seconds later, unless the member list has it by then", () => {
    const present = new Set<PeerId>();
    const { partitions, told, run } = scene({ isPresent: (one: PeerId) => present.has(one), present: 2 });
    const contacts = [7, 8].map((number) => ({ id: idOf(number) }) as Contact);
    partitions.onSeedContacts(0, contacts);
    present.add(idOf(7));
    run(60_000);
    expect(told.map(([type]) => type)).toEqual(["partition-found"]);
    expect(told[0]![1]).toBeGreaterThanOrEqual(5_000);
  });
});

test("no peers remain in an isolated clique after a partition heals", () => {
  expect(runScenario(regression("clique-after-partition")).violations).toEqual([]);
});
