/** `hearsay shards`: joins the network for a moment, and says where the shards are, or which host serves a key. */
import { Command } from "commander";
import { action } from "../action.ts";
import type { ObserverOptions } from "../observer.ts";
import { contactOptions, portOption, secondsOption } from "../options/flags.ts";

/** Defines `hearsay shards`, which exits with code 7 if the set, or the key's shard, has no host. */
export function shardsCommand(): Command {
  return contactOptions(
    new Command("shards")
      .summary("list the hosts of shards, or find the host of a key")
      .description(
        "Joins the network, prints which host has which shards, and leaves. With a key, it prints the key's shard and the host that serves it.",
      ),
  )
    .argument("[name]", "name of the shards, as in openShards (default: all)")
    .argument("[key]", "key whose host to find, such as room-7 (default: list all hosts)")
    .addOption(portOption())
    .addOption(secondsOption("--timeout <time>", "timeout for joining, and then for the list of hosts", 10))
    .addHelpText("after", shardsHelp)
    .action(action(runShards));
}

async function runShards(name: string | undefined, key: string | undefined, options: ObserverOptions): Promise<number> {
  const { printShards } = await import("./shards/print-shards.ts");
  return printShards(name, key, options);
}

const shardsHelp = `
The command shows what the hosts have announced, and sends them no call. So it
can lag a moment behind a move. A host is silent while other peers suspect it.

The exit code is 7 if no process hosts the named shards, or the key's shard.

Examples:
  hearsay shards --data-dir /var/lib/shop
  hearsay shards rooms room-7 --seed 127.0.0.1:5001`;
