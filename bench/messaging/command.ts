/** The flags and the output that the benchmarks of the harness share. */
import { Command } from "commander";
import { buildFolder, integer, nodeOption } from "../flags.ts";
import { type Comparison, type HarnessOptions, runHarness } from "../harness/harness.ts";
import type { FigureName } from "../harness/measured.ts";
import { harnessTable } from "../harness/table.ts";
import { progress, report } from "../output.ts";

/** The flags of {@link timedCommand}. */
export interface TimedFlags extends Omit<HarnessOptions, "progress"> {
  readonly json?: boolean;
  readonly seconds: number;
  readonly warmUpSeconds: number;
}

/** A command with the {@link TimedFlags}, and these defaults. */
export function timedCommand(
  name: string,
  defaults: Pick<TimedFlags, "rounds" | "seconds" | "warmUpSeconds">,
): Command {
  return new Command(name)
    .option("--rounds <n>", "turns of each system; the result is the median", integer(1, 1_000), defaults.rounds)
    .option("--baseline <dir>", "a built checkout or package, which takes turns with this one", buildFolder)
    .addOption(nodeOption())
    .option("--random-seed <n>", "chooses the times of the calls", integer(0, 2 ** 30), 1)
    .option("--no-rivals", "leave out the systems whose packages would be installed first")
    .option("--json", "print one JSON object for each load and system, with all figures, ratios and rounds")
    .option("--profile <dir>", "write a CPU profile of each process to this folder")
    .option("--seconds <n>", "seconds of each turn", integer(1, 3_600), defaults.seconds)
    .option(
      "--warm-up-seconds <n>",
      "seconds of load before a system's first turn",
      integer(0, 3_600),
      defaults.warmUpSeconds,
    );
}

/** The durations of a load. */
export function durationsOf({ seconds, warmUpSeconds }: TimedFlags): { turnMs: number; warmUpMs: number } {
  return { turnMs: 1_000 * seconds, warmUpMs: 1_000 * warmUpSeconds };
}

/** Runs the comparisons, and prints latency, CPU and any further figures. */
export async function measure(
  comparisons: readonly Comparison[],
  flags: TimedFlags,
  further: readonly FigureName[] = [],
): Promise<void> {
  const rows = await runHarness(comparisons, { ...flags, progress });
  report(rows, () => harnessTable(rows, ["p50Ms", "p99Ms", "cpuPerMessageUs", ...further]), flags.json);
}
