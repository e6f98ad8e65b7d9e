/** The flags and the help of `hearsay top`. */

import { Command } from "commander";
import { lazyAction } from "../action.ts";
import { messagesMax, secondsOption, tokenOption } from "../options/flags.ts";
import { countValue, endpointValue } from "../options/values.ts";

/** Defines `hearsay top`, which reads an admin endpoint over HTTP, and does not join the network. */
export function topCommand(): Command {
  return new Command("top")
    .summary("watch a running peer, seed or network in the terminal")
    .description(
      "Shows counters, rates, neighbors, known peers and the latest events of a peer, seed or network that was started with --http.",
    )
    .argument(
      "<endpoint>",
      "admin endpoint: a local port, ip:port, or a URL such as http://ip:port/hearsay",
      endpointValue,
    )
    .addOption(secondsOption("--every <time>", "refresh interval", 1))
    .option("--count <count>", "exit after this number of updates (default: no limit)", countValue(1, messagesMax))
    .addOption(tokenOption())
    .addHelpText("after", topHelp)
    .action(lazyAction(async () => (await import("./top/run-top.ts")).runTop));
}

const topHelp = `
Press q to quit. If the endpoint can't be reached at startup, the exit code is
1. Later failures are reported and retried.

Set HEARSAY_HTTP_TOKEN to the endpoint's token. A generated one follows /token/
in the link that the endpoint has printed or saved. That link also works as the
argument, but other users of the machine can read command lines.

Examples:
  hearsay top 8080                    # a local peer that runs with --http 8080
  hearsay top 3000/hearsay            # an endpoint that is mounted under a path
  hearsay top http://10.0.0.1:8080/ --http-token-file token
  hearsay top 8080 --json --count 1   # prints one update as JSON`;
