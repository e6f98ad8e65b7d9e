/** Measures shared maps at two sizes, with a secret and a process for each peer. */

import { type ChildProcess, fork } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { allEnded, ended, order, profileFlags } from "./children.ts";
import { columns } from "./figures.ts";
import { threeDigits } from "./statistics.ts";

/** Options of the benchmark. */
export interface MapsBenchOptions {
  /** The larger size. The smaller one is a tenth. */
  readonly entries: number;
  /** A folder for the CPU profiles of all processes. */
  readonly profile?: string | undefined;
  readonly progress: (line: string) => void;
}

/** One figure at both sizes. */
export interface MapsFigure {
  readonly figure: string;
  readonly entries: readonly number[];
  readonly values: readonly number[];
  readonly goal: string;
  readonly met: boolean | null;
}

interface Reply<Result> {
  readonly result: Result;
  readonly ms: number;
  readonly processorMs: number;
}

const growthGoal = 12;
const blockGoalMs = 50;
const burstCalls = 20_000;
const saves = 50;
/** A process that hangs is killed after this time. */
const limitMs = 600_000;

/** The processes and the figures of one size. */
class Run {
  readonly figures = new Map<string, { readonly value: number; readonly goal?: "growth" | "block" }>();
  readonly #children = new Map<string, ChildProcess>();
  readonly #secret = randomBytes(32).toString("base64url");
  readonly #options: MapsBenchOptions;

  constructor(options: MapsBenchOptions) {
    this.#options = options;
  }

  /** Starts a peer, and waits for its settings. The result is its address. */
  start(name: string, options: object = {}): Promise<Reply<string>> {
    const { profile, entries } = this.#options;
    const execArgv = ["--expose-gc", ...profileFlags(profile, `${name}-${entries}`)];
    const program = new URL("./maps/peer.mjs", import.meta.url);
    this.#children.set(name, fork(program, { execArgv, timeout: limitMs, killSignal: "SIGKILL" }));
    return this.order(name, "start", { ...options, secret: this.#secret });
  }

  order<Result = number>(name: string, command: string, argument?: unknown): Promise<Reply<Result>> {
    return order(this.#children.get(name)!, [command, argument], `during "${command}", the ${name}`);
  }

  signal(name: string, signal: NodeJS.Signals): void {
    this.#children.get(name)!.kill(signal);
  }

  /** Records the average time per call. */
  time(what: string, { ms, processorMs }: Reply<unknown>, calls = 1): void {
    this.figures.set(`${what}, ms`, { value: ms / calls });
    this.figures.set(`${what}, ms of processor`, { value: processorMs / calls, goal: "growth" });
  }

  /** Records each process's longest event loop stall since its previous report. */
  async blocks(what: string, ...names: readonly string[]): Promise<void> {
    for (const name of names) {
      const { result } = await this.order(name, "block");
      this.figures.set(`${what}: block of the ${name}, ms`, { value: result, goal: "block" });
    }
    this.#options.progress(`${this.#options.entries} entries: ${what}`);
  }

  async memory(what: string, name: string, emptyBytes: number): Promise<void> {
    const { result } = await this.order(name, "memory");
    this.figures.set(`${what}, bytes`, { value: (result - emptyBytes) / this.#options.entries });
  }

  async close(name: string): Promise<void> {
    await this.order(name, "close");
    await ended(this.#children.get(name)!);
  }

  async end(): Promise<void> {
    await allEnded(this.#children.values());
  }
}

async function measureSettings(run: Run, entries: number, file: string): Promise<void> {
  const writer = await run.start("writer", { file });
  const empty = await run.order("writer", "memory");
  await run.order("writer", "fill", entries);
  await run.order("writer", "rest");
  run.time("one more set and flush with a file", await run.order("writer", "save", saves), saves);
  await run.blocks("writing", "writer");
  await run.order("writer", "list", entries);
  await run.blocks("the first entries()", "writer");

  const reader = await run.start("reader", { peers: [writer.result], readsChanges: true });
  run.time("joining the writer", reader);
  await run.blocks("joining the writer", "writer", "reader");
  run.time("draining changes()", await run.order("reader", "drain", entries));
  await run.blocks("draining changes()", "reader");
  await run.memory("memory of a value of 100 bytes", "reader", empty.result);
  await run.close("writer");

  run.time("joining second-hand", await run.start("newcomer", { peers: [reader.result] }));
  await run.order("newcomer", "list", entries);
  await run.blocks("joining second-hand", "reader", "newcomer");
  await run.order("newcomer", "burst", burstCalls);
  await run.blocks("20,000 set calls in one loop", "newcomer", "reader");
  await run.end();

  run.time("reading the file", await run.start("successor", { file }));
  await run.order("successor", "list", entries);
  await run.blocks("reading the file", "successor");
  await run.end();
}

async function measurePresence(run: Run, entries: number): Promise<void> {
  const owner = await run.start("owner");
  await run.start("watcher", { peers: [owner.result] });
  const empty = await run.order("watcher", "memory");
  await run.order("watcher", "watch");
  await run.order("owner", "track", entries);
  await run.order("watcher", "sees", entries);
  await run.blocks("tracking", "owner", "watcher");
  await run.memory("memory of a user", "watcher", empty.result);
  const rooms = Math.min(1_000, Math.floor(entries / 10));
  run.time("opening a room of 10 users", await run.order("watcher", "open", rooms), rooms);

  run.signal("owner", "SIGSTOP");
  await run.order("watcher", "sees", 0);
  await run.blocks("the owner dies", "watcher");
  run.signal("owner", "SIGCONT");
  await run.order("watcher", "sees", entries);
  await run.blocks("the owner returns", "owner", "watcher");
  await run.order("owner", "untrack", entries);
  await run.order("watcher", "sees", 0);
  await run.blocks("untracking all", "owner", "watcher");
}

async function measure(options: MapsBenchOptions): Promise<Run["figures"]> {
  const folder = await mkdtemp(join(tmpdir(), "hearsay-bench-"));
  const run = new Run(options);
  try {
    await measureSettings(run, options.entries, join(folder, "settings"));
    await measurePresence(run, options.entries);
    return run.figures;
  } finally {
    await run.end();
    await rm(folder, { recursive: true });
  }
}

/** Measures both sizes once. Growth is judged by CPU time, which other programs disturb least. */
export async function benchMaps(options: MapsBenchOptions): Promise<MapsFigure[]> {
  const entries = [Math.floor(options.entries / 10), options.entries] as const;
  const smaller = await measure({ ...options, entries: entries[0] });
  return Array.from(await measure(options), ([figure, { value, goal }]) => {
    const small = smaller.get(figure)!.value;
    const row = { figure, entries, values: [small, value].map(threeDigits) };
    if (goal === "growth") return { ...row, goal: `≤ ${growthGoal} times`, met: value <= growthGoal * small };
    if (goal === "block") return { ...row, goal: `≤ ${blockGoalMs}`, met: Math.max(small, value) <= blockGoalMs };
    return { ...row, goal: "", met: null };
  });
}

/** Formats the figures as a table. */
export function mapsTable(figures: readonly MapsFigure[]): string {
  const texts = (numbers: readonly number[]) => numbers.map((number) => number.toLocaleString("en"));
  const rows = figures.map(({ figure, values, goal, met }) => [
    figure,
    ...texts(values),
    goal,
    met === null ? "" : met ? "met" : "MISSED",
  ]);
  return columns(["entries", ...texts(figures[0]!.entries), "goal", ""], rows);
}
