/**
 * Measures `hearsay/keys` in real processes on loopback: one data directory beside one Redis, and three beside three
 * members of etcd. Every write is synced, and only Hearsay encrypts.
 *
 * Each system has one calling process. After all keys are written, the two systems take turns at each figure, and the
 * first round only warms them up. The CPU time is that of the caller and all servers. `growth` compares the time per key
 * at two sizes of a store.
 */
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { allEnded, order } from "./children.ts";
import { columns } from "./figures.ts";
import { usageOf } from "./harness/usage.ts";
import { BenchError, inWorkspace } from "./harness/workspace.ts";
import {
  type KeySystem,
  type Place,
  startClient,
  startEtcd,
  startHearsay,
  startServer,
  startSyncedRedis,
} from "./keys/systems.ts";
import { median, sum } from "./statistics.ts";
import { installRivals, isInPath } from "./systems/install.ts";

/** What the benchmark can measure. */
export const keyParts = ["one", "three", "growth"] as const;
/** The sizes of the stores: `many` has `--keys` keys, and the others a thousand. */
export const keyLoads = ["small", "large", "many"] as const;

/** Options of the benchmark. */
export interface KeysBenchOptions {
  readonly parts: readonly (typeof keyParts)[number][];
  readonly loads: readonly (typeof keyLoads)[number][];
  readonly keys: number;
  readonly rounds: number;
  readonly seconds: number;
  readonly rivals: boolean;
  readonly dir: string;
  readonly profile?: string | undefined;
  readonly progress: (line: string) => void;
}

/** One figure, beside that of the rival or of the smaller store. Null stands for what was not measured or has no goal. */
export interface KeysRow {
  readonly figure: string;
  readonly hearsay: number;
  readonly other: number | null;
  readonly ratio: number | null;
  /** The CPU time of a call, in microseconds. */
  readonly cpuUs: number | null;
  readonly otherCpuUs: number | null;
  readonly goal: string | null;
  readonly met: boolean | null;
}

interface Load {
  readonly keys: number;
  readonly valueBytes: number;
}

type Turn = Load & { readonly call: "set" | "get"; readonly atOnce: number; readonly forMs: number };

/** Sorted structures and colder caches make each key of a tenfold store cost somewhat more. Beyond this, it grows faster. */
const growthMax = 1.5;

/** Runs the parts. @throws BenchError if a program is missing, or a process fails */
export async function benchKeys(options: KeysBenchOptions): Promise<KeysRow[]> {
  const { parts, rivals, progress } = options;
  if (rivals && parts.includes("three") && !isInPath("etcd"))
    throw new BenchError("etcd is not in PATH: install it from conda-forge, or pass --no-rivals");
  if (rivals && parts.some((part) => part !== "growth")) await installRivals(progress);
  const sizes = {
    small: { keys: 1_000, valueBytes: 200 },
    large: { keys: 1_000, valueBytes: 100_000 },
    many: { keys: options.keys, valueBytes: 200 },
  };
  const rows: KeysRow[] = [];
  const measure = async (part: (place: Place) => Promise<KeysRow[]>): Promise<void> =>
    void rows.push(...(await inWorkspace((folder) => part({ folder, profileDir: options.profile }), options.dir)));
  for (const part of parts) {
    if (part === "growth") await measure((place) => growth(sizes.many, place, options));
    else for (const load of options.loads) await measure((place) => calls(part, sizes[load], place, options));
  }
  return rows;
}

async function calls(part: "one" | "three", load: Load, place: Place, options: KeysBenchOptions): Promise<KeysRow[]> {
  const title = `${part === "one" ? "1 directory, Redis" : "3 directories, etcd"}: ${load.keys} × ${load.valueBytes} B`;
  options.progress(title);
  const systems = [await startHearsay(part === "one" ? 1 : 3, place)];
  try {
    if (options.rivals) systems.push(await (part === "one" ? startSyncedRedis : startEtcd)(place));
    for (const { client } of systems) await order(client, { type: "fill", ...load });
    const rows: KeysRow[] = [];
    for (const call of ["set", "get"] as const)
      for (const atOnce of [1, 50]) {
        const [own, other] = await inTurns(systems, { ...load, call, atOnce, forMs: 1_000 * options.seconds }, options);
        const least = part === "one" ? 0.75 : call === "get" ? undefined : atOnce === 1 ? 1 : 3;
        const ratio = other === undefined ? null : own!.rate / other.rate;
        rows.push({
          figure: `${title}, ${call}/s, ${atOnce} at a time`,
          hearsay: own!.rate,
          other: other?.rate ?? null,
          ratio,
          cpuUs: own!.cpuUs,
          otherCpuUs: other?.cpuUs ?? null,
          goal: least === undefined ? null : `≥ ${least}×`,
          met: least === undefined || ratio === null ? null : ratio >= least,
        });
      }
    return rows;
  } finally {
    await Promise.all(systems.map((system) => system.stop()));
  }
}

async function inTurns(
  systems: readonly KeySystem[],
  turn: Turn,
  { rounds }: KeysBenchOptions,
): Promise<{ rate: number; cpuUs: number }[]> {
  const all = systems.map((system) => ({ ...system, rates: [] as number[], costs: [] as number[] }));
  for (let round = 0; round <= rounds; round++)
    for (const { client, pids, rates, costs } of round % 2 === 0 ? all : all.toReversed()) {
      const cpuMs = (): number => sum(pids.map((pid) => usageOf(pid).cpuMs));
      const before = cpuMs();
      const { calls, tookMs } = await order<{ calls: number; tookMs: number }>(client, { type: "call", ...turn });
      if (round === 0) continue;
      rates.push((1_000 * calls) / tookMs);
      costs.push((1_000 * (cpuMs() - before)) / calls);
    }
  return all.map(({ rates, costs }) => ({ rate: median(rates), cpuUs: median(costs) }));
}

async function growth(load: Load, place: Place, options: KeysBenchOptions): Promise<KeysRow[]> {
  const tenth = Math.ceil(load.keys / 10);
  const [small, large] = [await timesOf({ ...load, keys: tenth }, place, options), await timesOf(load, place, options)];
  return (["start", "list", "compaction"] as const).map((what) => {
    const [hearsay, other] = [(1_000 * large[what]) / load.keys, (1_000 * small[what]) / tenth];
    const figure = `${what}, µs per key: ${load.keys} keys, beside ${tenth}`;
    const ratio = hearsay / other;
    return {
      figure,
      hearsay,
      other,
      ratio,
      cpuUs: null,
      otherCpuUs: null,
      goal: `≤ ${growthMax}×`,
      met: ratio <= growthMax,
    };
  });
}

/** The start lasts from the fork of the directory's only process until its first read. */
async function timesOf(
  load: Load,
  place: Place,
  { rounds, progress }: KeysBenchOptions,
): Promise<Record<"start" | "list" | "compaction", number>> {
  progress(`growth: ${load.keys} keys`);
  const peer = { dataDir: mkdtempSync(join(place.folder, "growth-")) };
  const times = { start: [] as number[], list: [] as number[], compaction: [] as number[] };
  for (let round = 0; round <= rounds; round++) {
    let since = performance.now();
    const lap = (what: keyof typeof times): void => {
      if (round > 0) times[what].push(performance.now() - since);
      since = performance.now();
    };
    const all = [await startServer(peer, place)];
    try {
      await order(all[0]!, { type: "read" });
      lap("start");
      all.push(await startClient(peer, place));
      if (round === 0) await order(all[1]!, { type: "fill", ...load });
      since = performance.now();
      await order(all[1]!, { type: "list", ...load });
      lap("list");
      await order(all[0]!, { type: "compact" });
      lap("compaction");
    } finally {
      await allEnded(all);
    }
  }
  return { start: median(times.start), list: median(times.list), compaction: median(times.compaction) };
}

/** Formats the rows as a table. */
export function keysTable(rows: readonly KeysRow[]): string {
  return columns(
    ["figure", "Hearsay", "other", "ratio", "CPU µs", "other's", "goal", ""],
    rows.map(({ figure, hearsay, other, ratio, cpuUs, otherCpuUs, goal, met }) => [
      figure,
      ...[hearsay, other, ratio, cpuUs, otherCpuUs].map(
        (value) => value?.toLocaleString("en", { maximumSignificantDigits: 3 }) ?? "–",
      ),
      goal ?? "",
      met === null ? "" : met ? "met" : "MISSED",
    ]),
  );
}
