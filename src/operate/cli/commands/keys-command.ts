/** The flags and the help of `hearsay keys` and its subcommands. */
import { Command, Option } from "commander";
import { lazyAction } from "../action.ts";
import { day } from "../options/flags.ts";
import { countValue, durationValue } from "../options/values.ts";
import { recoverCommand, visitingCommand, withSubcommands } from "./stored-commands.ts";

const values = () => import("./keys/values.ts");
const stores = () => import("./keys/stores.ts");
const backups = () => import("./keys/backups.ts");

/** Defines `hearsay keys` with all its subcommands. Each loads its code only when it runs. */
export function keysCommand(): Command {
  const commands = [
    visitingCommand("list", "list the stores, or the keys of one with their values", "store")
      .argument("[store]", "name of the store (default: list the stores)")
      .argument("[prefix]", "only the keys that begin with this (default: all)")
      .option("--limit <count>", "print at most this many keys (default: all)", countValue(1, 1e12))
      .action(lazyAction(async () => (await values()).runList)),
    namedCommand("status", "print a store's size, locks, replicas and voters").action(
      lazyAction(async () => (await stores()).runStatus),
    ),
    namedCommand("locks", "list the held locks with their holder, age and waiters").action(
      lazyAction(async () => (await stores()).runLocks),
    ),
    keyCommand("get", "print the value of a key as JSON").action(lazyAction(async () => (await values()).runGet)),
    keyCommand("set", "write a key, and print its new version")
      .argument("<value>", "JSON, or - to read it from standard input")
      .option("--text", "store the value as a string, exactly as it is given")
      .option("--ttl <time>", "the key expires after this time (default: never)", durationValue(1, 3_650 * day))
      .addOption(versionOption())
      .action(lazyAction(async () => (await values()).runSet)),
    keyCommand("delete", "delete a key")
      .addOption(versionOption())
      .action(lazyAction(async () => (await values()).runDelete)),
    namedCommand("drop", "delete a store without held locks, with all its keys")
      .option("--yes", "do not ask for confirmation")
      .action(lazyAction(async () => (await stores()).runDrop)),
    namedCommand("export", "write all keys, as they are at one moment, as JSON Lines")
      .argument("[file]", "file to write, or - for standard output (default: -)")
      .option("--allow-incomplete", "export although replicas that are out of reach may have later writes")
      .action(lazyAction(async () => (await backups()).runExport)),
    namedCommand("import", "write the keys of an export that the store lacks")
      .argument("[file]", "file to read, or - for standard input (default: -)")
      .option("--overwrite", "also replace the values of keys that the store has")
      .option("--allow-incomplete", "accept an export that is cut off, or from which keys were deleted")
      .action(lazyAction(async () => (await backups()).runImport)),
    recoverCommand("store", "all stores that wait for their voters").action(
      lazyAction(async () => (await import("./queue/run-recover.ts")).runStoreRecover),
    ),
  ];
  const keys = new Command("keys")
    .summary("inspect and manage key-value stores")
    .description("Inspects and manages the stores that programs open with hearsay/keys.")
    .helpCommand(false)
    .addHelpText("after", keysHelp);
  return withSubcommands(keys, commands, subcommandHelp);
}

function namedCommand(name: string, summary: string): Command {
  return visitingCommand(name, summary, "store").argument("<store>", "name of the store");
}

function keyCommand(name: string, summary: string): Command {
  return namedCommand(name, summary).argument("<key>", "the key");
}

function versionOption(): Option {
  return new Option(
    "--if-version <version>",
    "only if the key has this version; 0 stands for an absent key (default: any)",
  ).argParser(countValue(0, Number.MAX_SAFE_INTEGER));
}

const keysHelp = `
Shards keep their state in the stores shards/<name>, and elections use
hearsay/leaders, or hearsay/leaders/<service> in a named service. hearsay queue
recover, retire and replica cover stores too.

With a data directory, the commands also work while the application is stopped,
and set and import create a missing store. Only import creates a missing
directory. A change that has timed out may still take effect.

Examples:
  export HEARSAY_DATA_DIR=/var/lib/shop   # or HEARSAY_SEEDS, or HEARSAY_PEERS
  hearsay keys list
  hearsay keys set app user/ann '{"plan":"pro"}'
  hearsay keys set app banner 'Back at noon' --text --ttl 2h
  hearsay keys get app user/ann
  hearsay keys list app user/ --json | jq .value`;

const subcommandHelp: Readonly<Record<string, string>> = {
  locks: `
A lock ends after the time in the column "left", unless its holder renews it.
"waiting" counts the calls of all processes. The first ten places of its line
follow each lock. Shards and elections have their locks in hearsay/leaders, or
in hearsay/leaders/<service>.`,

  drop: `
A script must pass --yes. If the application is stopped, the command waits for
the locks of killed processes to expire. For a long ttlMs, raise --timeout.`,

  export: `
The store keeps running. Locks are left out. If its leader changes meanwhile,
the command fails: repeat it.

The file is readable only by its owner. As an argument, it replaces an existing
one only when it is complete. Later releases will keep reading it.

Examples:
  hearsay keys export app /backups/app.jsonl
  (umask 077; hearsay keys export app | gzip > /backups/app.jsonl.gz)`,

  import: `
The whole export is checked before the first key is written. If the import is
interrupted or the store fills up, run it again.

Keys expire when they would have, and those that have are skipped. Keys that are
not in the export stay: to get exactly its state, drop the store first. Later
versions and fencing tokens are above all that the exported store had given.

Examples:
  hearsay keys import app /backups/app.jsonl
  gunzip < /backups/app.jsonl.gz | hearsay keys import app --overwrite`,

  recover: `
It works like hearsay queue recover, and covers the whole deployment with its
queues. If the missing voters return, their files are set aside.`,
};
