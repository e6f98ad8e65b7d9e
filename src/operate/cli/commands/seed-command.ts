/** The flags and the help of `hearsay seed`. */

import { Command } from "commander";
import { lazyAction } from "../action.ts";
import {
  httpOption,
  interfaceOption,
  logLevelOption,
  metricsTokenOption,
  networkOption,
  secretOptions,
  tokenOption,
} from "../options/flags.ts";
import { portValue } from "../options/values.ts";

/** Defines `hearsay seed`. Without a port, it prompts for one, like the original program. */
export function seedCommand(): Command {
  return secretOptions(new Command("seed"))
    .summary("run a seed, which tells new peers the addresses of others")
    .description(
      "Runs a seed until you stop it. A seed keeps a list of the peers, and tells new peers the addresses of others. It removes dead " +
        "peers from its list. Native and classic peers can use the same seed: see --dialect in hearsay peer --help.",
    )
    .argument(
      "[port]",
      "answers the prompt for the port, so the seed behaves like the original program, and logs to ./seedlog.txt (default: see --port)",
    )
    .option("--port <number>", "port to listen on; 0 picks a free port (default: prompts on standard input)", portValue)
    .addOption(interfaceOption())
    .addOption(networkOption())
    .option(
      "--config <file>",
      "list of seeds; the seed warns if it is not in it, and with a typed port listens on all interfaces if the list names another machine (default: config.txt, if it exists)",
    )
    .addOption(logLevelOption())
    .option(
      "--log-dir <folder>",
      "directory for the log file seedlog_<port>.txt, created if necessary (default: no file; without --port: ./seedlog.txt)",
    )
    .addOption(httpOption("no dashboard"))
    .addOption(tokenOption())
    .addOption(metricsTokenOption())
    .addHelpText("after", seedHelp)
    .action(lazyAction(async () => (await import("./seed/run-seed.ts")).runSeed));
}

const seedHelp = `
A seed prints "Seed is listening on port 5001" when it is ready, and then its
log. It tests a peer that is reported dead, and removes it if it is silent.
Classic peers have no network name, so --network applies only to native ones.

A seed whose port is typed, at the prompt or as the argument, behaves like the
original program. Unless it is given a secret, it admits everyone. So it listens
on loopback, unless --host or its list of seeds names another address. It logs
to seedlog.txt. Seeds in one directory share that file, so each line ends with a
label such as [seed 5001]. The argument overrides the port of HEARSAY_LISTEN,
and can't be combined with --port.

A list of seeds that can't be read is an error, which names the line.

In a terminal, the seed asks again if the port is mistyped, taken or not
permitted. Otherwise, as in "echo 5001 | hearsay seed", it exits.

npm passes options on only after --, as in "npm run seed -- 5001 --host
127.0.0.1".

Examples:
  hearsay seed --port 5001    # only this machine can reach it
  hearsay seed --port 5001 --secret-file ~/secret.txt
  hearsay seed 5001           # like the original program, after typing 5001`;
