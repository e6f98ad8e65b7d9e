/** The command line: the list of its commands, and what they have in common. */
import { Command } from "commander";
import { version } from "../observe/version.js";
import { askCommand } from "./commands/ask-command.js";
import { dispatchCommand, requestCommand } from "./commands/call-commands.js";
import { doctorCommand } from "./commands/doctor-command.js";
import { getCommand, setCommand } from "./commands/latest-commands.js";
import { peerCommand } from "./commands/peer-command.js";
import { peersCommand } from "./commands/peers-command.js";
import { playgroundCommand } from "./commands/playground-command.js";
import { publishCommand } from "./commands/publish-command.js";
import { queueCommand } from "./commands/queue-command.js";
import { secretCommand } from "./commands/secret-command.js";
import { seedCommand } from "./commands/seed-command.js";
import { simCommand } from "./commands/sim-command.js";
import { subscribeCommand } from "./commands/subscribe-command.js";
import { topCommand } from "./commands/top-command.js";
import { topicsCommand } from "./commands/topics-command.js";
import { upCommand } from "./commands/up-command.js";
import { keptFlagsWarning } from "./options/npm-flags.js";
import { printWarning, writeNow } from "./terminal/output.js";

/** All commands, in the order of the help. */
const commands = [
  seedCommand,
  peerCommand,
  peersCommand,
  publishCommand,
  subscribeCommand,
  askCommand,
  requestCommand,
  dispatchCommand,
  queueCommand,
  topicsCommand,
  getCommand,
  setCommand,
  secretCommand,
  doctorCommand,
  simCommand,
  playgroundCommand,
  topCommand,
  upCommand,
];

/** Builds the command line. The command that runs sets `process.exitCode`. */
export function makeProgram(): Command {
  const program = new Command("hearsay")
    .description("A peer-to-peer gossip network, with pub/sub, requests and job queues.")
    .version(version, "--version", "print the version")
    .helpOption("-h, --help", "print this help")
    .helpCommand(false)
    .option("--no-color", "print without colors, as with the variable NO_COLOR")
    .addHelpText("after", rootExamples)
    // Options after a command's name belong to that command, because `sim` and `sim replay` share some option names.
    .enablePositionalOptions()
    // The value of a flag that npm has kept is a stray argument. So this warning must precede the usage error.
    .hook("preSubcommand", (_program, command) => {
      const warning = keptFlagsWarning(command);
      if (warning !== undefined) printWarning(warning, { color: !process.argv.includes("--no-color") });
    })
    .exitOverride()
    .configureOutput({
      // main.ts prints errors itself, on one line.
      outputError: () => {},
      // Write synchronously. The program exits right after the help, and would otherwise not notice a full disk.
      writeOut: writeNow,
    });
  for (const make of commands) program.addCommand(make());
  for (const command of program.commands.flatMap((outer) => [outer, ...outer.commands])) {
    command
      .copyInheritedSettings(program)
      .option("--json", "print one JSON event per line to stdout")
      .option("--no-color", "print without colors, as with the variable NO_COLOR");
  }
  return program;
}

const rootExamples = `
Examples:
  hearsay up                                     runs 3 seeds and 8 peers on this machine, and shows them
  hearsay seed --port 5001                       runs a seed
  hearsay peer --seed 127.0.0.1:5001 --chat      runs a peer that publishes each line you type
  hearsay peers 127.0.0.1:5001                   lists the peers that this seed or peer knows
  hearsay doctor                                 diagnoses why a service can't join its network
  hearsay subscribe news --seed 127.0.0.1:5001   prints the messages of a topic
  hearsay publish news hello --seed 127.0.0.1:5001

Peers on several machines need the same secret: see hearsay secret --help.

Durations need a unit: 250ms, 5s, 2m, 1h.

Environment variables. An option on the command line takes precedence:
  HEARSAY_DATA_DIR                 directory that the processes of one machine share
  HEARSAY_SEEDS, HEARSAY_PEERS     addresses, separated by commas
  HEARSAY_LISTEN                   port, ip or ip:port to listen on
  HEARSAY_ADVERTISE                IP or hostname at which others reach a peer, with or without a port
  HEARSAY_NETWORK                  name of the network
  HEARSAY_SERVICE                  name of the application that a peer or replica belongs to
  HEARSAY_STABLE_NAME              name by which a peer owns keys, also after a restart
  HEARSAY_MAX_PAUSE_MS             longest tolerated event-loop stall, in milliseconds
  HEARSAY_SECRET                   the network's secret: see hearsay secret --help
  HEARSAY_SECRET_FILE              file with that secret, read again when it changes
  HEARSAY_TLS_CERT, HEARSAY_TLS_KEY, HEARSAY_TLS_CA
                                   files with certificates, instead of a secret`;
