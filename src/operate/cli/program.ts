/** The command line: the list of its commands, and what they have in common. */
import { Command } from "commander";
import { version } from "../../peer/observe/version.ts";
import { askCommand } from "./commands/ask-command.ts";
import { backupCommand, restoreCommand } from "./commands/backup-commands.ts";
import { dispatchCommand, requestCommand } from "./commands/call-commands.ts";
import { doctorCommand } from "./commands/doctor-command.ts";
import { keysCommand } from "./commands/keys-command.ts";
import { getCommand, setCommand } from "./commands/latest-commands.ts";
import { peerCommand } from "./commands/peer-command.ts";
import { peersCommand } from "./commands/peers-command.ts";
import { playgroundCommand } from "./commands/playground-command.ts";
import { publishCommand } from "./commands/publish-command.ts";
import { queueCommand } from "./commands/queue-command.ts";
import { secretCommand } from "./commands/secret-command.ts";
import { seedCommand } from "./commands/seed-command.ts";
import { shardsCommand } from "./commands/shards-command.ts";
import { simCommand } from "./commands/sim-command.ts";
import { subscribeCommand } from "./commands/subscribe-command.ts";
import { topCommand } from "./commands/top-command.ts";
import { topicsCommand } from "./commands/topics-command.ts";
import { upCommand } from "./commands/up-command.ts";
import { helpLayout } from "./help.ts";
import { writeNow } from "./terminal/output.ts";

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
  keysCommand,
  shardsCommand,
  backupCommand,
  restoreCommand,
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
    .configureHelp(helpLayout)
    .option("--no-color", "print without colors, as with the variable NO_COLOR")
    .addHelpText("after", rootHelp)
    // Options after a command's name belong to that command, because `sim` and `sim replay` share some option names.
    .enablePositionalOptions()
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

const rootHelp = `
Each command has its own --help. docs/cli/README.md in the package lists the
exit codes, the JSON events and the keys.

Peers on several machines need the same secret: see hearsay secret --help.

Durations need a unit: 250ms, 5s, 1.5m, 1m30s, 2h or 1d. An address is ip:port,
[ipv6]:port or name:port.

Environment variables. Options take precedence, and empty variables are ignored:
  HEARSAY_DATA_DIR         directory that the processes of one machine share
  HEARSAY_SEEDS, HEARSAY_PEERS
                           addresses, separated by commas or spaces
  HEARSAY_NETWORK          name of the network
  HEARSAY_LISTEN           port, ip or ip:port to listen on
  HEARSAY_ADVERTISE        --advertise of peer and queue replica
  HEARSAY_SERVICE          --service of peer and queue replica
  HEARSAY_ZONE             availability zone of a peer
  HEARSAY_MAX_PAUSE_MS     longest tolerated event-loop stall of those two
  HEARSAY_STABLE_NAME      --stable-name of peer
  HEARSAY_TLS_CERT, HEARSAY_TLS_KEY, HEARSAY_TLS_CA
                           files with certificates, instead of a secret
  HEARSAY_SECRET_FILE, HEARSAY_HTTP_TOKEN_FILE, HEARSAY_METRICS_TOKEN_FILE,
  HEARSAY_REDIS_PASSWORD_FILE
                           the files of the options with those names
  HEARSAY_SECRET, HEARSAY_HTTP_TOKEN, HEARSAY_METRICS_TOKEN,
  HEARSAY_REDIS_PASSWORD   the contents of those files. They have no options,
                           because other users can read a command line

Only seed, peer and queue replica bind to HEARSAY_LISTEN, so other commands can
run in the same environment. With a data directory, the other commands use only
its IP, so that they can reach other containers. up also reads the network's
name and credentials.

Examples:
  hearsay up                          # run 3 seeds and 8 peers, and watch them
  hearsay seed --port 5001
  hearsay peer --seed 127.0.0.1:5001 --chat
  hearsay peers 127.0.0.1:5001        # list the peers that this seed knows
  hearsay subscribe news --seed 127.0.0.1:5001
  hearsay publish news hello --seed 127.0.0.1:5001
  hearsay doctor                      # find out why a service can't join`;
