/** Runs one command, and turns any error into one line and an exit code. */
import { inspect } from "node:util";
import { type Command, CommanderError } from "commander";
import { readVariable } from "../../peer/net/platform/read-variable.ts";
import { withoutKeys } from "../../peer/net/security/key-text.ts";
import { exitFailed, exitFine } from "./exit-codes.ts";
import { refusalOf } from "./failure.ts";
import { makeProgram } from "./program.ts";
import { printableLines } from "./terminal/escapes.ts";
import { exitWhenWritten } from "./terminal/exit.ts";
import { printFailure } from "./terminal/output.ts";

const args = process.argv.slice(2);
const color = !args.includes("--no-color");

/** Runs the command that the arguments of the process name, and ends the process. */
export async function runCommand(): Promise<void> {
  const program = makeProgram();
  process.on("uncaughtException", (error) => void leave(program, error, true));
  process.on("unhandledRejection", (error) => void leave(program, error, true));
  try {
    if (args.every((word) => word === "--no-color")) program.outputHelp();
    else {
      await program.parseAsync();
      // Exits explicitly, because sockets or standard input may still be open.
      await exitWhenWritten(Number(process.exitCode ?? exitFine), { color });
    }
  } catch (error) {
    await leave(program, error, false);
  }
}

function leave(program: Command, error: unknown, isUncaught: boolean): Promise<never> {
  // Commander throws after it has printed the help or the version.
  if (error instanceof CommanderError && error.exitCode === 0) process.exit(exitFine);
  const failure = refusalOf(error, program, args);
  printFailure(failure.message, { color });
  if (failure.exitCode === exitFailed && readVariable("HEARSAY_DEBUG"))
    console.error(printableLines(withoutKeys(inspect(error))));
  return exitWhenWritten(failure.exitCode, { color }, isUncaught);
}
