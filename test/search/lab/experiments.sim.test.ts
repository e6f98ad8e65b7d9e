import { describe, expect, test } from "vitest";
import { demersRun, demersTable } from "../../../tools/lab/experiments/demers.ts";
import type { ExperimentOptions } from "../../../tools/lab/experiments/experiment.ts";
import { lifeguardTarget } from "../../../tools/lab/experiments/lifeguard.ts";
import { experimentNamed, experiments } from "../../../tools/lab/experiments/registry.ts";
import type { ExperimentRow } from "../../../tools/lab/experiments/rows.ts";
import { addressOf } from "../../../tools/lab/experiments/world.ts";
import { seededRuns, statistically } from "../../support/seeded.ts";

/** The figures of a small network, by name. */
function measure(name: string, options: Partial<ExperimentOptions>): Map<string, ExperimentRow> {
  const experiment = experimentNamed(name)!;
  const { peers, kinds } = experiment;
  const all = { peers, kinds, runs: 1, randomSeed: 1, isFull: false, ...options };
  return new Map([...experiment.measure(all, () => {})].map((one) => [one.figure, one]));
}

describe("Demers' table", () => {
  test.each(Object.entries(demersTable))(
    "k = %s: residue, traffic and the last delay are the published ones",
    (k, table) => {
      const values = demersRun(1, 1_000, [Number(k)]);
      expect(Math.abs(values[`residue-k${k}`]! - table.residue) / table.residue).toBeLessThan(0.15);
      expect(Math.abs(values[`traffic-k${k}`]! - table.traffic) / table.traffic).toBeLessThan(0.05);
      expect(Math.abs(values[`last-delay-k${k}`]! - table.lastDelay) / table.lastDelay).toBeLessThan(0.05);
    },
  );

  test("is a target only at the published network size, and just a comparison at other sizes", () => {
    expect(measure("demers", { kinds: ["k1"] }).get("residue-k1")).toMatchObject({
      published: 0.18,
      goal: 0.18,
      met: true,
    });
    expect(measure("demers", { kinds: ["k1"], peers: [100] }).get("residue-k1")).toMatchObject({
      published: 0.18,
      goal: null,
      met: null,
    });
  });
});

describe("experiments in small networks", () => {
  test("hyparview: the overlay is connected, has five links per peer and a random graph's path lengths, and heals", () => {
    // With so few peers, the paths are 0 to 10 % longer than in a random graph, depending on the seed: take a median.
    const rows = measure("hyparview", { peers: [80], kinds: ["graph", "50%"], runs: 7 });
    const value = (figure: string) => rows.get(figure)!.median;
    expect(value("in-largest-part")).toBe(1);
    expect(value("degree")).toBeGreaterThan(4.7);
    expect(value("degree-5-share")).toBeGreaterThan(0.85);
    expect(value("shortest-path") / value("shortest-path-of-random-graph")).toBeCloseTo(1, 1);
    expect(value("flood-at-once-after-10%-crash")).toBeGreaterThan(0.95);
    expect(value("flood-at-once-after-80%-crash")).toBeLessThan(0.8);
    expect(value("flood-healed-after-50%-crash")).toBe(1);
    expect(value("message-at-once-after-50%-crash")).toBe(1);
    expect(rows.get("shortest-path")).toMatchObject({ published: 6.385, goal: null });
  });

  test("plumtree: one sender causes no redundant copies, while flooding the same links causes three", () => {
    const rows = measure("plumtree", { peers: [24], kinds: ["steady", "80%"] });
    expect(rows.get("rmr-steady-sender")).toMatchObject({ published: 0, met: true });
    expect(rows.get("rmr-flood")!.median).toBeGreaterThan(2.5);
    expect(rows.get("rmr-flood")!.median).toBeLessThanOrEqual(3.3);
    expect(rows.get("last-hop-steady-sender")!.median).toBeLessThanOrEqual(rows.get("last-hop-flood")!.median + 2);
    expect(rows.get("first-message-after-80%-crash")!.met).toBe(true);
    expect(rows.get("all-retained-after-80%-crash")!.median).toBe(1);
  });

  test("gossipsub: its mesh sends five redundant payloads per peer, and Hearsay almost none", () => {
    const rows = measure("gossipsub", { peers: [150], kinds: ["gossipsub"] });
    // The mesh is of the same degree in networks of any size.
    expect(rows.get("rmr-gossipsub")!.median).toBeGreaterThan(5.216 * 0.95);
    expect(rows.get("rmr-gossipsub")!.median).toBeLessThan(5.216 * 1.05);
    expect(rows.get("ihave-per-message-gossipsub")!.median).toBeCloseTo(1.984, 0);
    expect(rows.get("reached-gossipsub")!.median).toBe(1);
    const ours = measure("gossipsub", { peers: [40], kinds: ["hearsay"], runs: 3 });
    expect(ours.get("rmr-hearsay")!.median).toBeLessThan(0.05);
    expect(ours.get("reached-hearsay")!.met).toBe(true);
  });

  seededRuns(
    "maelstrom: a settled network meets both parts of the challenge, with its defaults and tuned",
    6,
    (randomSeed) => {
      const rows = measure("maelstrom", { randomSeed, kinds: ["defaults", "tuned"] });
      const unmet = [...rows.values()].filter(({ met }) => met === false);
      expect(unmet.filter(({ figure }) => !figure.includes("max-latency"))).toEqual([]);
      expect(rows.get("3e-messages-per-operation-defaults")).toMatchObject({ peers: 25, published: 20, goal: 20 });
      const cost = (kind: string) => rows.get(`3d-messages-per-operation-${kind}`)!.median;
      // 24 deliveries for every other operation are the least there can be.
      expect(cost("tuned")).toBeGreaterThan(12);
      expect(cost("tuned")).toBeLessThan(cost("defaults"));
      expect(rows.get("reached-everybody-tuned")!.median).toBe(1);
      // No reader can notice a delivery that is later than the last one; over three hops it takes 300 ms.
      expect(rows.get("3d-max-latency-ms-tuned")!.median).toBeLessThanOrEqual(
        rows.get("max-last-delivery-ms-tuned")!.median,
      );
      expect(rows.get("median-last-delivery-ms-tuned")!.median).toBeGreaterThanOrEqual(200);
      statistically(() => expect(unmet).toEqual([]));
    },
    // With infrequent anti-entropy, one run in sixteen has a message that is later than the limit.
    { share: 0.8 },
  );

  test.each(experiments.filter(({ ownSize, kinds }) => ownSize(kinds[0]!) === undefined).map(({ name }) => name))(
    "%s: every figure has a value at the smallest allowed network size",
    (name) => {
      const { kinds, ownSize, leastPeers } = experimentNamed(name)!;
      // Skip `loss`: its simulated hour would show no more than a minute with deaths does.
      for (const kind of kinds.filter((one) => ownSize(one) === undefined && one !== "loss")) {
        for (const randomSeed of [1, 2]) {
          const rows = [...measure(name, { peers: [leastPeers(kind)], kinds: [kind], randomSeed }).values()];
          expect(rows.length).toBeGreaterThan(0);
          expect(rows.filter(({ median }) => !Number.isFinite(median))).toEqual([]);
        }
      }
    },
  );

  test("a network size is too small if no peer would survive", () => {
    const least = (name: string) => {
      const { kinds, leastPeers } = experimentNamed(name)!;
      return Object.fromEntries(kinds.map((kind) => [kind, leastPeers(kind)]));
    };
    const crashes = { "50%": 2, "80%": 3, "90%": 6, "95%": 11 };
    expect(least("broadcast")).toEqual({ steady: 3, ...crashes });
    expect(least("plumtree")).toEqual({ steady: 3, ...crashes });
    expect(least("hyparview")).toMatchObject({ graph: 11, "10%": 2, ...crashes });
    expect(() => measure("broadcast", { peers: [10], kinds: ["95%"] })).toThrow();
    expect(measure("hyparview", { peers: [10], kinds: ["graph"] }).get("flood-at-once-after-95%-crash")).toMatchObject({
      median: Number.NaN,
    });
  });

  test("each peer has a unique address, up to the largest allowed network", () => {
    expect(new Set(Array.from({ length: 100_000 }, (_, index) => addressOf(index))).size).toBe(100_000);
    expect(addressOf(99_999)).toBe("10.1.134.159:6000");
  });

  test("the same random seed gives the same figures", () => {
    const once = () => [...measure("gossipsub", { randomSeed: 7, peers: [30], kinds: ["gossipsub"] }).values()];
    expect(once()).toEqual(once());
  });

  test("lifeguard: SWIM's share is shown with the published one", () => {
    expect(lifeguardTarget("false-deaths-of-swim")).toMatchObject({ published: 0.02, goal: 0.01 });
    expect(lifeguardTarget("stalls-frozen-anywhere-swim")).toEqual({ goal: null });
  });
});
