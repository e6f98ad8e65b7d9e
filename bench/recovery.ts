/**
 * Measures how soon real peers recover from faults, in the scenes of the socket tests. These saturate a two-core
 * machine, so the times depend on its speed. Taking turns with the last release distinguishes a regression from a slow
 * host.
 *
 * - `partition`: 12 or 20 publishers are split for 30 s, and must then all get every message.
 * - `stopped`: one of 32 peers is stopped for 45 s during a stream, and catches up.
 * - `joiner`: a peer joins 20 others, and replays 9,000 messages.
 * - `secret`: 20 processes get a secret, or replace it while one is stopped.
 * - `nat`: eight processes talk for five minutes, with two NATs, a proxy and three IP changes. It runs only if
 *   `--parts` names it, because it needs root, iproute2, nftables and socat.
 *
 * Only the current checkout decides the exit code. If both builds miss a goal, suspect the host first.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Kind } from "../test/peer/net/actors.ts";
import { Machine } from "../test/peer/net/namespaces/machines.ts";
import { endFile } from "../test/support/cleanup.ts";
import { orderOf } from "./harness/rounds.ts";
import { BenchError } from "./harness/workspace.ts";
import { type Build, currentBuild, releaseBuild } from "./recovery/builds.ts";
import { type Scene, scenesByPart } from "./recovery/scenes.ts";
import { atMost, type Figure, type SceneRow } from "./scene-figures.ts";

/** Parts of the benchmark, in order of measuring. */
export const recoveryParts = Object.keys(scenesByPart) as readonly Part[];
/** The default parts. `nat` needs root. */
export const usualRecoveryParts = recoveryParts.filter((part) => part !== "nat");
/** Whether all peers share a process, or each has its own. */
export const recoveryLayouts = ["together", "separate"] as const;

type Part = keyof typeof scenesByPart;
type Layout = (typeof recoveryLayouts)[number];

/** Options of the benchmark. */
export interface RecoveryOptions {
  readonly parts: readonly Part[];
  readonly layouts: readonly Layout[];
  /** Whether the last release plays each scene too. */
  readonly release?: boolean;
  readonly rounds: number;
  readonly progress: (line: string) => void;
}

const kinds: Readonly<Record<Layout, Kind>> = { together: "in one process", separate: "as processes" };

/** Returns the figures of each round. Only those of the current checkout are compared with the goals. */
export async function benchRecovery(options: RecoveryOptions): Promise<SceneRow[]> {
  const { parts, layouts, rounds, progress } = options;
  const obstacle = parts.includes("nat") ? Machine.obstacle() : undefined;
  if (obstacle !== undefined) throw new BenchError(`the part nat can't run here: ${obstacle}`);
  const chosenKinds = layouts.map((layout) => kinds[layout]);
  const scenes = parts.flatMap((part): Scene[] => scenesByPart[part](chosenKinds));
  const folder = mkdtempSync(join(tmpdir(), "hearsay-bench-"));
  try {
    const builds = new Map([["current", await currentBuild(join(folder, "current"))]]);
    if (options.release) builds.set("release", await releaseBuild(join(folder, "release")));
    const rows: SceneRow[] = [];
    for (const [index, { name, play }] of scenes.entries()) {
      for (let round = 0; round < rounds; round++) {
        const scene = { name: rounds > 1 ? `${name}, round ${round + 1}` : name, play };
        rows.push(...(await playRound(scene, orderOf([...builds], index * rounds + round), progress)));
      }
    }
    return rows;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function playRound(
  scene: Scene,
  builds: readonly [string, Build][],
  progress: RecoveryOptions["progress"],
): Promise<SceneRow[]> {
  const figures = new Map<string, Figure[]>();
  for (const [label, build] of builds) {
    progress(`${scene.name} (${label})`);
    try {
      figures.set(label, await scene.play(build));
    } catch (error) {
      // The other scenes have taken minutes, so their figures are still reported.
      progress(`failed: ${error}`);
      figures.set(label, [atMost("failed runs", 1, 0)]);
    }
    await endFile();
  }
  const ofRelease = figures.get("release");
  return figures.get("current")!.map((one) => ({
    scene: scene.name,
    ...one,
    ...(ofRelease && { release: ofRelease.find(({ figure }) => figure === one.figure)?.value ?? null }),
  }));
}
