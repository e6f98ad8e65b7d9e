/** `hearsay sim`: runs the protocol on a virtual network with faults, in virtual time. */

import { closeSync, openSync, writeFileSync } from "node:fs";
import { createLogUpdate } from "log-update";
import type { PeerTuning } from "../../../../protocol/core/config.ts";
import type { ProcessorModel } from "../../../../sim/processors/model.ts";
import { randomSeedMax } from "../../../../sim/scenario/checks.ts";
import { type ScenarioReport, ScenarioRun } from "../../../../sim/scenario/run.ts";
import { type Scenario, scenario } from "../../../../sim/scenario/scenario.ts";
import { shrinkScenario } from "../../../../sim/scenario/shrink.ts";
import { swarmScenario } from "../../../../sim/scenario/swarm.ts";
import { SpacetimeRecorder } from "../../../../sim/trace/spacetime.ts";
import { spacetimeSvg } from "../../../../sim/trace/spacetime-svg.ts";
import type { MessageName } from "../../../../sim/trace/trace-filter.ts";
import type { TraceLine } from "../../../../sim/trace/trace-lines.ts";
import { exitFailed, exitFine, exitInterrupted, exitUnwritable } from "../../exit-codes.ts";
import { Failure, usageFailure } from "../../failure.ts";
import { type Output, type OutputOptions, writeWhole } from "../../terminal/output.ts";
import { takeTerminal } from "../../terminal/shutdown-signal.ts";
import { type FaultOptions, faultValues } from "./fault-options.ts";
import { checkMemory } from "./memory.ts";
import { printReport, printViolations, reportFields } from "./report.ts";
import { rangeChecked, readScenario } from "./scenario-file.ts";

/** The options of `hearsay sim`. Times are virtual milliseconds. */
export interface SimCommandOptions extends OutputOptions, FaultOptions {
  readonly peers: number;
  readonly seeds: number;
  readonly loss: number;
  readonly latency: readonly [minMs: number, maxMs: number];
  readonly for: number;
  readonly calm: number;
  readonly every?: number;
  readonly messages?: number;
  readonly bytes: number;
  /** Upload limit of each peer, in bytes a second. */
  readonly bandwidth?: number;
  readonly linkBandwidth?: number;
  readonly cores?: ProcessorModel["cores"];
  readonly cost?: ProcessorModel["costs"];
  readonly directory?: "full" | "neighbors";
  /** Default: 1, or the number in the scenario file. */
  readonly randomSeed?: number;
  readonly scenario?: string;
  /** Number of random scenarios to run. */
  readonly swarm?: number;
  /** No further scenario starts after this real time, in milliseconds. */
  readonly swarmTime?: number;
  readonly without?: readonly string[];
  readonly trace?: string;
  readonly spacetime?: string;
  readonly window?: readonly [fromMs: number, toMs: number];
  readonly highlight?: MessageName;
  readonly shrink?: boolean;
}

/** Real time between two checks for a request to stop, in milliseconds. */
const sliceMs = 100;
const shrinkRunsMax = 400;

/** Runs a scenario, or a swarm of random ones. Resolves with the exit code, which is 1 if a guarantee was violated. */
export async function runSim(options: SimCommandOptions): Promise<number> {
  const { output, shutdown } = takeTerminal(options);
  const isStopped = () => shutdown.isRequested;
  const { spacetime, window, highlight } = options;
  checkSwarm(options);
  if (spacetime === undefined && (window ?? highlight) !== undefined) {
    throw usageFailure("--window and --highlight have no effect without --spacetime");
  }
  if (options.swarm !== undefined) return runSwarm(options, output, isStopped);
  const chosen = rangeChecked(() => scenarioOf(options));
  checkMemory(chosen);
  if (window !== undefined && window[0] >= chosen.forMs + chosen.calmMs) {
    throw usageFailure(`--window begins after the end of the run, at ${chosen.forMs + chosen.calmMs} ms`);
  }
  const recorder = spacetime === undefined ? undefined : new SpacetimeRecorder(chosen, { window, highlight });
  const report = await runOne(chosen, options, output, isStopped, undefined, recorder);
  if (report === undefined) return exitInterrupted;
  if (recorder !== undefined) draw(spacetime!, recorder, report);
  printReport(report, output, repeatCommand(chosen));
  if (report.violations.length > 0 && options.shrink === true) {
    if (!(await shrink(report, output, isStopped))) return exitInterrupted;
  }
  return report.violations.length > 0 ? exitFailed : exitFine;
}

/** Refuses options that can't be used with a swarm, or without one. */
function checkSwarm(options: SimCommandOptions): void {
  const { swarm, swarmTime, without, scenario: file, spacetime, trace } = options;
  if (swarm === undefined) {
    const alone = swarmTime !== undefined ? "--swarm-time" : without !== undefined ? "--without" : undefined;
    if (alone !== undefined) throw usageFailure(`${alone} has no effect without --swarm`);
    return;
  }
  if (spacetime !== undefined) throw usageFailure("--spacetime draws a single run, and can't be used with --swarm");
  if (trace !== undefined && swarm > 1) throw usageFailure("--trace writes a single run: use --swarm 1");
  if (file !== undefined) throw usageFailure("--scenario can't be used with --swarm, which makes its own scenarios");
}

async function runSwarm(options: SimCommandOptions, output: Output, isStopped: () => boolean): Promise<number> {
  let failed = 0;
  let runs = 0;
  let overloaded = 0;
  const { without = [], swarmTime = Number.POSITIVE_INFINITY, randomSeed = 1 } = options;
  const end = randomSeed + options.swarm!;
  if (end - 1 > randomSeedMax)
    throw usageFailure(`the last random seed is ${randomSeedMax}: lower --random-seed or --swarm`);
  const endAt = performance.now() + swarmTime;
  const left = without.map((name) => ` --without ${name}`).join("");
  for (let number = randomSeed; number < end; number++) {
    if (performance.now() >= endAt) break;
    const name = `run ${runs + 1}/${options.swarm}`;
    const report = await runOne(swarmScenario(number, { without }), options, output, isStopped, name);
    if (report === undefined) break;
    runs++;
    if (report.work !== undefined) overloaded++;
    const { violations, hash } = report;
    output.event("run", { number, ...reportFields(report) });
    if (violations.length === 0) continue;
    failed++;
    output.line(`number ${number} (hash ${hash}):`);
    printViolations(report, output, `hearsay sim --swarm 1 --random-seed ${number}${left}`);
    if (options.shrink === true && !(await shrink(report, output, isStopped))) break;
  }
  if (overloaded > 0) output.line(`in ${overloaded} of ${runs} runs, work took CPU time`);
  output.line(`${runs - failed} runs met all guarantees, ${failed} did not`);
  output.event("swarm", { runs, failed, overloaded });
  if (isStopped()) return exitInterrupted;
  return failed > 0 ? exitFailed : exitFine;
}

/** Runs one scenario to its end, and shows its progress. Returns undefined if the user has stopped it. */
async function runOne(
  chosen: Scenario,
  options: SimCommandOptions,
  output: Output,
  isStopped: () => boolean,
  name?: string,
  recorder?: SpacetimeRecorder,
): Promise<ScenarioReport | undefined> {
  const trace = options.trace === undefined ? undefined : new TraceFile(options.trace);
  const bar = process.stderr.isTTY && !output.json ? createLogUpdate(process.stderr) : undefined;
  const endMs = chosen.forMs + chosen.calmMs;
  const startedAt = performance.now();
  const isTraced = trace !== undefined || recorder !== undefined;
  const listen = (line: TraceLine) => {
    trace?.write(line);
    recorder?.line(line);
  };
  const travelled = recorder === undefined ? undefined : recorder.travel.bind(recorder);
  const run = rangeChecked(() => new ScenarioRun(chosen, { trace: isTraced ? listen : undefined, travelled }));
  try {
    const isEnded = await runToEnd(run, isStopped, () => {
      if (performance.now() - startedAt > 1_000) bar?.(progressLine(run.at, endMs, name));
    });
    return isEnded ? run.report() : undefined;
  } finally {
    bar?.clear();
    trace?.close();
  }
}

/** Runs in slices, so that signals are handled between them. Returns false if the user has stopped the run. */
async function runToEnd(run: ScenarioRun, isStopped: () => boolean, sliceOver = () => {}): Promise<boolean> {
  while (!run.isOver) {
    const sliceEnd = performance.now() + sliceMs;
    while (!run.isOver && performance.now() < sliceEnd) run.step();
    sliceOver();
    await new Promise((resolve) => setImmediate(resolve));
    if (isStopped()) return false;
  }
  return true;
}

function draw(path: string, recorder: SpacetimeRecorder, { scenario, hash, lastedMs }: ScenarioReport): void {
  const title = `${scenario.name}, random seed ${scenario.randomSeed}, hash ${hash}`;
  const svg = spacetimeSvg(recorder.finish(lastedMs), title);
  writing(`the picture ${path}`, () => writeFileSync(path, svg));
}

/** Runs code that writes a file, and turns its error into a {@link Failure}. */
function writing<Result>(what: string, write: () => Result): Result {
  try {
    return write();
  } catch (error) {
    throw new Failure(`cannot write ${what}: ${(error as Error).message}`, exitUnwritable, error);
  }
}

function progressLine(at: number, endMs: number, name: string | undefined): string {
  const width = 30;
  const done = Math.min(width, Math.round((at / endMs) * width));
  const label = name === undefined ? "" : `${name}  `;
  return `${label}${"█".repeat(done)}${"░".repeat(width - done)} ${(at / 1_000).toFixed(0)} of ${(endMs / 1_000).toFixed(0)} virtual s`;
}

/** Prints a smaller scenario that violates the same guarantee. Returns false if the user has stopped the search. */
async function shrink(report: ScenarioReport, output: Output, isStopped: () => boolean): Promise<boolean> {
  const { promise } = report.violations[0]!;
  const fails = async (smaller: Scenario) => {
    if (isStopped()) return false;
    try {
      const run = new ScenarioRun(smaller);
      if (!(await runToEnd(run, isStopped))) return false;
      return run.report().violations.some((violation) => violation.promise === promise);
    } catch {
      return false;
    }
  };
  const progress = (smaller: Scenario, runs: number) =>
    output.note(`after ${runs} runs: ${smaller.peers} peers, ${smaller.steps.length} steps`);
  const smallest = await shrinkScenario(report.scenario, fails, { runsMax: shrinkRunsMax, progress });
  if (isStopped()) return false;
  output.line("the smallest scenario found that violates this guarantee, for hearsay sim --scenario FILE:");
  output.line(JSON.stringify(smallest, undefined, 2));
  output.event("shrunk", { scenario: smallest });
  return true;
}

function scenarioOf(options: SimCommandOptions): Scenario {
  if (options.scenario !== undefined) return readScenario(options.scenario, options.randomSeed);
  const { peers, seeds, loss: lossRate, latency, bytes, randomSeed = 1, directory, messages } = options;
  const [minMs, maxMs] = latency;
  const steps = Object.keys(faultValues).flatMap((name) => options[name as keyof FaultOptions] ?? []);
  const last = Math.max(0, ...steps.map((step) => step.atMs));
  if (last > options.for) throw usageFailure(`a fault at ${last} ms is after the end of the run: raise --for`);
  const config: PeerTuning = directory === undefined ? {} : { directory: { directory } };
  return scenario({
    name: "command line",
    randomSeed,
    peers,
    seeds,
    joinEveryMs: Math.min(50, Math.floor(5_000 / peers)),
    forMs: options.for,
    calmMs: options.calm,
    network: { latency: { kind: "uniform", minMs, maxMs }, lossRate, ...bandwidthOf(options) },
    ...processorsOf(options),
    workload: { everyMs: paceOf(options), bytes, ...(messages === undefined ? {} : { messagesMax: messages }) },
    config,
    steps,
  });
}

function processorsOf({ cores, cost: costs, overload }: SimCommandOptions): Pick<Scenario, "processors"> {
  if (cores !== undefined) return { processors: costs === undefined ? { cores } : { cores, costs } };
  if (costs === undefined && overload === undefined) return {};
  throw usageFailure(`${costs === undefined ? "--overload" : "--cost"} has no effect without --cores`);
}

function bandwidthOf({ bandwidth: peerBytesPerS, linkBandwidth: linkBytesPerS }: SimCommandOptions): object {
  if (peerBytesPerS === undefined && linkBytesPerS === undefined) return {};
  return { bandwidth: { peerBytesPerS, linkBytesPerS } };
}

/** Time between two messages. Without `--every`, the number of `--messages` is spread over `--for`. */
function paceOf({ every, messages, for: forMs }: SimCommandOptions): number {
  if (every !== undefined) return every;
  return messages === undefined ? 1_000 : Math.max(1, Math.floor(forMs / (messages + 1)));
}

/** The command that repeats this run. */
function repeatCommand({ randomSeed }: Scenario): string {
  const args = process.argv.slice(2).filter((arg) => arg !== "--json");
  const hasSeed = args.some((arg) => arg.startsWith("--random-seed"));
  const quoted = args.map((arg) => (/^[\w@%+:.,=/-]+$/.test(arg) ? arg : `'${arg.replaceAll("'", "'\\''")}'`));
  return ["hearsay", ...quoted, ...(hasSeed ? [] : ["--random-seed", String(randomSeed)])].join(" ");
}

/** Writes the trace as NDJSON, in large blocks. */
class TraceFile {
  readonly #path: string;
  readonly #file: number;
  #text = "";

  constructor(path: string) {
    this.#path = path;
    this.#file = writing(`the trace ${path}`, () => openSync(path, "w"));
  }

  write(line: TraceLine): void {
    this.#text += `${JSON.stringify(line)}\n`;
    if (this.#text.length > 65_536) this.#flush();
  }

  close(): void {
    this.#flush();
    closeSync(this.#file);
  }

  #flush(): void {
    const text = this.#text;
    this.#text = "";
    writing(`the trace ${this.#path}`, () => writeWhole(this.#file, text));
  }
}
