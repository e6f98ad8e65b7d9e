/** The flags and the help of `hearsay up`. */

import { Command, Option } from "commander";
import { action } from "../action.js";
import { day, everyOption, httpOption, livenessOption, messagesMax, tokenOption } from "../options/flags.js";
import { basePortValue, countValue, durationValue } from "../options/values.js";
import type { UpCommandOptions } from "./up/run-up.js";

/** `hearsay up`. */
export function upCommand(): Command {
  const count = (flags: string, text: string, min: number, max: number, value: number) =>
    new Option(flags, text).argParser(countValue(min, max)).default(value);
  return new Command("up")
    .summary("run a whole network on this machine, and watch it")
    .description("Runs seeds and peers in one process, which only this machine can reach. A terminal shows them live.")
    .addOption(count("--seeds <count>", "number of seeds", 1, 50, 3))
    .addOption(count("--peers <count>", "number of peers", 1, 500, 8))
    .option(
      "--base-port <number>",
      "first port to listen on; seeds and then peers take the ports from there on (default: any free ports)",
      basePortValue,
    )
    .option(
      "--for <time>",
      "end after this time, counted from when all peers are linked (default: run until stopped)",
      durationValue(100, day),
    )
    .addOption(count("--messages <count>", "number of messages that each peer publishes", 0, messagesMax, 10))
    .addOption(everyOption("time between two messages of a peer (default: 5s, or less if --for is short)"))
    .addOption(
      new Option("--dialect <name>", "protocol of the peers; with mixed, every second peer is classic")
        .choices(["native", "classic", "mixed"])
        .default("native"),
    )
    .addOption(livenessOption(" (default: 1s; with --dialect classic: 13s)"))
    .option("--log-dir <folder>", "folder for the log files (default: no log files)")
    .option(
      "--random-seed <number>",
      "number for the random choices; the same number repeats them",
      countValue(0, 2 ** 32 - 1),
    )
    .addOption(httpOption("a free port"))
    .option("--no-http", "serve no dashboard")
    .addOption(tokenOption())
    .addHelpText("after", upExamples)
    .action(
      action(async (options: UpCommandOptions) => {
        const { runUp } = await import("./up/run-up.js");
        return runUp(options);
      }),
    );
}

const upExamples = `
Examples:
  hearsay up
  hearsay up --peers 20 --for 60s
  hearsay up --for 10s --json
  hearsay up --dialect classic --liveness 2s    press k to kill a peer, and see how the others notice`;
