/** The sliders that change a scenario of the playground. */
import type { LatencyModel, Scenario, ScenarioParts } from "../../src/sim/scenario/scenario.ts";

/** A slider that changes one value of the scenario. */
export interface Slider {
  readonly name: string;
  readonly label: string;
  readonly hint: string;
  /** The values to choose from, ascending. */
  readonly values: readonly number[];
  readonly unit: string;
  get(scenario: Scenario): number;
  set(scenario: Scenario, value: number): ScenarioParts;
}

/** All sliders. */
export const sliders: readonly Slider[] = [
  {
    name: "peers",
    label: "Peers",
    hint: "How many peers start",
    values: [5, 10, 20, 30, 40, 60, 80, 120, 200, 300, 500, 1_000],
    unit: "",
    get: ({ peers }) => peers,
    set: (_scenario, peers) => ({ peers, joinEveryMs: Math.min(50, Math.max(1, Math.floor(2_000 / peers))) }),
  },
  {
    name: "view",
    label: "Neighbors",
    hint: "How many neighbors each peer has, at most",
    values: [2, 3, 4, 5, 6, 7, 8],
    unit: "",
    get: ({ config }) => config.overlay?.activeViewMax ?? 5,
    set: ({ config }, activeViewMax) => ({ config: { ...config, overlay: { ...config.overlay, activeViewMax } } }),
  },
  {
    name: "loss",
    label: "Loss",
    hint: "Share of packets that get lost. TCP sends them again, so that messages arrive late",
    values: [0, 1, 2, 5, 10, 20, 30],
    unit: "%",
    get: ({ network }) => Math.round(100 * network.lossRate),
    set: ({ network }, percent) => ({ network: { ...network, lossRate: percent / 100 } }),
  },
  {
    name: "latency",
    label: "Latency",
    hint: "Usual time of a packet from one peer to another. Each takes between half and one and a half times as long",
    values: [2, 5, 10, 20, 30, 50, 75, 100, 150, 200, 300],
    unit: "ms",
    get: ({ network }) => Math.round(medianOf(network.latency)),
    set: ({ network }, ms) => ({
      network: { ...network, latency: { kind: "uniform", minMs: Math.ceil(ms / 2), maxMs: Math.round(1.5 * ms) } },
    }),
  },
  {
    name: "probe",
    label: "Probe interval",
    hint: "How long a neighbor may be silent before it is asked whether it is alive",
    values: [250, 500, 1_000, 2_000, 5_000, 13_000],
    unit: "ms",
    get: ({ config }) => config.links?.probeIntervalMs ?? 1_000,
    set: ({ config }, probeIntervalMs) => ({
      config: {
        ...config,
        links: {
          ...config.links,
          probeIntervalMs,
          probeTimeoutMs: Math.round(0.6 * probeIntervalMs),
          unresponsiveMaxMs: 6 * probeIntervalMs,
        },
      },
    }),
  },
];

/** The median time of a packet, one way, in milliseconds. */
export function medianOf(model: LatencyModel): number {
  switch (model.kind) {
    case "constant":
      return model.ms;
    case "uniform":
      return (model.minMs + model.maxMs) / 2;
    case "normal":
      return model.meanMs;
    case "log-normal":
      return model.medianMs;
    case "regions": {
      const all = model.ms.flat().sort((a, b) => a - b);
      return all[Math.floor(all.length / 2)] ?? 1;
    }
  }
}
