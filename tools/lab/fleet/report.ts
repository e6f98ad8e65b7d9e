/** The figures of a simulated fleet. */
import type { VirtualPeer } from "../../../src/sim/virtual-peer.ts";
import { type Call, isResponder } from "./load.ts";
import type { Counts } from "./world.ts";

/** What happened within a span of time. Counts are those of the whole fleet. */
export interface Span extends Omit<Counts, "busyMs" | "upkeepMs" | "upkeepFrames"> {
  /** Since the start of the peers. */
  readonly fromMs: number;
  readonly toMs: number;
  /** CPU time of all peers, in percent of one core. */
  readonly corePercent: number;
  /** The frames and CPU time spent on anything but application messages, per peer and second. */
  readonly upkeepFramesPerS: number;
  readonly upkeepMsPerS: number;
  /** The delays of the calls that were made in this span, by kind. */
  readonly delays: Readonly<Record<string, { readonly p50Ms: number; readonly p99Ms: number }>>;
}

/** The links at the end of the load. */
export interface Links {
  readonly mean: number;
  readonly most: number;
  /** Links other than those between neighbors, a caller and a responder, or the two ends of a `live` message. */
  readonly stray: number;
}

/** The counts at a moment. `atMs`: since the start of the peers. */
export interface Sample extends Counts {
  readonly atMs: number;
}

/** The figures between two moments. The times of the calls count from the start of the peers, too. */
export function spanOf(from: Sample, to: Sample, peers: number, calls: readonly Call[]): Span {
  const seconds = Math.max(1, to.atMs - from.atMs) / 1_000;
  const more = (name: Exclude<keyof Counts, "frames">) => to[name] - from[name];
  const frames = Object.entries(to.frames)
    .map(([type, count]): [string, number] => [type, count - (from.frames[type] ?? 0)])
    .filter(([, count]) => count > 0)
    .sort((a, b) => b[1] - a[1]);
  return {
    fromMs: from.atMs,
    toMs: to.atMs,
    corePercent: more("busyMs") / seconds / 10,
    upkeepFramesPerS: more("upkeepFrames") / seconds / peers,
    upkeepMsPerS: more("upkeepMs") / seconds / peers,
    dials: more("dials"),
    handshakes: more("handshakes"),
    signatures: more("signatures"),
    suspicions: more("suspicions"),
    deaths: more("deaths"),
    frames: Object.fromEntries(frames),
    delays: delaysOf(calls.filter(({ at }) => at >= from.atMs && at < to.atMs)),
  };
}

function delaysOf(calls: readonly Call[]): Span["delays"] {
  const delays: Record<string, Span["delays"][string]> = {};
  for (const kind of new Set(calls.map((call) => call.kind).sort())) {
    const sorted = Float64Array.from(calls.flatMap((call) => (call.kind === kind ? call.delaysMs : []))).sort();
    if (sorted.length === 0) continue;
    delays[kind] = { p50Ms: sorted[sorted.length >> 1]!, p99Ms: sorted[Math.floor(sorted.length * 0.99)]! };
  }
  return delays;
}

/** Counts the links that are up. */
export function linksOf(members: readonly VirtualPeer[], calls: readonly Call[]): Links {
  const indexes = new Map(members.map(({ process }, index) => [process.address, index]));
  const neighbors = members.map(({ peer }) => new Set(peer.neighbors().map(({ address }) => address as string)));
  const talked = new Set(calls.flatMap(({ kind, from, to }) => (kind === "live" ? [`${from} ${to}`] : [])));
  const callers = new Set(calls.flatMap(({ kind, from }) => (kind === "request" ? [from] : [])));
  const needs = (one: number, other: number) =>
    neighbors[one]!.has(members[other]!.process.address) ||
    talked.has(`${one} ${other}`) ||
    (callers.has(one) && isResponder(other));
  let [ends, most, strayEnds] = [0, 0, 0];
  for (const [one, { process }] of members.entries()) {
    const others = process.linked().map((address) => indexes.get(address)!);
    ends += others.length;
    most = Math.max(most, others.length);
    strayEnds += others.filter((other) => !needs(one, other) && !needs(other, one)).length;
  }
  return { mean: ends / members.length, most, stray: Math.ceil(strayEnds / 2) };
}
