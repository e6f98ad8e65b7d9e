/**
 * Draws random scenarios, each from one random seed: the network, its faults, and its messages.
 *
 * Each run leaves some kinds of faults out, because one fault can hide the effect of another. This is swarm testing
 * (Groce et al., ISSTA 2012).
 */

import { checkNames } from "../../peer/api/options/option-names.ts";
import { type Random, sample, seededRandom } from "../../protocol/core/random.ts";
import { worldRegions } from "./latency.ts";
import { misdeeds } from "./model.ts";
import {
  at,
  type Bandwidth,
  bandwidth,
  clog,
  corrupt,
  count,
  crash,
  cut,
  type Fault,
  freeze,
  heal,
  join,
  type LatencyModel,
  leave,
  loss,
  type NetworkModel,
  overload,
  partition,
  publish,
  redial,
  restart,
  type Scenario,
  type Step,
  scenario,
  share,
  slow,
  suspend,
  these,
} from "./scenario.ts";

/** Limits for random scenarios. */
export interface SwarmLimits {
  /** Maximum number of peers at the start. Default: 24. */
  readonly peersMax?: number;
  /**
   * Names of faults to remove from the drawn scenario. The rest of the scenario stays the same, except that removing
   * `overload` also turns off simulated CPU time. Default: none.
   */
  readonly without?: readonly string[];
}

type Kind = (random: Random) => readonly Fault[];

const kinds: Readonly<Record<string, Kind>> = {
  crash: (random) => [crash(random.below(3) === 0 ? share(0.5) : count(1 + random.below(3)))],
  restart: (random) => [
    restart(1 + random.below(3), {
      identity: oneOf(random, ["same", "same", "new"]),
      address: oneOf(random, ["same", "same", "new"]),
      clockBackMs: oneOf(random, [0, 0, 0, 3_600_000]),
    }),
  ],
  freeze: (random) => [freeze(count(1 + random.below(3)), 200 + random.below(20_000))],
  jump: (random) => [{ do: "jump", who: count(1), byMs: 1 + random.below(120_000) }],
  partition: (random) => [partition(share((1 + random.below(5)) / 10))],
  cut: (random) => [cut(count(1 + random.below(2)), share(oneOf(random, [0.3, 1])))],
  heal: () => [heal()],
  loss: (random) => [loss((1 + random.below(40)) / 100, 1_000 + random.below(15_000))],
  deafen: (random) => [loss(oneOf(random, [0.5, 0.8, 1]), 1_000 + random.below(20_000), count(1))],
  latency: (random) => [{ do: "latency", latency: drawLatency(random, 400), forMs: 1_000 + random.below(10_000) }],
  reset: (random) => [{ do: "reset", who: count(1 + random.below(3)) }],
  join: (random) => [join(1 + random.below(4))],
  leave: (random) => [leave(count(1 + random.below(2)))],
  burst: (random) => [{ do: "publish", who: count(1), messages: 1 + random.below(300), bytes: drawBytes(random) }],
  tag: () => [{ do: "tag", who: count(2) }],
  corrupt: (random) => [corrupt(count(1), oneOf(random, misdeeds))],
  clog: (random) => [clog(count(1 + random.below(3)), 200 + random.below(15_000))],
  "clog ways": (random) => [clog(share(oneOf(random, [0.3, 1])), 200 + random.below(8_000), count(1))],
  suspend: (random) => [suspend(count(1 + random.below(2)), 2_000 + random.below(40_000))],
  slow: (random) => [slow(count(1 + random.below(2)), oneOf(random, [0.5, 2, 10, 50]), 1_000 + random.below(15_000))],
  bandwidth: (random) => [
    bandwidth(drawBandwidth(random), 1_000 + random.below(15_000), oneOf(random, [undefined, count(1), share(0.3)])),
  ],
  redial: (random) => [redial(oneOf(random, [count(1), count(3), share(1)]))],
};

const faultNames =
  "bandwidth clog corrupt crash cut freeze heal join jump latency leave loss overload partition publish redial reset restart slow suspend tag";

/** The names of all faults that random scenarios can have. */
export const swarmNames: readonly string[] = [...faultNames.split(" "), ...misdeeds];

/** At most one in this many peers is corrupted. */
const corruptShare = 6;

/** One in this many scenarios simulates CPU time. These take longer to run. */
const overloadShare = 5;

/**
 * Draws a scenario. Within one version of the package, the same random seed always gives the same one. One in five
 * simulates CPU time and overload. `without` also takes the names of hostile behaviors.
 */
export function swarmScenario(randomSeed: number, limits: SwarmLimits = {}): Scenario {
  checkNames(limits, { peersMax: true, without: true });
  const { peersMax = 24, without = [] } = limits;
  const plain = drawScenario(randomSeed, peersMax);
  // A separate generator, so that these draws don't change the scenarios without overload.
  const random = seededRandom(randomSeed * 211 + 5);
  const drawn = random.below(overloadShare) === 0 && !without.includes("overload") ? overloaded(plain, random) : plain;
  const isLeftOut = (step: Step) =>
    without.includes(step.do) || (step.do === "corrupt" && without.includes(step.misdeed));
  return { ...drawn, steps: drawn.steps.filter((step) => !isLeftOut(step)) };
}

/** Changes a scenario so that its peers run on few cores, with bursts of load and of competing programs. */
function overloaded(plain: Scenario, random: Random): Scenario {
  const cores = oneOf(random, [1, 1, 2, "each"] as const);
  // A false death is tolerated for a while after any other fault, so half of these runs have no other faults.
  const isPure = random.below(2) === 0;
  // Simulating CPU time makes each event more expensive, so these runs are shorter.
  const forMs = Math.min(plain.forMs, isPure ? 20_000 : 30_000);
  // Leave out hostile peers: they never stop, which would disable the check that the network recovers.
  const steps = isPure ? [] : plain.steps.filter((step) => step.do !== "corrupt" && step.atMs < forMs);
  for (let left = 1 + random.below(3); left > 0; left--) {
    const atMs = random.below(forMs - 2_000);
    const lastsMs = 1_000 + random.below(Math.min(10_000, forMs - atMs - 1_000));
    const who = cores === "each" ? oneOf(random, [undefined, count(1), share(0.3)]) : undefined;
    const programs = overload(oneOf(random, [8, 32, 128, 512]), lastsMs, who);
    const burst = publish(share(oneOf(random, [0.3, 1])), 1 + random.below(8), oneOf(random, [64, 1_000]));
    steps.push(at(atMs, random.below(3) === 0 ? burst : programs));
  }
  const joinEveryMs = oneOf(random, [0, 0, plain.joinEveryMs]);
  return scenario({ ...plain, processors: { cores }, joinEveryMs, forMs, steps });
}

function drawScenario(randomSeed: number, peersMax: number): Scenario {
  const random = seededRandom(randomSeed * 7_919 + 13);
  const peers = 2 + random.below(Math.max(1, peersMax - 1));
  const names = Object.keys(kinds);
  const chosen = sample(random, names, 1 + random.below(names.length));
  const forMs = 10_000 + random.below(80_000);
  const steps: Step[] = [];
  const faults = random.below(24);
  // The guarantees hold for honest peers only while few peers are corrupted.
  let corruptLeft = Math.floor(peers / corruptShare);
  for (let i = 0; i < faults; i++) {
    const kind = kinds[chosen[random.below(chosen.length)]!]!;
    const atMs = 1_000 + random.below(forMs - 1_000);
    for (const fault of kind(random)) if (fault.do !== "corrupt" || corruptLeft-- > 0) steps.push(at(atMs, fault));
  }
  const ways = seededRandom(randomSeed * 31 + 7);
  // With a threshold near the network's size, deaths and joins switch between direct fan-out and trees, and peers
  // disagree about which to use.
  const straightPeersMax = oneOf(ways, [undefined, 0, peers - 1 + ways.below(3)]);
  if (peers > 2 && ways.below(3) === 0) steps.push(...deathInMidSend(ways, peers, forMs));
  return scenario({
    name: `swarm ${randomSeed}`,
    randomSeed,
    peers,
    seeds: oneOf(random, [1, 3, 3, 5]),
    joinEveryMs: oneOf(random, [0, 5, 50, 300]),
    forMs,
    network: { ...drawNetwork(random), ...drawUndialable(seededRandom(randomSeed * 101 + 3)) },
    workload: {
      everyMs: oneOf(random, [0, 50, 200, 1_000]),
      bytes: drawBytes(random),
      from: oneOf(random, ["random", "one"]),
      atOnceMax: 9,
      // A separate generator, so that this draw does not shift the others.
      shareEveryMs: oneOf(seededRandom(randomSeed), [0, 50, 200, 1_000]),
      unretainedEveryMs: oneOf(ways, [0, 100, 500]),
    },
    config: {
      ...(straightPeersMax === undefined ? {} : { broadcast: { straightPeersMax } }),
      ...oneOf(random, [
        {},
        {},
        { history: { retainedMax: 50, retainedPerOriginMax: 20 } },
        { history: { retainedMaxAgeMs: 5_000 } },
        { overlay: { activeViewMax: 3, passiveViewMax: 6 } },
      ]),
    },
    steps,
  });
}

/** A publisher crashes after it has sent a burst to its subscribers, but before it has sent it to the other peers. */
function deathInMidSend(random: Random, peers: number, forMs: number): Step[] {
  const who = these(1 + random.below(peers));
  const atMs = 3_000 + random.below(forMs - 4_000);
  return [
    // The first message makes the publisher learn who subscribes.
    at(atMs - 1_000, publish(who, 1, 64)),
    at(atMs, publish(who, 1 + random.below(10), drawBytes(random))),
    at(atMs + 1 + random.below(250), crash(who)),
  ];
}

function drawNetwork(random: Random): NetworkModel {
  const latency = drawLatency(random, 60);
  const lossRate = oneOf(random, [0, 0, 0, 0.01, 0.05]);
  return random.below(4) === 0
    ? { latency, lossRate, bandwidth: { peerBytesPerS: oneOf(random, [1_250_000, 12_500_000]) } }
    : { latency, lossRate };
}

/** Takes a separate generator, so that this draw does not shift the others. */
function drawUndialable(random: Random): Pick<NetworkModel, "undialableShare"> {
  return random.below(4) === 0 ? { undialableShare: oneOf(random, [0.2, 0.4, 0.7]) } : {};
}

/** A limit of 5, 50 or 500 kB/s, for each link or for each peer. */
function drawBandwidth(random: Random): Bandwidth {
  const bytesPerS = oneOf(random, [5_000, 50_000, 500_000]);
  return oneOf(random, [{ linkBytesPerS: bytesPerS }, { peerBytesPerS: bytesPerS }]);
}

function drawLatency(random: Random, mostMs: number): LatencyModel {
  const ms = 1 + random.below(mostMs);
  return oneOf<LatencyModel>(random, [
    { kind: "constant", ms },
    { kind: "uniform", minMs: Math.ceil(ms / 5), maxMs: ms },
    { kind: "normal", meanMs: ms, deviationMs: ms / 4 },
    { kind: "log-normal", medianMs: Math.ceil(ms / 2), sigma: 0.5 },
    worldRegions,
  ]);
}

function drawBytes(random: Random): number {
  return oneOf(random, [0, 64, 1_000, 20_000]);
}

function oneOf<Value>(random: Random, values: readonly Value[]): Value {
  return values[random.below(values.length)]!;
}
