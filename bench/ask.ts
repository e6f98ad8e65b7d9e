/**
 * Measures how long a question between two processes takes, compared with NATS and a bare socket. The goals are ratios
 * of medians.
 */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { quantile } from "../tools/lab/experiments/rows.js";
import { installRivals, missingProgram } from "./broadcast/systems.js";
import { type Figure, figure } from "./figures.js";

/** Options of the benchmark. */
export interface AskBenchOptions {
  /** Turns of each system. A turn has 200 questions. */
  readonly rounds: number;
  /** Whether to measure NATS. */
  readonly rivals: boolean;
  readonly progress: (line: string) => void;
}

const limitMs = 300_000;
/** Goal for our time, as a multiple of a bare socket's. */
const socketGoal = 1.5;
/** Goal for our time, as a multiple of NATS's. */
const natsGoal = 1;

/** Returns the median and the 99th percentile of the times. */
export async function benchAsk({ rounds, rivals, progress }: AskBenchOptions): Promise<Figure[]> {
  const missing = rivals ? missingProgram("nats") : "--no-rivals";
  if (missing === undefined) await installRivals(progress);
  else progress(`nats is left out: ${missing}`);
  const names = ["hearsay", "socket", ...(missing === undefined ? ["nats"] : [])];
  const program = fileURLToPath(new URL("./ask/questions.mjs", import.meta.url));
  const args = [program, "ask", names.join(","), String(rounds)];
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: limitMs, maxBuffer: 1e8 });
  const times = new Map(
    (JSON.parse(stdout) as { name: string; timesMs: number[] }[]).map(({ name, timesMs }) => [name, timesMs]),
  );
  const ours = times.get("hearsay")!;
  const figures = [];
  for (const [name, goal] of [
    ["socket", socketGoal],
    ["nats", natsGoal],
  ] as const) {
    const theirs = times.get(name);
    if (theirs === undefined) continue;
    for (const share of [0.5, 0.99]) {
      const [one, other] = [quantile(ours, share), quantile(theirs, share)];
      figures.push(figure(`question and answer, p${100 * share}, ms; beside ${name}`, 2, one, other));
      if (share === 0.5) figures.push(figure(`the same, as a multiple of ${name}`, 2, one / other, null, goal));
    }
  }
  return figures;
}
