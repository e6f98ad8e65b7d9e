/** The flags and the help of `hearsay backup` and `hearsay restore`. */
import { Command } from "commander";
import { lazyAction } from "../action.ts";
import { contactOptions, dataDirOption, portOption, secondsOption } from "../options/flags.ts";
import { countValue } from "../options/values.ts";

/** Defines `hearsay backup`. It loads its code only when it runs. */
export function backupCommand(): Command {
  const command = new Command("backup")
    .summary("save all queues, stores and maps in one file")
    .description("Saves the queues and stores of a deployment as of one moment, and the latest maps of its network.")
    .argument("<file>", "file to write");
  return contactOptions(command)
    .addOption(portOption())
    .addOption(secondsOption("--timeout <time>", "timeout for joining, and then for each response of the leader", 10))
    .option("--service <name>", "save the deployment of this service (default: that of --data-dir, or the only one)")
    .option("--allow-incomplete", "without a majority, or during an upgrade, save what one replica has")
    .addHelpText("after", backupHelp)
    .action(lazyAction(async () => (await import("./backup/run-backup.ts")).runBackup));
}

/** Defines `hearsay restore`. */
export function restoreCommand(): Command {
  return new Command("restore")
    .summary("make a data directory from a backup")
    .description("Restores the file of hearsay backup into an empty data directory. It needs no other machine.")
    .argument("<file>", "file to read, or - for standard input")
    .addOption(dataDirOption())
    .option(
      "--copies <count>",
      "copies until more machines run (default: 1, or as in the backup if HEARSAY_PEERS or HEARSAY_SEEDS is set)",
      countValue(1, 1e12),
    )
    .addHelpText("after", restoreHelp)
    .action(lazyAction(async () => (await import("./backup/run-restore.ts")).runRestore));
}

const backupHelp = `
The application keeps running. With --data-dir, it may also be stopped. Queues
in memory, published messages and the secret are not in the backup.

The file is readable only by its owner, and replaces an existing one only when
it is complete. Later releases will keep reading it.

Examples:
  hearsay backup /backups/shop --data-dir /var/lib/shop
  HEARSAY_PEERS=10.0.0.1:7000 hearsay backup /backups/shop`;

const restoreHelp = `
Run it on one machine, as the application's user, and then start the application
there. Machines with empty directories join it. An old disk that returns loses
to it, and the jobs that it has added since the backup are imported.

Jobs that were running, or have finished since the backup, run again. Locks are
released. The directory gets the name of the backup's network.

Examples:
  hearsay restore /backups/shop --data-dir /var/lib/shop
  gunzip < /backups/shop.gz | hearsay restore - --data-dir /var/lib/shop`;
