/** Measures `hearsay/shards` in real processes: a call against a plain request, and many shards at rest and in a move. */

import { type ChildProcess, fork } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { allEnded, nextMessage, order } from "./children.js";
import { BenchError, workerEnvironment } from "./harness/workspace.js";
import { type QueueRow, row } from "./queue/rows.js";
import { median, sum } from "./statistics.js";

/** What the benchmark can measure. */
export const shardParts = ["calls", "scale"] as const;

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
    ...(parts.includes("scale") ? await withProcesses(hosts, options, scale) : []),
  ];
}

async function withProcesses(
  hosts: number,
  options: ShardsBenchOptions,
  measure: (caller: ChildProcess, hosts: ChildProcess[], options: ShardsBenchOptions) => Promise<QueueRow[]>,
): Promise<QueueRow[]> {
  const path = fileURLToPath(new URL("shards/member.mjs", import.meta.url));
  const start = (...words: string[]) =>
    fork(path, [String(options.shards), ...words], { env: workerEnvironment(), execArgv: [] });
  const all = [start()];
  try {
    const address = await nextMessage<string>(all[0]!);
    all.push(...Array.from({ length: hosts }, () => start(address)));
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

/** Both kinds take turns on the same processes. The first rounds only warm them up. */
async function calls(caller: ChildProcess, hosts: ChildProcess[], options: ShardsBenchOptions): Promise<QueueRow[]> {
  const all = [caller, ...hosts];
  await tell(hosts, "host");
  await settled(caller, hosts.length, options.shards);
  const rows: QueueRow[] = [];
  for (const [atOnce, count] of [
    [64, 4_000],
    [1, 500],
  ] as const) {
    options.progress(`${atOnce} calls at a time`);
    const costs = { plain: [] as number[], shard: [] as number[] };
    for (let round = -3; round <= options.rounds; round++) {
      for (const kind of round % 2 === 0 ? (["plain", "shard"] as const) : (["shard", "plain"] as const)) {
        const before = await total(all, "cpuMs");
        await order(caller, { type: "call", kind, calls: count, atOnce });
        if (round > 0) costs[kind].push((1_000 * ((await total(all, "cpuMs")) - before)) / count);
      }
    }
    const values = { hearsay: median(costs.shard), baseline: median(costs.plain) };
    rows.push(
      row(`CPU per call, ${atOnce} at a time, against a plain request, µs`, values, ["timesBaseline", "≤", 1.1]),
    );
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
