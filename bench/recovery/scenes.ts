/** The scenes of the benchmark, with their figures and goals. */
import { Actors, type Kind } from "../../test/peer/net/actors.ts";
import { playLateJoiner } from "../../test/peer/net/guarantees/late-joiner.ts";
import { longPartitions, type PartitionScene, playPartition } from "../../test/peer/net/guarantees/partition.ts";
import { longStop, playStoppedPeer, toldOf } from "../../test/peer/net/guarantees/stopped-peer.ts";
import { longTalk, playNat } from "../../test/peer/net/nat.ts";
import { playFirstSecret, playRotation } from "../../test/peer/net/security/rollout.ts";
import { atLeast, atMost, type Figure, plain } from "../scene-figures.ts";
import { sum } from "../statistics.ts";
import type { Build } from "./builds.ts";

/** A scene, which rejects if a peer never recovers. */
export interface Scene {
  readonly name: string;
  play(build: Build): Promise<Figure[]>;
}

const catchUpMs = 5_000;

/** The scenes of each part, in the order of measuring. Secrets and NATs always have separate processes. */
export const scenesByPart = {
  partition: (kinds) =>
    kinds.flatMap((kind) =>
      longPartitions.map((scene) => ({
        name: `${scene.peers} peers ${kind}, ${scene.links} links`,
        play: (build) => partition(kind, scene, build),
      })),
    ),
  stopped: (kinds) =>
    kinds.map((kind) => ({
      name: `${longStop(kind).peers} peers ${kind}, one stopped`,
      play: (build) => stopped(kind, build),
    })),
  joiner: (kinds) =>
    kinds.map((kind) => ({ name: `20 peers ${kind}, a late joiner`, play: (build) => joiner(kind, build) })),
  secret: () => [
    { name: "20 processes replace their secret", play: rotation },
    { name: "20 processes get a secret", play: firstSecret },
  ],
  nat: () => [{ name: "8 processes with NATs", play: nat }],
} satisfies Record<string, (kinds: readonly Kind[]) => Scene[]>;

async function partition(kind: Kind, scene: PartitionScene, build: Build): Promise<Figure[]> {
  const { healedMs, busyMs } = await playPartition(kind, scene, build);
  // New processes must first compile the recovery code. With a machine each, they would do that in parallel.
  const healed =
    kind === "as processes"
      ? [plain("healed, ms", healedMs), atMost("healed without computing, ms", healedMs - busyMs, catchUpMs)]
      : [atMost("healed, ms", healedMs, catchUpMs)];
  return [...healed, plain("computing, ms", busyMs)];
}

async function stopped(kind: Kind, build: Build): Promise<Figure[]> {
  const scene = longStop(kind);
  const { failed, before, during, caughtUpMs, running } = await playStoppedPeer(kind, scene, build);
  return [
    plain("CPU before, %", before.cpuPercent),
    plain("median latency before, ms", before.medianMs),
    // The usual latency is about a millisecond, so the goal allows a few more in absolute terms.
    atMost("median latency during, ms", during.medianMs, 2 * before.medianMs + 20),
    atLeast("messages a second during", during.rate, 0.8 * Math.min(before.rate, scene.rate)),
    atMost(
      "memory growth per running peer, KB",
      (during.usedBytes - before.usedBytes) / running.length / 1_000,
      10_000,
    ),
    atMost("caught up, ms", caughtUpMs, catchUpMs),
    atMost("failed publishes", sum(failed.flatMap((byCode) => Object.values(byCode))), 0),
    atMost("lost at running peers", sum(running.map(toldOf)), 0),
  ];
}

async function joiner(kind: Kind, build: Build): Promise<Figure[]> {
  return [atMost("9,000 messages replayed, ms", await playLateJoiner(new Actors(kind, build), 3_000), 2_000)];
}

async function rotation(build: Build): Promise<Figure[]> {
  const { backMs, suspicions } = await playRotation(new Actors("as processes", build), 20);
  return [atMost("stopped peer is back, ms", backMs, catchUpMs), atMost("false suspicions", suspicions, 0)];
}

async function firstSecret(build: Build): Promise<Figure[]> {
  return [atMost("false suspicions", await playFirstSecret(new Actors("as processes", build), 20), 0)];
}

async function nat({ library }: Build): Promise<Figure[]> {
  const outcome = await playNat({ ...longTalk, preset: "lan" }, library);
  return [
    plain("p99 latency, ms", outcome.p99Ms),
    plain("worst latency around a move, ms", outcome.worstAroundMovesMs),
    plain("longest stall, ms", outcome.pauseMaxMs),
    atMost("false suspicions and abandoned handshakes", outcome.falseAlarms, 0),
    ...Object.entries(outcome.deathsMs).map(([victim, ms]) => atMost(`death detected (${victim}), ms`, ms, 5_000)),
  ];
}
