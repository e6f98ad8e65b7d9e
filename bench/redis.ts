/**
 * Measures `hearsay peer --redis` compared with `redis-server`, with the same clients. Every peer, server and side has
 * a process of its own. The publisher and the subscribers are at different peers, which have a secret. The systems take
 * turns.
 */

import { type ChildProcess, fork, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { quantile } from "../tools/lab/experiments/rows.ts";
import { allKilled, order, profileFlags } from "./children.ts";
import { columns } from "./figures.ts";
import { median, threeDigits } from "./statistics.ts";
import { startRedis } from "./systems/servers.ts";

/** Options of the benchmark. */
export interface RedisBenchOptions {
  /** Turns of each system, after one that warms it up. The result is the median. */
  readonly rounds: number;
  readonly profileDir: string | undefined;
  readonly progress: (line: string) => void;
}

/** A figure of both systems. */
export interface RedisFigure {
  readonly figure: string;
  readonly hearsay: number;
  readonly redis: number;
  /** Empty if there is none. */
  readonly goal: string;
  readonly met: boolean | null;
}

/** Where the publisher and the subscribers connect. */
type Ports = readonly [publisher: number, subscribers: number];
type Turn = Record<"p50Ms" | "p99Ms" | "pipelined" | "bare" | "fewMs" | "manyMs", number>;
type Call = <Result>(step: string, ...values: number[]) => Promise<Result>;

const fileOf = (path: string) => fileURLToPath(new URL(path, import.meta.url));

/** Returns the figures, with their goals. */
export async function benchRedis({ rounds, profileDir, progress }: RedisBenchOptions): Promise<RedisFigure[]> {
  const children: ChildProcess[] = [];
  const redis = await startRedis(tmpdir());
  try {
    const systems = { hearsay: await startPeers(children, profileDir), redis: [redis.port, redis.port] as const };
    const [publisher, subscribers] = [startClients(children), startClients(children)];
    const turns = { hearsay: [] as Turn[], redis: [] as Turn[] };
    for (let round = 0; round <= rounds; round++) {
      for (const name of round % 2 === 0 ? (["hearsay", "redis"] as const) : (["redis", "hearsay"] as const)) {
        const turn = await measure(systems[name], publisher, subscribers);
        progress(
          `${name}, ${round === 0 ? "warm-up" : `round ${round}`}: ${JSON.stringify(turn, (_key, value) => (typeof value === "number" ? threeDigits(value) : value))}`,
        );
        if (round > 0) turns[name].push(turn);
      }
    }
    return figuresOf(turns);
  } finally {
    await allKilled(children);
    await redis.stop();
  }
}

/** Formats the figures as a table. */
export function redisTable(figures: readonly RedisFigure[]): string {
  const rows = figures.map(({ figure, hearsay, redis, goal, met }) => [
    figure,
    ...[hearsay, redis, threeDigits(hearsay / redis)].map((value) => value.toLocaleString("en")),
    goal,
    met === null ? "" : met ? "met" : "MISSED",
  ]);
  return columns(["figure", "Hearsay", "Redis", "ratio", "goal", ""], rows);
}

async function measure([from, to]: Ports, publisher: Call, subscribers: Call): Promise<Turn> {
  const run = async <Heard>(load: string, count: number) => {
    await subscribers(`hear${load}`, to, count);
    const startMs = await publisher<number>(`publish${load}`, from, count);
    const heard = await subscribers<Heard>("finish");
    await publisher("finish");
    return { startMs, heard };
  };
  const perSecond = async (load: string, count: number) => {
    const { startMs, heard } = await run<number>(load, count);
    return (1_000 * count) / (heard - startMs);
  };
  await subscribers("hearPipelines", to, 3_000);
  await publisher("publishAwaited", from, 3_000);
  await subscribers("finish");
  const { heard: delaysMs } = await run<number[]>("Singles", 600);
  return {
    p50Ms: quantile(delaysMs, 0.5),
    p99Ms: quantile(delaysMs, 0.99),
    pipelined: await perSecond("Pipelines", 100_000),
    bare: await perSecond("Bytes", 200_000),
    fewMs: (await run<number>("Channels", 1_000)).heard,
    manyMs: (await run<number>("Channels", 10_000)).heard,
  };
}

function figuresOf(turns: Record<"hearsay" | "redis", Turn[]>): RedisFigure[] {
  const row = (
    figure: string,
    of: (turn: Turn) => number,
    goal = "",
    isMet?: (ours: number, theirs: number) => boolean,
  ) => {
    const [hearsay, redis] = [median(turns.hearsay.map(of)), median(turns.redis.map(of))];
    return {
      figure,
      hearsay: threeDigits(hearsay),
      redis: threeDigits(redis),
      goal,
      met: isMet?.(hearsay, redis) ?? null,
    };
  };
  return [
    row(
      "delay of single messages, p50, ms",
      ({ p50Ms }) => p50Ms,
      "ratio ≤ 2.5",
      (ours, theirs) => ours <= 2.5 * theirs,
    ),
    row("the same, p99, ms", ({ p99Ms }) => p99Ms),
    row(
      "pipelined deliveries a second",
      ({ pipelined }) => pipelined,
      "ratio ≥ 0.7",
      (ours, theirs) => ours >= 0.7 * theirs,
    ),
    row("the same, with clients that only count bytes", ({ bare }) => bare),
    row("1,000 clients with 10,000 channels, ms", ({ manyMs }) => manyMs),
    row(
      "the same, as a multiple of a tenth of them",
      ({ manyMs, fewMs }) => manyMs / fewMs,
      "≤ 12",
      (ours) => ours <= 12,
    ),
  ];
}

/** Starts a program. @returns a function that waits for the next line of its output that matches */
function start(children: ChildProcess[], program: string, words: string[], env = process.env) {
  const child = spawn(program, words, { env, cwd: tmpdir(), stdio: ["ignore", "pipe", "inherit"] });
  children.push(child);
  const lines: string[] = [];
  const reader = createInterface(child.stdout).on("line", (line) => lines.push(line));
  child.once("error", (error) => reader.emit("error", new Error(`cannot start ${program}: ${error.message}`)));
  return async (pattern: RegExp): Promise<string> => {
    for (;;) {
      const match = pattern.exec(lines.join("\n"));
      if (match !== null) return match[1] ?? "";
      await once(reader, "line", { signal: AbortSignal.timeout(30_000) });
    }
  };
}

async function startPeers(children: ChildProcess[], profileDir: string | undefined): Promise<Ports> {
  const env = { ...process.env, HEARSAY_SECRET: randomBytes(24).toString("hex") };
  const words = [
    ...profileFlags(profileDir),
    fileOf("../lib/cli/main.js"),
    "peer",
    "--json",
    "--host=127.0.0.1",
    "--redis=0",
    // redis-server runs without a password too.
    "--redis-insecure",
  ];
  const first = start(children, process.execPath, words, env);
  const address = await first(/"event":"listening".*"address":"(.*?)"/);
  const second = start(children, process.execPath, [...words, `--peer=${address}`], env);
  await Promise.all([first, second].map((printed) => printed(/"event":"join"/)));
  const portOf = async (printed: typeof first) => Number(await printed(/redis:\/\/127.0.0.1:(\d+)/));
  return [await portOf(first), await portOf(second)];
}

function startClients(children: ChildProcess[]): Call {
  const child = fork(fileOf("./redis/clients.mjs"), { execArgv: [] });
  children.push(child);
  return async <Result>(...message: unknown[]) =>
    (await order<{ result: Result }>(child, message, "a process of clients")).result;
}
