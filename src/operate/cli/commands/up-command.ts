/** The flags and the help of `hearsay up`. */

import { Command, Option } from "commander";
import { lazyAction } from "../action.ts";
import {
  day,
  everyOption,
  httpOption,
  livenessOption,
  messagesMax,
  metricsTokenOption,
  tokenOption,
  upSeedsMax,
} from "../options/flags.ts";
import { basePortValue, countValue, durationValue, portValue } from "../options/values.ts";

/** Defines `hearsay up`. Unlike the other commands, it serves the dashboard unless `--no-http` is given. */
export function upCommand(): Command {
  return new Command("up")
    .summary("run a whole network on this machine, and watch it")
    .description("Runs seeds and peers in one process, which only this machine can reach. A terminal shows them live.")
    .option(
      "--demo",
      "also run requests, and a queue with a schedule and with jobs in every state, on the native peers",
    )
    .option("--seeds <count>", "number of seeds, up to 50 (default: 3)", countValue(1, upSeedsMax))
    .option(
      "--config <file>",
      "run the seeds of this list, if they are on 127.0.0.1 and their ports are free; --seeds and --base-port override it (default: seeds on free ports)",
    )
    .option("--peers <count>", "number of peers, up to 500", countValue(1, 500), 8)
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
      "number of messages that each peer publishes (default: no limit; with --for, as many as fit before its last 10s, but at least 10)",
      countValue(0, messagesMax),
    )
    .addOption(everyOption("interval between messages of a peer (default: 5s, or less if --for is short)"))
    .addOption(
      new Option(
        "--dialect <name>",
        "protocol of the peers; with mixed, every second peer is classic, and native peers bridge the two",
      )
        .choices(["native", "classic", "mixed"])
        .default("native"),
    )
    .addOption(livenessOption(" (default: 1s; with --dialect classic: 13s)"))
    .option(
      "--log-dir <folder>",
      "directory for seedlog_<port>.txt and peerlog_<port>.txt, created if necessary; existing files are appended to (default: no log files)",
    )
    .option(
      "--overlay <file>",
      "at the end, write the peers and their links to a .dot, .gv or .json file (default: no file)",
    )
    .option(
      "--random-seed <number>",
      "seed of the random generator; the same value reproduces its choices, but not the timing of sockets (default: random)",
      countValue(0, 2 ** 32 - 1),
    )
    .addOption(
      new Option(
        "--redis [port]",
        "serve Redis clients on each native peer, starting at this port, with the password in HEARSAY_REDIS_PASSWORD or a generated one (default: any free ports)",
      )
        .argParser(portValue)
        .preset("0"),
    )
    .option("--redis-insecure", "generate no password, so that every user of this machine can use the Redis ports")
    .addOption(httpOption("a free port"))
    .option("--no-http", "disable the dashboard")
    .addOption(tokenOption())
    .addOption(metricsTokenOption())
    .addHelpText("after", upHelp)
    .action(lazyAction(async () => (await import("./up/run-up.ts")).runUp));
}

const upHelp = `
Publishing starts once all peers are connected. Each message is expected at
every other peer that had joined by then, except killed ones. At the end, the
command waits for late deliveries, and prints a summary. The exit code is 1 if a
delivery is missing, or the peers don't connect within five minutes. Classic
peers don't repair losses, so killing several at once can lose messages.

In a terminal, each row shows a peer's neighbors, messages and liveness. The
liveness is its slowest round trip, "suspect", or "dead 5/7" if five of seven
peers consider it dead. For a classic peer, it is the result of the latest test.
Without a terminal, the command prints plain lines.

With classic peers, a peer that joins from another process is shown as "ext",
and the summary leaves out its messages. If this process can't keep up, it says
that it is overloaded, and holds messages back.

With --demo, the peers also send requests to the topic price, and run the queue
mail with delayed, failing and scheduled jobs. In the dashboard's Queues tab,
click "Kill the leader": another replica takes over, and the charts mark the
failover.

The file of --overlay has the peers, and the links that both sides know when the
run ends. Killed peers are dashed. A peer in another process is named by its
address.

Examples:
  hearsay up
  hearsay up --demo
  hearsay up --peers 20 --for 60s
  hearsay up --for 10s --json
  hearsay up --for 10s --overlay overlay.dot   # then: dot -Tpng -O overlay.dot
  hearsay up --dialect classic --liveness 2s   # press k to kill a peer`;
