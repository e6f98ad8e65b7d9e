import { describe, expect, test } from "vitest";
import { joinAddress } from "../../../src/protocol/core/model/address.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { steadyLatency } from "../../../tools/lab/experiments/gossipsub.ts";
import { GossipsubCore, type GossipsubMessage } from "../../../tools/lab/experiments/gossipsub-core.ts";
import {
  clusteringOf,
  floodFrom,
  type Graph,
  pathsOf,
  reachedWithout,
  shuffledGraph,
} from "../../../tools/lab/experiments/overlay-graph.ts";
import { experimentNamed, experiments } from "../../../tools/lab/experiments/registry.ts";
import { experimentRow, row } from "../../../tools/lab/experiments/rows.ts";
import { ExperimentWorld } from "../../../tools/lab/experiments/world.ts";
import { lackOf } from "../../../tools/lab/table.ts";

describe("measures of a graph", () => {
  const ring: Graph = Array.from({ length: 10 }, (_, peer) => [(peer + 9) % 10, (peer + 1) % 10]);
  const complete: Graph = Array.from({ length: 5 }, (_, peer) => [0, 1, 2, 3, 4].filter((other) => other !== peer));

  test("clustering is correct when none, some or all of a node's neighbors are linked", () => {
    expect(clusteringOf(ring)).toBe(0);
    expect(clusteringOf(complete)).toBe(1);
    // A triangle with a tail: 1/3 at the corner with the tail, 1 at two, nothing at the end.
    expect(clusteringOf([[1, 2, 3], [0, 2], [0, 1], [0]])).toBeCloseTo((1 / 3 + 1 + 1) / 4);
  });

  test("path lengths match the known values for a ring", () => {
    const { average, longest } = pathsOf(ring, seededRandom(1), 10);
    expect(average).toBeCloseTo((2 * (1 + 2 + 3 + 4) + 5) / 9);
    expect(longest).toBe(5);
    expect(floodFrom(ring, 3, (peer) => peer !== 5 && peer !== 1)).toEqual({ reached: 3, hops: 2, lastHop: 1 });
  });

  test("after node failures, a flood reaches all of a complete graph, but only part of a ring", () => {
    expect(reachedWithout(complete, 0.4, seededRandom(1), 5)).toBe(1);
    const left = reachedWithout(ring, 0.5, seededRandom(1), 5);
    expect(left).toBeGreaterThan(0);
    expect(left).toBeLessThan(1);
  });

  test("random rewiring raises no node's degree, and loses few links", () => {
    const large: Graph = Array.from({ length: 500 }, (_, peer) => [1, 2, 498, 499].map((step) => (peer + step) % 500));
    const mixed = shuffledGraph(large, seededRandom(1));
    expect(Math.max(...mixed.map((others) => others.length))).toBe(4);
    expect(mixed.flat().length).toBeGreaterThan(0.98 * large.flat().length);
    expect(clusteringOf(large)).toBeGreaterThan(0.4);
    expect(clusteringOf(mixed)).toBeLessThan(0.05);
    for (const [peer, others] of mixed.entries()) for (const other of others) expect(mixed[other]).toContain(peer);
  });
});

describe("GossipSub's mesh", () => {
  test("forwards new messages to all mesh peers except the sender, and requests missing ones", () => {
    const sent: [number, GossipsubMessage][] = [];
    const delivered: number[] = [];
    const core = new GossipsubCore(0, [1, 2, 3, 4, 5, 6, 7, 8], seededRandom(1), {
      post: (to, message) => sent.push([to, message]),
      delivered: (id) => delivered.push(id),
    });
    core.start(0);
    core.wake(core.nextWake);
    expect(core.degree).toBe(6);
    const grafts = sent.splice(0);
    expect(new Set(grafts.map(([, { type }]) => type))).toEqual(new Set(["graft"]));
    const mesh = grafts.map(([to]) => to);
    core.receive(3_000, 0, { type: "publish", from: mesh[0]!, ids: [7] });
    core.receive(3_000, 0, { type: "publish", from: mesh[1]!, ids: [7] });
    expect(
      sent
        .splice(0)
        .map(([to]) => to)
        .sort(),
    ).toEqual(mesh.slice(1).sort());
    expect(delivered).toEqual([7]);
    core.receive(3_000, 0, { type: "ihave", from: 8, ids: [7, 9] });
    expect(sent.splice(0)).toEqual([[8, { type: "iwant", from: 0, ids: [9] }]]);
    core.receive(3_000, 0, { type: "iwant", from: 8, ids: [7, 9] });
    expect(sent.splice(0)).toEqual([[8, { type: "publish", from: 0, ids: [7] }]]);
    core.receive(3_000, 0, { type: "prune", from: mesh[0]!, ids: [] });
    expect(core.degree).toBe(5);
  });

  test("packets between two addresses always take the same time, both ways, within the bounds", () => {
    const draw = steadyLatency(1);
    const addresses = Array.from({ length: 40 }, (_, index) => joinAddress(`10.0.0.${index}`, 6000)!);
    const drawn = addresses.flatMap((from) => addresses.map((to) => draw(seededRandom(1), from, to)));
    const turned = addresses.flatMap((from) => addresses.map((to) => steadyLatency(1)(seededRandom(2), to, from)));
    expect(turned).toEqual(drawn);
    expect(Math.min(...drawn)).toBeGreaterThanOrEqual(10);
    expect(Math.max(...drawn)).toBeLessThanOrEqual(150);
    const average = drawn.reduce((sum, one) => sum + one, 0) / drawn.length;
    expect(Math.abs(average - 80)).toBeLessThan(8);
  });
});

describe("rows", () => {
  test("a figure can be better when it is lower, higher, or closer to a target", () => {
    const met = (values: number[], goal: Parameters<typeof row>[3]) => row("f", 1, values, goal).met;
    expect(met([1, 2, 9], { goal: 2 })).toBe(true);
    expect(met([1, 2, 9], { goal: 2, goalOfWorst: 8 })).toBe(false);
    expect(met([1, 0.9], { goal: 0.95, isShare: true })).toBe(false);
    expect(met([10.4], { goal: 10, within: 0.05 })).toBe(true);
    expect(met([9.4], { goal: 10, within: 0.05 })).toBe(false);
    expect(met([Number.NaN], { goal: 10 })).toBe(false);
    expect(met([1], { goal: null })).toBe(null);
  });

  test("a missing value ranks worst", () => {
    expect(row("f", 1, [3, Number.NaN, 1, 2], { goal: null })).toMatchObject({ median: 3, p99: Number.NaN });
    expect(row("f", 1, [1, Number.NaN, 3, 2], { goal: null, isShare: true })).toMatchObject({
      median: 1,
      p99: Number.NaN,
    });
  });

  test("a non-finite figure is reported in words, because JSON would turn it into null", () => {
    const of = (...values: number[]) => lackOf(experimentRow("e", "f", 1_000, values, { goal: null }));
    expect(of(1, 2, 3)).toBeUndefined();
    expect(of(1, Number.NaN)).toBe("f of 1,000 peers has no value in one run at least");
    expect(of(1, Number.POSITIVE_INFINITY)).toBe("f of 1,000 peers never came about in one run at least");
  });

  test("a row has every field, in a readable order", () => {
    const one = experimentRow("e", "f", 3, [1], { goal: 1, published: 2, source: "s" });
    expect(JSON.stringify(one)).toBe(
      '{"experiment":"e","figure":"f","peers":3,"runs":1,"median":1,"p99":1,"published":2,"source":"s","goal":1,"met":true}',
    );
    expect(experimentRow("e", "f", 3, [1], { goal: null })).toMatchObject({
      published: null,
      source: null,
      goal: null,
    });
  });

  test("each experiment has a unique name, sizes, runs and kinds", () => {
    expect(new Set(experiments.map(({ name }) => name)).size).toBe(experiments.length);
    for (const { peers, runs, kinds } of experiments) {
      expect(peers.length).toBeGreaterThan(0);
      expect(runs).toBeGreaterThan(0);
      expect(kinds.length).toBeGreaterThan(0);
    }
    expect(experimentNamed("nothing")).toBeUndefined();
  });
});

describe("the network of an experiment", () => {
  test("keeps the delivery records of killed peers", () => {
    const world = new ExperimentWorld(1);
    world.grow(12, { settleMs: 2_000 });
    for (let i = 0; i < 20; i++) {
      world.publish(world.any());
      world.network.run(100);
    }
    world.network.run(2_000);
    const before = world.copies();
    expect(before.delivered).toBe(11 * 20);
    world.kill(world.any());
    world.killShare(0.5);
    expect(world.copies()).toEqual(before);
  });
});
