/**
 * Measures `hearsay/shards` in real processes: a call against a plain request, a write of `serve` against such a call,
 * and many shards at rest and in a move.
 */

import { type ChildProcess, fork } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { allEnded, nextMessage, order } from "./children.ts";
import { BenchError, workerEnvironment } from "./harness/workspace.ts";
import { type QueueRow, row } from "./queue/rows.ts";
import { median, sum } from "./statistics.ts";

/** What the benchmark can measure. */
export const shardParts = ["calls", "serve", "scale"] as const;

/** Options of the benchmark. */
export interface ShardsBenchOptions {
  readonly parts: readonly (typeof shardParts)[number][];
  readonly shards: number;
  readonly hosts: number;
  readonly rounds: number;
  readonly progress: (line: string) => void;
}

/** A process's reply to every order. */
interface Reading {
  readonly cpuMs: number;
  readonly sent: number;
  readonly longestMs: number;
  readonly loads: readonly number[];
}

const idleMs = 10_000;
const settleMaxMs = 120_000;

/** Runs the parts. @throws BenchError if a process fails, or the shards don't settle */
export async function benchShards(options: ShardsBenchOptions): Promise<QueueRow[]> {
  const { parts, hosts } = options;
  return [
    ...(parts.includes("calls") ? await withProcesses(2, options, calls) : []),
    ...(parts.includes("serve") ? [...(await served(1, options)), ...(await served(3, options))] : []),
    ...(parts.includes("scale") ? await withProcesses(hosts, options, scale) : []),
  ];
}

/** @param dataDirs - are used in turn. The caller gets one only if all share it */
async function withProcesses(
  hosts: number,
  options: ShardsBenchOptions,
  measure: (caller: ChildProcess, hosts: ChildProcess[], options: ShardsBenchOptions) => Promise<QueueRow[]>,
  dataDirs: readonly string[] = [],
): Promise<QueueRow[]> {
  const path = fileURLToPath(new URL("shards/member.mjs", import.meta.url));
  const start = (...words: string[]) =>
    fork(path, [String(options.shards), ...words], { env: workerEnvironment(), execArgv: [] });
  const isOneMachine = dataDirs.length === 1;
  const all = [start("", isOneMachine ? dataDirs[0]! : "")];
  try {
    const address = await nextMessage<string>(all[0]!);
    all.push(
      ...Array.from({ length: hosts }, (_, host) =>
        start(isOneMachine ? "" : address, dataDirs[host % dataDirs.length] ?? ""),
      ),
    );
    await Promise.all(all.slice(1).map((child) => nextMessage(child)));
    return await measure(all[0]!, all.slice(1), options);
  } finally {
    await allEnded(all);
  }
}

function tell(children: readonly ChildProcess[], type: string): Promise<Reading[]> {
  return Promise.all(children.map((child) => order<Reading>(child, { type })));
}

async function total(children: readonly ChildProcess[], field: "cpuMs" | "sent"): Promise<number> {
  return sum((await tell(children, "read")).map((reading) => reading[field]));
}

async function settled(caller: ChildProcess, hosts: number, shards: number): Promise<void> {
  for (const endAt = performance.now() + settleMaxMs; performance.now() < endAt; await sleep(200)) {
    const { loads } = await order<Reading>(caller, { type: "read" });
    if (loads.length === hosts && sum(loads) === shards && Math.max(...loads) - Math.min(...loads) <= 1) return;
  }
  throw new BenchError(`the shards have not spread over ${hosts} hosts`);
}

async function calls(caller: ChildProcess, hosts: ChildProcess[], options: ShardsBenchOptions): Promise<QueueRow[]> {
  return compare(caller, hosts, options, {
    kind: "shard",
    baseline: "plain",
    what: "against a plain request",
    most: () => 1.1,
  });
}

async function served(directories: number, options: ShardsBenchOptions): Promise<QueueRow[]> {
  const folder = mkdtempSync(join(tmpdir(), "hearsay-bench-"));
  const dataDirs = Array.from({ length: directories }, (_, index) => join(folder, `${index}`));
  const what = `a write of serve on ${directories === 1 ? "one directory" : "three"} against a shard in memory`;
  // A lone write has a sync to itself, and three directories each do the store's work.
  const most = (atOnce: number): number | undefined => (directories === 1 && atOnce > 1 ? 2 : undefined);
  const measure = async (caller: ChildProcess, hosts: ChildProcess[]): Promise<QueueRow[]> => {
    await tell(hosts, "serve");
    return compare(caller, hosts, options, { kind: "stored", baseline: "shard", what, most });
  };
  try {
    return await withProcesses(3, options, measure, dataDirs);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Both kinds of calls take turns on the same processes. The first rounds only warm them up. */
async function compare(
  caller: ChildProcess,
  hosts: ChildProcess[],
  options: ShardsBenchOptions,
  {
    kind,
    baseline,
    what,
    most,
  }: { kind: string; baseline: string; what: string; most: (atOnce: number) => number | undefined },
): Promise<QueueRow[]> {
  const all = [caller, ...hosts];
  await tell(hosts, "host");
  await settled(caller, hosts.length, options.shards);
  const rows: QueueRow[] = [];
  for (const [atOnce, count] of [
    [64, 4_000],
    [1, 500],
  ] as const) {
    options.progress(`${atOnce} calls at a time`);
    const costs = { [kind]: [] as number[], [baseline]: [] as number[] };
    for (let round = -3; round <= options.rounds; round++) {
      for (const turn of round % 2 === 0 ? [baseline, kind] : [kind, baseline]) {
        const before = await total(all, "cpuMs");
        await order(caller, { type: "call", kind: turn, calls: count, atOnce });
        if (round > 0) costs[turn]!.push((1_000 * ((await total(all, "cpuMs")) - before)) / count);
      }
    }
    const values = { hearsay: median(costs[kind]!), baseline: median(costs[baseline]!) };
    const bound = most(atOnce);
    const goal = bound === undefined ? undefined : (["timesBaseline", "≤", bound] as const);
    rows.push(row(`CPU per call, ${atOnce} at a time, ${what}, µs`, values, goal));
  }
  return rows;
}

/** The first host opens all shards, the others then join at once, and finally one of them drains. */
async function scale(caller: ChildProcess, hosts: ChildProcess[], options: ShardsBenchOptions): Promise<QueueRow[]> {
  const { shards, progress } = options;
  const longestMs = async (): Promise<number> => Math.max(...(await tell(hosts, "read")).map((one) => one.longestMs));
  progress("moves");
  await sleep(idleMs);
  await tell(hosts, "countSent");
  await tell(hosts, "watch");
  await tell(hosts.slice(0, 1), "host");
  await settled(caller, 1, shards);
  await tell(hosts.slice(1), "host");
  await settled(caller, hosts.length, shards);
  progress("idle");
  await sleep(idleMs);
  const sentBefore = await total(hosts, "sent");
  await sleep(idleMs);
  const sent = (await total(hosts, "sent")) - sentBefore;
  await tell(hosts.slice(-1), "drain");
  await settled(caller, hosts.length - 1, shards);
  const size = `${shards.toLocaleString("en")} shards on ${hosts.length} hosts`;
  return [
    row(`${size}: requests in ${idleMs / 1_000} idle seconds`, { hearsay: sent }, ["hearsay", "≤", 0]),
    row(`${size}: longest block of an event loop in the moves, ms`, { hearsay: await longestMs() }, [
      "hearsay",
      "≤",
      50,
    ]),
  ];
}
