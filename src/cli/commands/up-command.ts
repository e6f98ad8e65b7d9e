/** The flags and the help of `hearsay up`. */

import { Command, Option } from "commander";
import { lazyAction } from "../action.js";
import {
  day,
  everyOption,
  httpOption,
  livenessOption,
  messagesMax,
  metricsTokenOption,
  tokenOption,
  upSeedsMax,
} from "../options/flags.js";
import { basePortValue, countValue, durationValue, portValue } from "../options/values.js";

/** Defines `hearsay up`. Unlike the other commands, it serves the dashboard unless `--no-http` is given. */
export function upCommand(): Command {
  return new Command("up")
    .summary("run a whole network on this machine, and watch it")
    .description("Runs seeds and peers in one process, which only this machine can reach. A terminal shows them live.")
    .option(
      "--demo",
      "also run requests, and a queue with a schedule and with jobs in every state, on the native peers",
    )
    .option("--seeds <count>", "number of seeds (default: 3)", countValue(1, upSeedsMax))
    .option(
      "--config <file>",
      "run the seeds of this list, if they are on 127.0.0.1 and their ports are free; --seeds and --base-port override it",
    )
    .option("--peers <count>", "number of peers", countValue(1, 500), 8)
    .option(
      "--base-port <number>",
      "first port to listen on; seeds and then peers use consecutive ports (default: any free ports)",
      basePortValue,
    )
    .option(
      "--for <time>",
      "exit after this time, counted from when all peers are linked (default: run until stopped)",
      durationValue(100, day),
    )
    .option(
      "--messages <count>",
      "number of messages that each peer publishes (default: 10; no limit for a --demo without --for)",
      countValue(0, messagesMax),
    )
    .addOption(everyOption("interval between messages of a peer (default: 5s, or less if --for is short)"))
    .addOption(
      new Option("--dialect <name>", "protocol of the peers; with mixed, every second peer is classic")
        .choices(["native", "classic", "mixed"])
        .default("native"),
    )
    .addOption(livenessOption(" (default: 1s; with --dialect classic: 13s)"))
    .option("--log-dir <folder>", "directory for the log files (default: no log files)")
    .option("--overlay <file>", "at the end, write the peers and their links to a .dot or .json file")
    .option(
      "--random-seed <number>",
      "seed of the random generator; the same value reproduces its choices",
      countValue(0, 2 ** 32 - 1),
    )
    .addOption(
      new Option(
        "--redis [port]",
        "serve Redis clients on each native peer, starting at this port (default: any free ports)",
      )
        .argParser(portValue)
        .preset("0"),
    )
    .addOption(httpOption("a free port"))
    .option("--no-http", "disable the dashboard")
    .addOption(tokenOption())
    .addOption(metricsTokenOption())
    .addHelpText("after", upExamples)
    .action(lazyAction(async () => (await import("./up/run-up.js")).runUp));
}

const upExamples = `
Examples:
  hearsay up
  hearsay up --demo                             kill the leader in the dashboard's Queues tab
  hearsay up --peers 20 --for 60s
  hearsay up --for 10s --json
  hearsay up --for 10s --overlay overlay.dot    then: dot -Tpng -O overlay.dot
  hearsay up --dialect classic --liveness 2s    press k to kill a peer, and see how the others notice`;
