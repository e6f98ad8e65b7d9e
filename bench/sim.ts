/**
 * Measures the speed and memory of the simulator by the size of the network. All peers run the whole protocol, and each
 * second one of them publishes. With more than 10,000 peers, there is only one message.
 *
 * The goals on one core: 1,000 peers run 100 times faster than real time, and 10,000 peers 10 times faster. 100,000
 * peers, which know only their neighbors, run in 8 GB, and need five minutes for a broadcast and a minute of virtual
 * time. The cost of an event has no goal, because larger networks use the CPU's cache less well.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { type Goal, type Row, row } from "../tools/lab/experiments/rows.js";
import { columns } from "./figures.js";

/** Options of the benchmark. */
export interface SimBenchOptions {
  /** Sizes of the network, each at least 10. */
  readonly peers: readonly number[];
  /** Virtual seconds with 1,000 peers or more. Smaller networks run longer, so that compiling does not count. */
  readonly seconds: number;
  readonly runs: number;
  readonly progress: (line: string) => void;
}

/** The output of `sim/world.mjs` for one network. */
interface Told {
  readonly seconds: number;
  readonly wallMs: number;
  readonly cpuMs: number;
  readonly events: number;
  readonly bytesPerPeer: number;
  readonly rssBytes: number;
  /** Share of the peers that received the first measured message. */
  readonly reached: number;
  readonly allMs: number;
}

/** In larger networks, peers know only their neighbors. Full member lists would not fit into memory. */
const fullDirectoryMax = 10_000;
/** Heap limits. The garbage collector uses all of them. Networks above `fullDirectoryMax` must run in 8 GB. */
const heapMegabytes = { full: 16_384, neighbors: 7_168 };
const gigabyte = 1e9;

const reported: Goal = { goal: null };

/** Whether more is better for a figure. */
function isShare(figure: string): boolean {
  return figure === "times-real-time" || figure === "reached";
}

function goalOf(figure: string, peers: number): Goal {
  if (figure === "times-real-time") {
    const goal = peers <= 1_000 ? 100 : peers <= 10_000 ? 10 : null;
    return { goal, isShare: isShare(figure) };
  }
  if (figure === "reached") return { goal: 1, isShare: isShare(figure) };
  if (figure === "memory-gigabytes") return peers > fullDirectoryMax ? { goal: 8 } : reported;
  if (figure === "minutes-in-all") return peers > fullDirectoryMax ? { goal: 5 } : reported;
  return reported;
}

/** Returns all figures. Throws if the process of a network fails. */
export async function benchSim({ peers, seconds, runs, progress }: SimBenchOptions): Promise<Row[]> {
  const rows: Row[] = [];
  for (const count of peers) {
    const values = new Map<string, number[]>();
    for (let run = 1; run <= runs; run++) {
      progress(`${count} peers, run ${run}/${runs}`);
      const measured = await told(count, seconds * Math.max(1, Math.round(1_000 / count)), progress);
      for (const [figure, value] of figuresOf(count, measured)) {
        values.set(figure, [...(values.get(figure) ?? []), value]);
      }
    }
    for (const [figure, measured] of values) rows.push(row(figure, count, measured, goalOf(figure, count)));
  }
  return rows;
}

function figuresOf(peers: number, { seconds, wallMs, cpuMs, events, ...rest }: Told): [string, number][] {
  return [
    // The garbage collector also uses other cores. The next row includes that time.
    ["times-real-time", (1_000 * seconds) / wallMs],
    ["times-real-time-by-processor-time", (1_000 * seconds) / cpuMs],
    ["events-per-peer-and-second", events / peers / seconds],
    ["microseconds-per-event", (1_000 * cpuMs) / events],
    ["kilobytes-per-peer", rest.bytesPerPeer / 1_000],
    ["memory-gigabytes", rest.rssBytes / gigabyte],
    ["reached", rest.reached],
    ["minutes-in-all", rest.allMs / 60_000],
  ];
}

async function told(peers: number, seconds: number, progress: (line: string) => void): Promise<Told> {
  const program = fileURLToPath(new URL("./sim/world.mjs", import.meta.url));
  const directory = peers <= fullDirectoryMax ? "full" : "neighbors";
  const flags = ["--expose-gc", `--max-old-space-size=${heapMegabytes[directory]}`, "--max-semi-space-size=32"];
  const child = spawn(process.execPath, [...flags, program, String(peers), String(seconds), directory], {
    stdio: ["ignore", "pipe", "pipe"],
  });
  let answer = "";
  let said = "";
  child.stdout.on("data", (chunk) => {
    answer += String(chunk);
  });
  child.stderr.on("data", (chunk) => {
    said = (said + String(chunk)).slice(-4_096);
    const [last] = said.trim().split("\n").slice(-1);
    if (last !== "") progress(`${peers} peers, ${last}`);
  });
  const [code] = (await once(child, "close")) as [number | null];
  if (code !== 0) throw new Error(`the network of ${peers} peers failed (${code ?? "killed"}): ${said}`);
  return JSON.parse(answer) as Told;
}

/** Formats the rows as a table. */
export function simTable(rows: readonly Row[]): string {
  const head = ["figure", "peers", "runs", "median", "worst", "goal", ""];
  const cells = rows.map(({ figure, peers, runs, median, p99, goal, met }) => [
    figure,
    peers.toLocaleString("en"),
    String(runs),
    median.toLocaleString("en"),
    p99.toLocaleString("en"),
    goal === null ? "" : `${isShare(figure) ? "≥" : "≤"} ${goal}`,
    met === null ? "" : met ? "met" : "MISSED",
  ]);
  return columns(head, cells);
}
