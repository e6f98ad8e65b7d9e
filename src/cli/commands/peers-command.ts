/** The flags and the help of `hearsay peers`. */

import { Command } from "commander";
import { lazyAction } from "../action.js";
import { dataDirOption, networkOption, secondsOption, secretOptions } from "../options/flags.js";
import { addressValue, addressValues } from "../options/values.js";

/** Defines `hearsay peers`. It does not join the network, so it has no flags for an address of its own. */
export function peersCommand(): Command {
  return secretOptions(new Command("peers"))
    .summary("list the peers that a running peer or seed knows")
    .description(
      "Asks a running peer which peers it knows, and prints them: address, id, status, round-trip time, time since the last " +
        "contact, and tags. A seed answers with the peers that are registered with it. The command does not join the network.",
    )
    .argument(
      "[address]",
      "peer or seed to ask, as ip:port (default: the first of --peer, --seed and --config that answers)",
      addressValue,
    )
    .option("--peer <address>", "address of a peer to ask, as ip:port; can be repeated", addressValues)
    .option("--seed <address>", "address of a seed to ask, as ip:port; can be repeated", addressValues)
    .option("--config <file>", "file with a list of seeds, one ip:port per line (default: config.txt, if it exists)")
    .addOption(dataDirOption())
    .addOption(networkOption())
    .option("--watch", "poll until stopped, and print changes")
    .addOption(secondsOption("--every <time>", "with --watch: polling interval", 1))
    .addOption(secondsOption("--timeout <time>", "timeout for a response", 5))
    .addHelpText("after", peersExamples)
    .action(lazyAction(async () => (await import("./peers/run-peers.js")).runPeers));
}

const peersExamples = `
Examples:
  hearsay peers 127.0.0.1:6001
  hearsay peers --seed 10.0.0.1:5001 --secret-file secret.txt --watch
  hearsay peers 127.0.0.1:6001 --json | jq -r 'select(.status == "alive") | .address'`;
