/** `npm run differential`: runs random programs of BullMQ on Redis and on Hearsay. See docs/internals/tests.md. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Command, InvalidArgumentError, Option } from "commander";
import {
  exitConfig,
  exitFailed,
  exitFine,
  exitInterrupted,
  exitTimeout,
  exitUsage,
} from "../../src/operate/cli/exit-codes.ts";
import { countValue } from "../../src/operate/cli/options/values.ts";
import { accepted } from "./accepted.ts";
import { type Store, startWorld, stores } from "./backends.ts";
import type { Setting } from "./calls/pair.ts";
import { callKinds } from "./calls/table.ts";
import { stepsMax } from "./clock.ts";
import { acceptedInFlows } from "./flows/accepted.ts";
import { flowKinds } from "./flows/program.ts";
import { type DifferentialEvent, describe, linesOf } from "./output.ts";
import { drawPlan, type Plan } from "./plan.ts";
import { planted, plants } from "./planted.ts";
import { HungError, runPlan } from "./run.ts";
import { shrink } from "./shrink.ts";
import { Totals } from "./totals.ts";
import { type Workload, workloads } from "./workloads.ts";

interface Replay {
  readonly path: string;
  readonly plan: Plan;
}

interface Options {
  readonly workload: Workload;
  readonly runs: number;
  readonly randomSeed: number;
  readonly steps?: number;
  readonly store: Store;
  readonly replay?: readonly Replay[];
  readonly expose?: readonly string[];
  readonly plant?: string;
  readonly shrink: number;
  readonly json?: boolean;
}

function replayValue(path: string, earlier: readonly Replay[] = []): Replay[] {
  try {
    const plan: Plan = JSON.parse(readFileSync(path, "utf8"));
    if (!Array.isArray(plan?.program)) throw new Error("it has no list named program");
    for (const [name] of plan.program) if (!Object.hasOwn(callKinds, name)) throw new Error(`${name} is not a call`);
    for (const [name] of plan.flows ?? [])
      if (!Object.hasOwn(flowKinds, name)) throw new Error(`${name} is not a call`);
    return [...earlier, { path, plan }];
  } catch (error) {
    throw new InvalidArgumentError(`This is not a plan: ${(error as Error).message}.`);
  }
}

const allAccepted = { ...accepted, ...acceptedInFlows };
const reasons = Object.entries(allAccepted).map(([name, { reason }]) => `  ${name}: ${reason}`);
const command = new Command("npm run differential --")
  .description("Runs random programs of BullMQ on a real Redis and on Hearsay, and prints where they differ.")
  .addOption(new Option("--workload <name>", "what to compare").choices(workloads).default("calls"))
  .option("--runs <count>", "number of runs", countValue(1, 1_000_000), 20)
  .option("--random-seed <number>", "random seed of the first run", countValue(0, 2 ** 31), 1)
  .option("--steps <count>", "number of calls in a program (default: 80, or 40 for moves)", countValue(1, stepsMax))
  .addOption(new Option("--store <name>", "where Hearsay keeps the jobs").choices(stores).default("directory"))
  .option("--replay <files...>", "run the plans in these files instead", replayValue)
  .addOption(
    new Option("--expose <names...>", "report these accepted differences too").choices(Object.keys(allAccepted)),
  )
  .addOption(new Option("--plant <name>", "put a fault into Hearsay's backend").choices(Object.keys(plants)))
  .option("--shrink <count>", "number of distinct differences whose plans are shrunk", countValue(0, 1_000), 3)
  .option("--json", "print a line of JSON for each difference, and one for the summary")
  .addHelpText("after", `\nAccepted differences:\n${reasons.join("\n")}`)
  .addHelpText(
    "after",
    "\nExit codes: 0 no difference, 1 differences, 2 wrong usage, 5 a backend does not start, 8 a run hangs, 130 interrupted.",
  )
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? exitFine : exitUsage));
const options = command.parse().opts<Options>();
const { workload, replay, store, expose = [], plant } = options;
const steps = options.steps ?? (workload === "moves" ? 40 : 80);

function print(event: DifferentialEvent): void {
  console.log(options.json ? JSON.stringify(event) : [...linesOf(event)].join("\n"));
}

function commandFor(randomSeed: number, saved: Replay | undefined): string {
  const run = saved
    ? `--replay ${saved.path}`
    : `--workload ${workload} --random-seed ${randomSeed} --runs 1 --steps ${steps}`;
  const more = [
    `--store ${store}`,
    ...expose.map((name) => `--expose ${name}`),
    ...(plant ? [`--plant ${plant}`] : []),
  ];
  return `npm run differential -- ${run} ${more.join(" ")}`;
}

async function start(): Promise<Setting> {
  const folder = mkdtempSync(join(tmpdir(), "hearsay-differential-"));
  process.on("exit", () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
  const world = await startWorld(store, folder).catch(({ message }: Error) => {
    console.error(message);
    process.exit(exitConfig);
  });
  const hearsay = plant === undefined ? world.hearsay : { factory: planted(world.hearsay.factory, plant) };
  const inForce = <Rule>(all: Readonly<Record<string, Rule>>): Rule[] =>
    Object.entries(all).flatMap(([name, rule]) => (expose.includes(name) ? [] : [rule]));
  return {
    world: { ...world, hearsay },
    rules: inForce(accepted),
    flowRules: inForce(acceptedInFlows),
    totals: new Totals(),
  };
}

/** @returns the number of runs that differ */
async function compareAll(setting: Setting): Promise<number> {
  const runs = replay?.length ?? options.runs;
  const shrunk = new Set<string>();
  let differed = 0;
  for (let index = 0; index < runs; index++) {
    const randomSeed = options.randomSeed + index;
    const saved = replay?.[index];
    const plan = saved?.plan ?? drawPlan(workload, randomSeed, steps);
    const reproduce = commandFor(randomSeed, saved);
    const difference = await runPlan(setting, plan).catch((error) => {
      if (!(error instanceof HungError)) throw error;
      console.error(`${error.message}: ${reproduce}`);
      process.exit(exitTimeout);
    });
    let finding = difference && { plan, difference };
    const name = saved?.path ?? `seed ${randomSeed}`;
    console.error(`[${index + 1}/${runs}] ${name}: ${finding === undefined ? "matched" : describe(finding)}`);
    if (finding === undefined) continue;
    differed++;
    if (shrunk.size < options.shrink && !shrunk.has(describe(finding))) {
      shrunk.add(describe(finding));
      finding = await shrink(finding, (smaller) => runPlan({ ...setting, totals: new Totals() }, smaller));
    }
    print({ event: "difference", randomSeed: saved ? undefined : randomSeed, ...finding, reproduce });
  }
  print({ event: "summary", matched: runs - differed, differed, ...setting.totals });
  return differed;
}

// Cron patterns without a time zone use that of the process.
process.env.TZ = "UTC";
// To Hearsay, a skipped hour looks like a stall, and like a queue without a worker.
process.removeAllListeners("warning");
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit(exitInterrupted));
const differed = await compareAll(await start());
// A pipe may not have taken all of the output yet.
process.stdout.write("", () => process.exit(differed === 0 ? exitFine : exitFailed));
