/** A network is split in two while every peer publishes. The tests and bench/recovery.ts share this scene. */
import { availableParallelism } from "node:os";
import { atEnd } from "../../../support/cleanup.ts";
import type { Report } from "../actor.ts";
import { type ActorBuild, Actors, type Kind, type Played } from "../actors.ts";
import { Crossings } from "../crossings.ts";
import { lackingOf, started, untilAll } from "../played.ts";

/** The size of the network, and the length and kind of its partition. */
export interface PartitionScene {
  readonly peers: number;
  readonly partMs: number;
  readonly links: "silent" | "broken";
}

/** What the peers saw. */
export interface PartitionOutcome {
  /** Published messages that their own publisher has not received. */
  readonly lackingAtPublishers: number;
  /** Origins whose messages crossed the partition. With any, the run proves nothing. */
  readonly crossed: readonly string[];
  /** From the end of the partition until every peer had every message. */
  readonly healedMs: number;
  /** The CPU time that this took. For separate processes, it is divided by the number of cores. */
  readonly busyMs: number;
  readonly reports: readonly Report[];
}

/** The scenes of the nightly search and the benchmark. */
export const longPartitions: readonly PartitionScene[] = [
  { peers: 12, partMs: 30_000, links: "silent" },
  { peers: 12, partMs: 30_000, links: "broken" },
  { peers: 20, partMs: 30_000, links: "broken" },
];

/** Rejects if a peer never gets every message. */
export async function playPartition(
  kind: Kind,
  { peers, partMs, links }: PartitionScene,
  build?: ActorBuild,
): Promise<PartitionOutcome> {
  const crossings = new Crossings();
  atEnd(() => crossings.clear());
  const played = await started(new Actors(kind, build), peers, { crossings });
  const sides = [played.slice(0, peers / 2), played.slice(peers / 2)] as const;
  await Promise.all(played.map((one) => one.stream({ rate: 1_000, forMs: 2, payloadBytes: 100 })));
  const before = new Map(played.map(({ id }) => [id, 2]));
  await untilAll(played, (report) => lackingOf(report, before) === 0, "before the partition");
  crossings.part(
    sides.map((side) => side.map(({ address }) => address)),
    links,
  );
  const streamed = await Promise.all(played.map((one) => one.stream({ rate: 10, forMs: partMs, payloadBytes: 100 })));
  // A peer with all its neighbors on the other side may wait in vain for an acknowledgement. What it has sent counts.
  const due = await ownOf(played);
  const lackingAtPublishers = played.reduce(
    (sum, { id }, index) => sum + Math.max(0, 2 + streamed[index]!.published - due.get(id)!),
    0,
  );
  const crossed = [...(await heardAcross(sides[0], sides[1])), ...(await heardAcross(sides[1], sides[0]))];
  const busyBeforeMs = await busyMsOf(kind, played);
  crossings.mend();
  const mendedAt = performance.now();
  await untilAll(played, (report) => lackingOf(report, due) === 0, "healed");
  const healedMs = performance.now() - mendedAt;
  const busyMs = (await busyMsOf(kind, played)) - busyBeforeMs;
  return { lackingAtPublishers, crossed, healedMs, busyMs, reports: await reportsOf(played) };
}

function reportsOf(played: readonly Played[]): Promise<Report[]> {
  return Promise.all(played.map((one) => one.report()));
}

/** The origins of the other side that this side has heard since the partition began. */
async function heardAcross(side: readonly Played[], otherSide: readonly Played[]): Promise<string[]> {
  return (await reportsOf(side))
    .flatMap(({ origins }) => origins)
    .filter(({ origin, last }) => last > 2 && otherSide.some(({ id }) => origin.startsWith(id)))
    .map(({ origin }) => origin);
}

/** The CPU time of these peers, per core that they can use. */
async function busyMsOf(kind: Kind, played: readonly Played[]): Promise<number> {
  const reports = await reportsOf(played);
  if (kind === "in one process") return reports[0]!.cpuMs;
  return reports.reduce((sum, { cpuMs }) => sum + cpuMs, 0) / availableParallelism();
}

/** How many messages each peer has published, judging by those that it has delivered to itself. */
async function ownOf(played: readonly Played[]): Promise<Map<string, number>> {
  const reports = await reportsOf(played);
  const counts = played.map(({ id }, index) => {
    return reports[index]!.origins.find(({ origin }) => origin.startsWith(id))?.count ?? 0;
  });
  return new Map(played.map(({ id }, index) => [id, counts[index]!]));
}
