/**
 * The overlay as a graph, with the measures of papers on overlays: clustering, shortest paths, degrees, and the reach
 * of a flood after a crash.
 */
import { type Random, sample } from "../../../src/protocol/core/random.ts";
import type { ExperimentWorld } from "./world.ts";

/** The neighbors of each peer, by number. Both sides know each link. */
export type Graph = readonly (readonly number[])[];

/** The graph of all running peers. It has only links that both sides know. */
export function graphOf({ peers }: ExperimentWorld): Graph {
  const numbers = new Map(peers.map(({ process }, index) => [process.core.self.contact.id, index]));
  const named = peers.map(({ process }) => {
    const others = process.core.neighbors().map(({ id }) => (id === undefined ? undefined : numbers.get(id)));
    return new Set(others.filter((other) => other !== undefined));
  });
  return named.map((others, index) => [...others].filter((other) => named[other]!.has(index)));
}

/** The clustering coefficient: the share of a peer's pairs of neighbors that are linked, averaged over all peers. */
export function clusteringOf(graph: Graph): number {
  const sets = graph.map((others) => new Set(others));
  let sum = 0;
  for (const others of graph) {
    const pairs = (others.length * (others.length - 1)) / 2;
    if (pairs === 0) continue;
    let linked = 0;
    for (const [index, one] of others.entries()) {
      for (const other of others.slice(index + 1)) if (sets[one]!.has(other)) linked++;
    }
    sum += linked / pairs;
  }
  return sum / graph.length;
}

/** The result of a flood from one peer. */
export interface Flood {
  readonly reached: number;
  /** Sum of the hops to all reached peers. */
  readonly hops: number;
  /** Hops to the most distant reached peer. */
  readonly lastHop: number;
}

/** Floods from one peer over shortest paths. `isThere` returns false for peers that do not take part. */
export function floodFrom(graph: Graph, start: number, isThere?: (peer: number) => boolean): Flood {
  const distances = new Int32Array(graph.length).fill(-1);
  const queue = [start];
  distances[start] = 0;
  let hops = 0;
  let lastHop = 0;
  for (const one of queue) {
    lastHop = distances[one]!;
    hops += lastHop;
    for (const other of graph[one]!) {
      if (distances[other]! >= 0 || isThere?.(other) === false) continue;
      distances[other] = lastHop + 1;
      queue.push(other);
    }
  }
  return { reached: queue.length, hops, lastHop };
}

/** Average and longest of the shortest paths from some peers to all others. */
export function pathsOf(graph: Graph, random: Random, samples: number): { average: number; longest: number } {
  const floods = sample(random, [...graph.keys()], samples).map((start) => floodFrom(graph, start));
  const pairs = floods.reduce((sum, { reached }) => sum + reached - 1, 0);
  const hops = floods.reduce((sum, flood) => sum + flood.hops, 0);
  return { average: hops / pairs, longest: Math.max(...floods.map(({ lastHop }) => lastHop)) };
}

/** Removes a share of the peers, and floods from random survivors. Returns the average share of survivors reached. */
export function reachedWithout(graph: Graph, goneShare: number, random: Random, samples: number): number {
  const gone = new Set(sample(random, [...graph.keys()], Math.round(graph.length * goneShare)));
  const survivors = [...graph.keys()].filter((peer) => !gone.has(peer));
  const starts = sample(random, survivors, samples);
  const reached = starts.map((start) => floodFrom(graph, start, (peer) => !gone.has(peer)).reached);
  return reached.reduce((sum, one) => sum + one, 0) / reached.length / survivors.length;
}

/** A random graph with the same degrees: half-links joined at random, without loops and double links. */
export function shuffledGraph(graph: Graph, random: Random): Graph {
  const halves = graph.flatMap((others, peer) => others.map(() => peer));
  const mixed = sample(random, halves, halves.length);
  const others = graph.map(() => new Set<number>());
  for (let i = 0; i + 1 < mixed.length; i += 2) {
    const [one, other] = [mixed[i]!, mixed[i + 1]!];
    if (one === other) continue;
    others[one]!.add(other);
    others[other]!.add(one);
  }
  return others.map((set) => [...set]);
}
