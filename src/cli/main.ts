#!/usr/bin/env node
/** Entry of the command line: runs one command, and turns any error into one line and an exit code. */
import { CommanderError } from "commander";
import { exitFailed, exitFine } from "./exit-codes.js";
import { refusalOf } from "./failure.js";
import { makeProgram } from "./program.js";
import { printFailure } from "./terminal/output.js";

const words = process.argv.slice(2);
const color = !words.includes("--no-color");

process.on("uncaughtException", (error) => leave(error));
process.on("unhandledRejection", (error) => leave(error));

const program = makeProgram();
try {
  if (words.every((word) => word === "--no-color")) program.outputHelp();
  else {
    await program.parseAsync();
    // Sockets or standard input may still be open.
    process.exit();
  }
} catch (error) {
  leave(error);
}

function leave(error: unknown): never {
  // Commander throws after it has printed the help or the version.
  if (error instanceof CommanderError && error.exitCode === 0) process.exit(exitFine);
  const failure = refusalOf(error, program, words);
  printFailure(failure.message, { color });
  if (failure.exitCode === exitFailed && process.env.HEARSAY_DEBUG) console.error(error);
  process.exit(failure.exitCode);
}
