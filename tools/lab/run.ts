/** Runs an experiment in a thread, prints its figures, and writes them to files. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { createLogUpdate } from "log-update";
import { exitFailed, exitFine, exitInterrupted, exitUnwritable } from "../../src/operate/cli/exit-codes.ts";
import { Failure, usageFailure } from "../../src/operate/cli/failure.ts";
import { Output, type OutputOptions } from "../../src/operate/cli/terminal/output.ts";
import { ShutdownSignal } from "../../src/operate/cli/terminal/shutdown-signal.ts";
import type { Experiment, ExperimentOptions } from "./experiments/experiment.ts";
import { experimentNamed, experiments } from "./experiments/registry.ts";
import type { ExperimentRow } from "./experiments/rows.ts";
import { svgOf } from "./picture/svg.ts";
import { experimentLines, experimentTable, lackOf } from "./table.ts";
import type { ExperimentNews, ExperimentTask } from "./worker.ts";

/** The options of `npm run lab`. */
export interface LabOptions extends OutputOptions {
  readonly peers?: readonly number[];
  readonly runs?: number;
  readonly randomSeed: number;
  readonly kinds?: readonly string[];
  readonly full?: boolean;
  /** Folder for `NAME.json` and `NAME.svg`. */
  readonly out?: string;
}

/** Enough for 10,000 peers, with a reserve. V8 ends a thread that needs more. */
const memoryLimits = { maxOldGenerationSizeMb: 16_384, maxYoungGenerationSizeMb: 96 };
/** Shortest time between two lines of progress, if the output is not a terminal. */
const progressPauseMs = 2_000;

/** Runs an experiment, or lists all. Resolves with the exit code, which is 1 if a goal is missed. */
export async function runExperiment(name: string | undefined, options: LabOptions): Promise<number> {
  const shutdown = new ShutdownSignal();
  const output = new Output(options, () => shutdown.requestOnce());
  if (name === undefined) {
    for (const line of experimentLines(experiments)) output.line(line);
    for (const { name, summary, source, peers, runs, kinds } of experiments) {
      output.jsonLine({ experiment: name, summary, source, peers, runs, kinds });
    }
    await output.flush();
    return exitFine;
  }
  const experiment = experimentNamed(name);
  if (experiment === undefined) {
    throw usageFailure(`there is no experiment "${name}": ${experiments.map((one) => one.name).join(", ")}`);
  }
  const task = { name, options: optionsOf(experiment, options) };
  if (options.out !== undefined) makeFolder(options.out);
  const rows: ExperimentRow[] = [];
  const isComplete = await measured(task, shutdown, (row) => {
    rows.push(row);
    const warning = lackOf(row);
    if (warning !== undefined) output.warning(warning);
    output.jsonLine(row);
  });
  if (!isComplete) return exitInterrupted;
  for (const line of experimentTable(experiment, rows)) output.line(line);
  if (options.out !== undefined) {
    for (const path of writeFiles(options.out, experiment, task.options, rows)) output.note(`written: ${path}`);
  }
  await output.flush();
  return rows.some(({ met }) => met === false) ? exitFailed : exitFine;
}

function optionsOf(experiment: Experiment, options: LabOptions): ExperimentOptions {
  const { name, runs: usualRuns, kinds: allKinds } = experiment;
  const { peers, runs = usualRuns, randomSeed, kinds = allKinds, full: isFull = false } = options;
  const unknown = kinds.find((kind) => !allKinds.includes(kind));
  if (unknown !== undefined) throw usageFailure(`--kinds: ${name} has ${allKinds.join(", ")}, not "${unknown}"`);
  if (peers !== undefined) checkPeers(experiment, kinds, peers);
  return { peers, runs, randomSeed, kinds, isFull };
}

/** Refuses sizes that a kind of runs can't have. */
function checkPeers(experiment: Experiment, kinds: readonly string[], peers: readonly number[]): void {
  const { name } = experiment;
  const own = kinds.find((kind) => experiment.ownSize(kind) !== undefined);
  if (own !== undefined) {
    const isWhole = experiment.kinds.every((kind) => experiment.ownSize(kind) !== undefined);
    const [what, hint] = isWhole
      ? [`the experiment ${name}`, ""]
      : [`the kind ${own} of ${name}`, "; name others with --kinds"];
    throw usageFailure(`--peers: ${what} is defined by its size, ${experiment.ownSize(own)}${hint}`);
  }
  const needs = (kind: string) => experiment.leastPeers(kind);
  const least = Math.max(...kinds.map(needs));
  const tooSmall = peers.find((size) => size < least);
  if (tooSmall === undefined) return;
  const kind = kinds.find((one) => needs(one) === least);
  throw usageFailure(`--peers: the kind ${kind} of ${name} needs ${least} peers at least, not ${tooSmall}`);
}

/** Runs the task in a thread. Resolves with false if the user has ended it. */
async function measured(
  task: ExperimentTask,
  shutdown: ShutdownSignal,
  found: (row: ExperimentRow) => void,
): Promise<boolean> {
  const worker = new Worker(new URL("./worker.ts", import.meta.url), {
    workerData: task,
    resourceLimits: memoryLimits,
  });
  const progress = new ProgressLine();
  try {
    return await new Promise<boolean>((resolve, reject) => {
      worker.on("message", (news: ExperimentNews) => {
        if ("row" in news) found(news.row);
        else progress.show(`${task.name}: ${news.progress}`);
      });
      worker.on("error", reject);
      worker.on("exit", (code) =>
        code === 0 ? resolve(true) : reject(new Error(`the thread of ${task.name} has ended with ${code}`)),
      );
      shutdown.requested.then(() => resolve(false));
    });
  } finally {
    progress.clear();
    await worker.terminate();
  }
}

/** Shows the progress: on a terminal as one line that changes, otherwise as a line now and then. */
class ProgressLine {
  readonly #startedAt = performance.now();
  readonly #bar = process.stderr.isTTY ? createLogUpdate(process.stderr) : undefined;
  #shownAt = Number.NEGATIVE_INFINITY;

  show(text: string): void {
    const now = performance.now();
    const line = `${Math.round((now - this.#startedAt) / 1_000)} s  ${text}`;
    if (this.#bar !== undefined) this.#bar(line);
    else if (now - this.#shownAt >= progressPauseMs) {
      this.#shownAt = now;
      process.stderr.write(`${line}\n`);
    }
  }

  clear(): void {
    this.#bar?.clear();
  }
}

function makeFolder(folder: string): void {
  try {
    mkdirSync(folder, { recursive: true });
  } catch (error) {
    throw new Failure(`cannot make the folder ${folder}: ${(error as Error).message}`, exitUnwritable, error);
  }
}

/** Writes the figures as JSON and as a picture. Returns the paths. */
function writeFiles(
  folder: string,
  experiment: Experiment,
  options: ExperimentOptions,
  rows: readonly ExperimentRow[],
): string[] {
  const { name, summary, source } = experiment;
  const peers = [...new Set(rows.map((row) => row.peers))];
  const texts = {
    json: `${JSON.stringify({ experiment: name, summary, source, options: { ...options, peers }, rows }, undefined, 2)}\n`,
    svg: svgOf(experiment.picture(rows)),
  };
  return Object.entries(texts).map(([ending, text]) => {
    const path = join(folder, `${name}.${ending}`);
    try {
      writeFileSync(path, text);
    } catch (error) {
      throw new Failure(`cannot write ${path}: ${(error as Error).message}`, exitUnwritable, error);
    }
    return path;
  });
}
