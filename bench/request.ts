/**
 * Measures `request` among processes with a secret, beside a queue group of NATS with TLS. One process calls, and two
 * answer. The systems take turns, and a ratio is the median of the ratios within each round.
 */
import { type ChildProcess, fork, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { quantile } from "../tools/lab/experiments/rows.js";
import { missingProgram } from "./broadcast/systems.js";
import { ended } from "./ending.js";
import { prepare } from "./everyday/systems.js";
import { freePorts } from "./everyday/turn.js";
import { type Figure, figure } from "./figures.js";

/** Options of the benchmark. */
export interface RequestBenchOptions {
  readonly rounds: number;
  /** Of each turn. */
  readonly seconds: number;
  /** For each system and each number of requests under way. */
  readonly warmUpSeconds: number;
  readonly rivals: boolean;
  readonly profileDir: string | undefined;
  readonly progress: (line: string) => void;
}

type SystemName = "hearsay" | "nats";

interface Turn {
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly perSecond: number;
}

const responders = 2;
const loads = [1, 64];
const program = fileURLToPath(new URL("./request/service.mjs", import.meta.url));

/** Returns times and rates, with 1 and with 64 requests under way. */
export async function benchRequest(options: RequestBenchOptions): Promise<Figure[]> {
  const { rounds, seconds, warmUpSeconds, rivals, progress } = options;
  const missing = rivals ? missingProgram("nats") : "--no-rivals";
  if (missing !== undefined) progress(`nats is left out: ${missing}`);
  const folder = mkdtempSync(join(tmpdir(), "hearsay-bench-"));
  const children: ChildProcess[] = [];
  try {
    const callers = [await start("hearsay", folder, children, options)];
    if (missing === undefined) callers.push(await start("nats", folder, children, options));
    const figures: Figure[] = [];
    for (const underWay of loads) {
      progress(`${underWay} under way`);
      const turns: Turn[][] = callers.map(() => []);
      for (const caller of callers) await order(caller, { underWay, forMs: 1_000 * warmUpSeconds });
      for (let round = 0; round < rounds; round++) {
        for (const [index, caller] of callers.entries()) {
          turns[index]!.push(await order<Turn>(caller, { underWay, forMs: 1_000 * seconds }));
        }
      }
      figures.push(...figuresOf(underWay, turns[0]!, turns[1]));
    }
    return figures;
  } finally {
    await Promise.all(children.map(ended));
    rmSync(folder, { recursive: true });
  }
}

/** Starts the processes of a system. @returns its caller */
async function start(
  name: SystemName,
  folder: string,
  children: ChildProcess[],
  bench: RequestBenchOptions,
): Promise<ChildProcess> {
  const { options, server } = await prepare(name, folder, bench.progress);
  const [port] = await freePorts(1);
  const [command, ...args] = server?.(port!) ?? [];
  if (command !== undefined) children.push(spawn(command, args, { stdio: "ignore" }));
  const execArgv = bench.profileDir === undefined ? [] : ["--cpu-prof", "--cpu-prof-dir", bench.profileDir];
  for (let place = 0; place <= responders; place++) {
    children.push(fork(program, { execArgv }));
    await order(children.at(-1)!, { name, options, port, place, responders });
  }
  return children.at(-1)!;
}

/** Sends a message to a process, and resolves with its answer. */
export async function order<Result>(child: ChildProcess, message: object): Promise<Result> {
  const exit = new AbortController();
  const abort = (): void => exit.abort(new Error("a process of the benchmark has ended"));
  child.once("exit", abort).send(message);
  const [result] = await once(child, "message", { signal: exit.signal });
  child.off("exit", abort);
  return result as Result;
}

function figuresOf(underWay: number, ours: readonly Turn[], theirs: readonly Turn[] | undefined): Figure[] {
  const peers = responders + 1;
  const median = (values: number[]): number => quantile(values, 0.5);
  const names = { p50Ms: "p50, ms", p99Ms: "p99, ms", perSecond: "requests a second" } as const;
  return (["p50Ms", "p99Ms", "perSecond"] as const).flatMap((field) => {
    const [one, other] = [ours, theirs].map((turns) => (turns ? median(turns.map((turn) => turn[field])) : null));
    const plain = figure(`${underWay} under way: ${names[field]}; beside nats`, peers, one!, other!);
    if (theirs === undefined || field === "p99Ms") return plain;
    const ratio = median(ours.map((turn, round) => turn[field] / theirs[round]![field]));
    return field === "p50Ms"
      ? [plain, figure("the same, as a multiple of nats", peers, ratio, null, 1)]
      : [plain, figure("the rate of nats, as a multiple of ours", peers, 1 / ratio, null, 1)];
  });
}
