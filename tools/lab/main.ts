/**
 * `npm run lab`: repeats published measurements of gossip protocols in the simulator, and checks the claims of this
 * project.
 */
import { Command, CommanderError, Option } from "commander";
import { exitFine } from "../../src/operate/cli/exit-codes.ts";
import { refusalOf } from "../../src/operate/cli/failure.ts";
import { countsValue, countValue } from "../../src/operate/cli/options/values.ts";
import { printFailure } from "../../src/operate/cli/terminal/output.ts";
import { fleetCommand } from "./fleet/command.ts";
import { type LabOptions, runExperiment } from "./run.ts";

const program = new Command("npm run lab --")
  .description(
    "Repeats published experiments in the simulator, and prints Hearsay's figures beside the published ones. Without a " +
      "name, lists the experiments. The exit code is 1 when a goal is missed.",
  )
  .argument("[name]", "experiment to run")
  .option(
    "--peers <list>",
    "sizes of the network, separated by commas; lifeguard, maelstrom, reconcile, and the kind stalls of liveness have " +
      "a fixed size (default: the experiment's)",
    countsValue(2, 100_000),
  )
  .option("--runs <count>", "networks of each kind (default: the experiment's)", countValue(1, 100_000))
  .addOption(
    new Option("--random-seed <number>", "random seed of the first run; each further run adds 1")
      .argParser(countValue(0, 2 ** 31))
      .default(1),
  )
  .option("--kinds <list>", "run only these kinds, separated by commas", (text) => text.split(","))
  .option("--full", "run the whole grid of lifeguard and liveness, which takes hours, instead of a part")
  .option("--out <folder>", "write NAME.json and NAME.svg to this folder")
  .option("--json", "print one JSON object per line to stdout")
  .option("--no-color", "print without colors, as with the variable NO_COLOR")
  .helpOption("-h, --help", "print this help")
  .addHelpText(
    "after",
    `
Examples:
  npm run lab
  npm run lab -- demers --out figures
  npm run lab -- hyparview --peers 10000 --kinds graph
  npm run lab -- fleet --help
  npm run -s lab -- plumtree --json | jq 'select(.met == false)'`,
  )
  .exitOverride()
  // Errors are printed below, on one line.
  .configureOutput({ outputError: () => {} })
  .action(async (name: string | undefined, options: LabOptions) => {
    process.exit(await runExperiment(name, options));
  });

const words = process.argv.slice(2);
// The fleet has options of its own.
const command = words[0] === "fleet" ? fleetCommand() : program;
try {
  await command.parseAsync(command === program ? words : words.slice(1), { from: "user" });
} catch (error) {
  if (error instanceof CommanderError && error.exitCode === 0) process.exit(exitFine);
  const { message, exitCode } = refusalOf(error, command, words);
  printFailure(message, { color: !words.includes("--no-color") });
  process.exit(exitCode);
}
