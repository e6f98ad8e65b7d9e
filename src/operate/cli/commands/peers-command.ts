/** The flags and the help of `hearsay peers`. */

import { Command } from "commander";
import { lazyAction } from "../action.ts";
import { configText, dataDirOption, networkOption, secondsOption, secretOptions } from "../options/flags.ts";
import { addressValue, addressValues } from "../options/values.ts";

/** Defines `hearsay peers`. It does not join the network, so it has no flags for an address of its own. */
export function peersCommand(): Command {
  return secretOptions(new Command("peers"))
    .summary("list the peers that a running peer or seed knows")
    .description(
      "Asks a running peer which peers it knows, and prints them: address, id, status, zone, round-trip time, time since the last " +
        "contact, and tags. A seed answers with the peers that are registered with it. The command does not join the network.",
    )
    .argument(
      "[address]",
      "peer or seed to ask, as ip:port (default: the first of --peer, --seed and --config that answers)",
      addressValue,
    )
    .option("--peer <address>", "address of a peer to ask, as ip:port; can be repeated", addressValues)
    .option("--seed <address>", "address of a seed to ask, as ip:port; can be repeated", addressValues)
    .option("--config <file>", configText)
    .addOption(dataDirOption())
    .addOption(networkOption())
    .option(
      "--watch",
      "poll until stopped, even if a query fails; a terminal shows a live table, and otherwise changes follow the list",
    )
    .addOption(secondsOption("--every <time>", "with --watch: polling interval", 1))
    .addOption(secondsOption("--timeout <time>", "timeout for a response", 5))
    .addHelpText("after", peersHelp)
    .action(lazyAction(async () => (await import("./peers/run-peers.ts")).runPeers));
}

const peersHelp = `
RTT and SEEN are the last round trip and contact, as measured by the queried
peer, so they can be missing. At a seed, SEEN is the last registration. For a
peer that is gone, it is the time of its exit. "(can't be dialed)" marks a peer
behind NAT. The tags show a stable name as hearsay.stableName, a drain as
hearsay.isDraining, and the elected tasks that a peer runs as hearsay.tasks.

If the queried peer has a secret, the last lines group the members by the
fingerprints of their secrets. Use them to follow a rotation.

Examples:
  hearsay peers 127.0.0.1:6001
  hearsay peers --seed 10.0.0.1:5001 --secret-file ~/secret.txt --watch
  hearsay peers 127.0.0.1:6001 --json | jq 'select(.status == "alive")'`;
