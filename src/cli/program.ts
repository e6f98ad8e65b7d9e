/** Defines the commands and their options for commander. The code of each command is in a file of its own. */

import { Command, Option } from "commander";
import type { Address } from "../core/address.js";
import { presetNames } from "../core/config.js";
import { version } from "../observe/version.js";
import { defaultNetwork } from "../runtime/network-name.js";
import type { LatestCommandOptions } from "./commands/latest.js";
import type { PeerCommandOptions } from "./commands/peer/peer-options.js";
import { playgroundCommand } from "./commands/playground/command.js";
import type { SeedCommandOptions } from "./commands/seed.js";
import { checkSimOptions, replayCommand, simCommand } from "./commands/sim/commands.js";
import type { UpCommandOptions } from "./commands/up/run-up.js";
import { usageFailure } from "./failure.js";
import {
  addressValue,
  addressValues,
  advertiseValue,
  basePortValue,
  countValue,
  durationValue,
  endpointValue,
  httpValue,
  interfaceValue,
  networkValue,
  portValue,
  tagValues,
  topicValue,
  topicValues,
} from "./options/values.js";
import { logLevels, type OutputOptions, writeNow } from "./terminal/output.js";

const day = 86_400_000;
const messagesMax = 1_000_000;
const httpText =
  "serve the dashboard and its API at this port or ip:port; without an IP, only this machine can reach them; 0 takes any free port";
const interfaceText =
  "IP or name of the interface to listen on (default: 127.0.0.1; with a secret, certificates or --insecure: all interfaces)";
const tokenText =
  "file with the token for the dashboard and its API (default: the token in the variable HEARSAY_HTTP_TOKEN)";

/** Builds the command line. `done` gets the exit code of the command that ran. */
export function makeProgram(done: (exitCode: number) => void): Command {
  const program = new Command("hearsay")
    .description(
      "Lets processes on many machines find each other, know which ones are alive, and send messages to all. Needs no broker.",
    )
    .version(version, "--version", "print the version")
    .helpOption("-h, --help", "print this help")
    .helpCommand(false)
    .option("--no-color", "print without colors, as with the variable NO_COLOR")
    .addHelpText("after", rootExamples)
    // Options after a command's name belong to that command: `sim replay` has some of the names that `sim` has.
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({
      // main.ts prints errors itself, on one line.
      outputError: () => {},
      // Writes at once: the program ends right after the help, and would not notice a full disk.
      writeOut: writeNow,
    });
  // A command is loaded when it runs, so that help and errors about options come at once.
  const seed = async (_options: unknown, called: Command) => {
    const { runSeed } = await import("./commands/seed.js");
    done(await runSeed(optionsOf<SeedCommandOptions>(called)));
  };
  const peer = async (_options: unknown, called: Command) => {
    const { runPeer } = await import("./commands/peer/run-peer.js");
    done(await runPeer(optionsOf<PeerCommandOptions>(called)));
  };
  const peers = async (address: Address | undefined, _options: unknown, called: Command) => {
    const { runPeers } = await import("./commands/peers.js");
    done(await runPeers(address, optionsOf(called)));
  };
  const publish = async (topic: string, text: string | undefined, _options: unknown, called: Command) => {
    const { runPublish } = await import("./commands/publish.js");
    done(await runPublish(topic, text, optionsOf(called)));
  };
  const ask = async (topic: string, text: string | undefined, _options: unknown, called: Command) => {
    const { runAsk } = await import("./commands/ask.js");
    done(await runAsk(topic, text, optionsOf(called)));
  };
  const get = async (map: string, key: string | undefined, _options: unknown, called: Command) => {
    const { runGet } = await import("./commands/latest.js");
    done(await runGet(map, key, optionsOf(called)));
  };
  const set = async (map: string, key: string, text: string | undefined, _options: unknown, called: Command) => {
    const { runSet } = await import("./commands/latest.js");
    const options = optionsOf<LatestCommandOptions>(called);
    if ((text === undefined) !== (options.delete ?? false)) throw usageFailure("give a text, or --delete");
    done(await runSet(map, key, text, options));
  };
  const subscribe = async (topics: readonly string[], _options: unknown, called: Command) => {
    const { runSubscribe } = await import("./commands/subscribe.js");
    done(await runSubscribe(topics, optionsOf(called)));
  };
  const secret = async (_options: unknown, called: Command) => {
    const { runSecret } = await import("./commands/secret.js");
    done(await runSecret(optionsOf(called)));
  };
  const up = async (_options: unknown, called: Command) => {
    const { runUp } = await import("./commands/up/run-up.js");
    done(await runUp(optionsOf<UpCommandOptions>(called)));
  };
  program.addCommand(seedCommand().action(seed));
  program.addCommand(peerCommand().action(peer));
  program.addCommand(peersCommand().action(peers));
  program.addCommand(publishCommand().action(publish));
  program.addCommand(subscribeCommand().action(subscribe));
  program.addCommand(askCommand().action(ask));
  program.addCommand(getCommand().action(get));
  program.addCommand(setCommand().action(set));
  program.addCommand(secretCommand().action(secret));
  const sim = async (_options: unknown, called: Command) => {
    checkSimOptions(called);
    const { runSim } = await import("./commands/sim/run-sim.js");
    done(await runSim(optionsOf(called)));
  };
  const replay = async (path: string, _options: unknown, called: Command) => {
    const { runReplay } = await import("./commands/sim/replay.js");
    done(await runReplay(path, optionsOf(called)));
  };
  const simulator = simCommand().action(sim);
  simulator.addCommand(replayCommand().action(replay));
  simulator.hook("preAction", refuseStray);
  program.addCommand(simulator);
  const playground = async (_options: unknown, called: Command) => {
    const { runPlayground } = await import("./commands/playground/run-playground.js");
    done(await runPlayground(optionsOf(called)));
  };
  program.addCommand(playgroundCommand().action(playground));
  const top = async (url: string, _options: unknown, called: Command) => {
    const { runTop } = await import("./commands/top/run-top.js");
    done(await runTop(url, optionsOf(called)));
  };
  program.addCommand(topCommand().action(top));
  program.addCommand(upCommand().action(up));
  for (const command of [...program.commands, ...simulator.commands]) {
    command
      .copyInheritedSettings(program)
      .option("--json", "print one JSON event per line to stdout")
      .option("--no-color", "print without colors, as with the variable NO_COLOR");
  }
  return program;
}

/** The options of a command. `--json` and `--no-color` may also stand before its name. */
function optionsOf<T>(command: Command): T {
  const all: readonly OutputOptions[] = [command, ...ancestorsOf(command)].map((one) => one.opts());
  const color = all.every((one) => one.color !== false);
  const json = all.some((one) => one.json === true);
  return { ...command.opts(), color, json } as T;
}

/** Refuses options of an outer command before the name of an inner one, where they would have no effect. */
function refuseStray(outer: Command, called: Command): void {
  if (called === outer) return;
  const isGiven = (one: Option) => outer.getOptionValueSource(one.attributeName()) === "cli";
  const stray = outer.options.find((one) => isGiven(one) && !ofEveryCommand.includes(one.attributeName()));
  if (stray === undefined) return;
  const [before, after] = [outer.name(), called.name()];
  throw usageFailure(
    `${stray.long} is an option of ${before}, not of ${after}: write the options of ${after} after its name`,
  );
}

/** Options that may also stand before the name of any command. */
const ofEveryCommand = ["json", "color"];

function ancestorsOf({ parent }: Command): Command[] {
  return parent === null ? [] : [parent, ...ancestorsOf(parent)];
}

function seedCommand(): Command {
  return secretOptions(new Command("seed"))
    .summary("run a seed, which tells new peers the addresses of others")
    .description(
      "Runs a seed until you stop it. A seed keeps a list of the peers, and tells new peers the addresses of others. It removes dead " +
        "peers from its list. Native and classic peers can use the same seed: see --dialect in hearsay peer --help.",
    )
    .option("--port <number>", "port to listen on; 0 takes any free port (default: asks on standard input)", portValue)
    .option("--host <ip>", interfaceText, interfaceValue)
    .option("--network <name>", `name of the network (default: ${defaultNetwork})`, networkValue)
    .option("--config <file>", "file with a list of seeds; the seed warns if it is not in this list")
    .addOption(logLevelOption())
    .option(
      "--log-dir <folder>",
      "folder for the log file seedlog_<port>.txt (default: no file; without --port: ./seedlog.txt)",
    )
    .option("--http <place>", `${httpText} (default: no dashboard)`, httpValue)
    .option("--http-token-file <file>", tokenText)
    .addHelpText("after", seedExamples);
}

function peerCommand(): Command {
  const classic = "; with --dialect classic: ";
  return contactOptions(
    new Command("peer")
      .summary("run a peer, which publishes, prints and relays messages")
      .description(
        "Runs a peer until you stop it. It joins the network through a seed or another peer, and links to a few peers. Messages travel " +
          "over these links from peer to peer.",
      ),
  )
    .option(
      "--port <number>",
      `port to listen on; 0 takes any free port (default: 0${classic}asks on standard input)`,
      portValue,
    )
    .option(
      "--messages <count>",
      `number of test messages to publish (default: 0${classic}10)`,
      countValue(0, messagesMax),
    )
    .addOption(everyOption("time between two test messages (default: 5s)"))
    .option("--chat", "publish each line that you type, and print the lines of other peers")
    .option("--subscribe <topic>", "print the messages of this topic; can be repeated", topicValues)
    .addOption(historyOption())
    .option("--tag <name=value>", "describe this peer to all others, such as role=worker; can be repeated", tagValues)
    .option("--observer", "never own a key; for a peer that only watches, such as a dashboard")
    .option(
      "--identity <file>",
      "file with the key of this peer, created if it does not exist; with it, others recognize this peer after a restart (default: a new key at each start)",
    )
    .addOption(
      new Option(
        "--preset <name>",
        "how long a peer may be silent before others consider it dead; use the same at all peers (default: lan)",
      ).choices([...presetNames]),
    )
    .addOption(logLevelOption())
    .option(
      "--log-dir <folder>",
      `folder for the log file peerlog_<port>.txt (default: no file${classic}the current folder, unless --port is given)`,
    )
    .addOption(
      new Option("--dialect <name>", "protocol of this peer: Hearsay's own, or that of the original programs")
        .choices(["native", "classic"])
        .default("native"),
    )
    .addOption(livenessOption("; only with --dialect classic (default: 13s)"))
    .option("--http <place>", `${httpText} (default: no dashboard)`, httpValue)
    .option("--http-token-file <file>", tokenText)
    .addHelpText("after", peerExamples);
}

function peersCommand(): Command {
  const time = (flags: string, text: string, value: string, valueMs: number) =>
    new Option(flags, text).argParser(durationValue(100, day)).default(valueMs, value);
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
    .option("--network <name>", `name of the network (default: ${defaultNetwork})`, networkValue)
    .option("--watch", "ask again until stopped, and print changes")
    .addOption(time("--every <time>", "with --watch: time between two questions", "1s", 1_000))
    .addOption(time("--timeout <time>", "how long to wait for an answer", "5s", 5_000))
    .addHelpText("after", peersExamples);
}

function publishCommand(): Command {
  return contactOptions(
    new Command("publish")
      .summary("publish a message")
      .description(
        "Joins the network, publishes, waits until another peer has the message, and leaves. Prints the message's id.",
      ),
  )
    .argument("<topic>", "topic of the message, 1 to 255 bytes", topicValue)
    .argument("[text]", "text of the message, or - to read it from standard input")
    .option("--lines", "publish each line of standard input as a message")
    .option("--port <number>", "port to listen on; 0 takes any free port (default: 0)", portValue)
    .addOption(
      new Option("--timeout <time>", "longest wait for another peer, and then for each acknowledgement")
        .argParser(durationValue(100, day))
        .default(10_000, "10s"),
    )
    .addHelpText("after", publishExamples);
}

function askCommand(): Command {
  return contactOptions(
    new Command("ask")
      .summary("ask all peers a question, and print their answers")
      .description(
        "Joins the network, sends the question to all peers, prints their answers, and leaves. A peer answers if its program calls " +
          "peer.answer() for this topic.",
      ),
  )
    .argument("<topic>", "topic of the question, 1 to 255 bytes", topicValue)
    .argument("[text]", "text of the question (default: empty)")
    .option("--port <number>", "port to listen on; 0 takes any free port (default: 0)", portValue)
    .addOption(
      new Option("--timeout <time>", "longest wait for another peer, and then for the answers")
        .argParser(durationValue(100, day))
        .default(10_000, "10s"),
    )
    .addHelpText("after", askExamples);
}

function getCommand(): Command {
  return visitOptions(
    new Command("get")
      .summary("print shared settings")
      .description(
        "Joins the network, prints one value of a shared map, or all of them, and leaves. All peers can read and change shared maps.",
      ),
  )
    .argument("<map>", "name of the map, such as config", topicValue)
    .argument("[key]", "key of the value (default: all keys)", topicValue)
    .addHelpText("after", latestExamples);
}

function setCommand(): Command {
  return visitOptions(
    new Command("set")
      .summary("change a shared setting for all peers")
      .description(
        "Joins the network, changes a value of a shared map for all peers, and leaves. If several peers change the same key, the last " +
          "change wins.",
      ),
  )
    .argument("<map>", "name of the map, such as config", topicValue)
    .argument("<key>", "key of the value", topicValue)
    .argument("[text]", "new value, unless --delete is given")
    .option("--delete", "delete the key and its value")
    .addHelpText("after", latestExamples);
}

/** Options of commands that join the network for a moment. */
function visitOptions(command: Command): Command {
  return contactOptions(command)
    .option("--port <number>", "port to listen on; 0 takes any free port (default: 0)", portValue)
    .addOption(
      new Option("--timeout <time>", "longest wait for another peer, and then for the current values")
        .argParser(durationValue(100, day))
        .default(10_000, "10s"),
    );
}

function subscribeCommand(): Command {
  return contactOptions(
    new Command("subscribe")
      .summary("print the messages of a topic")
      .description(
        "Joins the network, and prints the messages of these topics until you stop it. Without a topic, it prints all messages.",
      ),
  )
    .argument("[topics...]", "topics to print, 1 to 255 bytes each (default: all topics)", topicValues)
    .addOption(historyOption())
    .option("--count <count>", "end after this number of messages", countValue(1, messagesMax))
    .option("--for <time>", "end after this time", durationValue(100, day))
    .option("--port <number>", "port to listen on; 0 takes any free port (default: 0)", portValue)
    .addHelpText("after", subscribeExamples);
}

function secretCommand(): Command {
  return new Command("secret")
    .summary("create a secret, which encrypts a network and keeps strangers out")
    .description(
      "Prints a new secret. Give it to all seeds and peers of a network. They encrypt their links, and refuse programs without it.",
    )
    .addHelpText("after", secretExamples);
}

/** Options for encrypted links. */
function secretOptions(command: Command): Command {
  return command
    .option(
      "--secret-file <file>",
      "file with the network's secret (default: the secret in the variable HEARSAY_SECRET)",
    )
    .option("--tls-cert <file>", "file with a certificate from your own authority, in PEM; use it instead of a secret")
    .option("--tls-key <file>", "file with the private key of this certificate")
    .option(
      "--tls-ca <file>",
      "file with the certificates of the authorities that you trust; other peers need a certificate from one of them",
    )
    .option(
      "--insecure",
      "allow links without encryption. Without a secret, links to other machines need this option. With a secret, it also admits peers without a secret",
    );
}

function upCommand(): Command {
  const count = (flags: string, text: string, min: number, max: number, value: number) =>
    new Option(flags, text).argParser(countValue(min, max)).default(value);
  return new Command("up")
    .summary("run a whole network on this machine, and watch it")
    .description("Runs seeds and peers in one process, which only this machine can reach. A terminal shows them live.")
    .addOption(count("--seeds <count>", "number of seeds", 1, 50, 3))
    .addOption(count("--peers <count>", "number of peers", 1, 500, 8))
    .option(
      "--base-port <number>",
      "first port to listen on; seeds and then peers take the ports from there on (default: any free ports)",
      basePortValue,
    )
    .option(
      "--for <time>",
      "end after this time, counted from when all peers are linked (default: run until stopped)",
      durationValue(100, day),
    )
    .addOption(count("--messages <count>", "number of messages that each peer publishes", 0, messagesMax, 10))
    .addOption(everyOption("time between two messages of a peer (default: 5s, or less if --for is short)"))
    .addOption(
      new Option("--dialect <name>", "protocol of the peers; with mixed, every second peer is classic")
        .choices(["native", "classic", "mixed"])
        .default("native"),
    )
    .addOption(livenessOption(" (default: 1s; with --dialect classic: 13s)"))
    .option("--log-dir <folder>", "folder for the log files (default: no log files)")
    .option(
      "--random-seed <number>",
      "number for the random choices; the same number repeats them",
      countValue(0, 2 ** 32 - 1),
    )
    .option("--http <place>", `${httpText} (default: a free port)`, httpValue)
    .option("--no-http", "serve no dashboard")
    .option("--http-token-file <file>", tokenText)
    .addHelpText("after", upExamples);
}

function topCommand(): Command {
  return new Command("top")
    .summary("watch a running peer, seed or network in the terminal")
    .description(
      "Shows counters, rates, neighbors, known peers and the latest events of a peer, seed or network that was started with --http.",
    )
    .argument(
      "<endpoint>",
      "address of the dashboard: a port on this machine, ip:port, or http://ip:port/",
      endpointValue,
    )
    .addOption(
      new Option("--every <time>", "time between two updates").argParser(durationValue(100, day)).default(1_000, "1s"),
    )
    .option("--count <count>", "end after this number of updates", countValue(1, messagesMax))
    .option("--http-token-file <file>", tokenText)
    .addHelpText("after", topExamples);
}

function everyOption(text: string): Option {
  return new Option("--every <time>", text).argParser(durationValue(1, day));
}

function logLevelOption(): Option {
  const text = "how much of the log to print: error prints least, debug prints all (default: info; with --json: debug)";
  return new Option("--log-level <name>", text).choices([...logLevels]);
}

function livenessOption(note: string): Option {
  return new Option("--liveness <time>", `time between two probes of a neighbor${note}`).argParser(
    durationValue(100, day),
  );
}

function historyOption(): Option {
  const text =
    "earlier messages to print first: all that other peers still keep (retained), or none (default: retained)";
  return new Option("--history <which>", text).choices(["retained", "none"]);
}

/** Options for the address of a peer, and for joining the network. */
function contactOptions(command: Command): Command {
  return secretOptions(command)
    .option("--seed <address>", "address of a seed, as ip:port; can be repeated", addressValues)
    .option("--peer <address>", "address of a peer to join through, as ip:port; can be repeated", addressValues)
    .option("--config <file>", "file with a list of seeds, one ip:port per line (default: config.txt, if it exists)")
    .option("--network <name>", `name of the network (default: ${defaultNetwork})`, networkValue)
    .option("--host <ip>", interfaceText, interfaceValue)
    .option(
      "--advertise <address>",
      "IP or name at which others reach this peer, with a port if it differs from --port (default: found automatically)",
      advertiseValue,
    );
}

const rootExamples = `
Examples:
  hearsay up                                     runs 3 seeds and 8 peers on this machine, and shows them
  hearsay seed --port 5001                       runs a seed
  hearsay peer --seed 127.0.0.1:5001 --chat      runs a peer that publishes each line you type
  hearsay peers 127.0.0.1:5001                   lists the peers that this seed or peer knows
  hearsay subscribe news --seed 127.0.0.1:5001   prints the messages of a topic
  hearsay publish news hello --seed 127.0.0.1:5001

Peers on several machines need the same secret: see hearsay secret --help.

Write times with a unit: 250ms, 5s, 2m, 1h.

Environment variables. An option on the command line takes precedence:
  HEARSAY_SEEDS, HEARSAY_PEERS     addresses, separated by commas
  HEARSAY_LISTEN                   port, ip or ip:port to listen on
  HEARSAY_ADVERTISE                ip or name at which others reach a peer, with or without a port
  HEARSAY_NETWORK                  name of the network
  HEARSAY_SECRET                   the network's secret: see hearsay secret --help
  HEARSAY_TLS_CERT, HEARSAY_TLS_KEY, HEARSAY_TLS_CA
                                   files with certificates, instead of a secret`;

const seedExamples = `
Examples:
  hearsay seed --port 5001                      only this machine can reach it
  hearsay seed --port 5001 --secret-file secret.txt
  echo 5001 | hearsay seed`;

const peerExamples = `
Examples:
  hearsay peer --seed 127.0.0.1:5001 --chat
  hearsay peer --seed 10.0.0.1:5001 --secret-file secret.txt
  hearsay peer --port 6001 --subscribe news     reads the seeds from config.txt, if it exists
  hearsay peer --peer 127.0.0.1:6001 --json     joins without a seed
  hearsay peer --dialect classic --port 6002    uses the protocol of the original programs`;

const peersExamples = `
Examples:
  hearsay peers 127.0.0.1:6001
  hearsay peers --seed 10.0.0.1:5001 --secret-file secret.txt --watch
  hearsay peers 127.0.0.1:6001 --json | jq -r 'select(.status == "alive") | .address'`;

const publishExamples = `
Examples:
  hearsay publish news "all is well" --seed 127.0.0.1:5001
  hearsay publish config - --seed 10.0.0.1:5001 --secret-file secret.txt < config.json
  tail -f app.log | hearsay publish log --lines --peer 127.0.0.1:6001`;

const askExamples = `
Examples:
  hearsay ask version --seed 127.0.0.1:5001
  hearsay ask load --json | jq .text            reads the seeds from config.txt`;

const latestExamples = `
Examples:
  hearsay set config color green --seed 127.0.0.1:5001
  hearsay get config color --seed 127.0.0.1:5001
  hearsay get config --json                     prints all values; reads the seeds from config.txt`;

const subscribeExamples = `
Examples:
  hearsay subscribe news --seed 127.0.0.1:5001
  hearsay subscribe --json | jq .text           prints all topics; reads the seeds from config.txt
  hearsay subscribe news --count 1 --for 10s    exits with code 8 if no message arrives`;

const secretExamples = `
Examples:
  (umask 077; hearsay secret > secret.txt)
  hearsay seed --port 5001 --secret-file secret.txt
  hearsay peer --seed 10.0.0.1:5001 --secret-file secret.txt`;

const upExamples = `
Examples:
  hearsay up
  hearsay up --peers 20 --for 60s
  hearsay up --for 10s --json
  hearsay up --dialect classic --liveness 2s    press k to kill a peer, and see how the others notice`;

const topExamples = `
Examples:
  hearsay top 8080                         a peer on this machine that runs with --http 8080
  hearsay top http://10.0.0.1:8080/        on another machine, with the token in HEARSAY_HTTP_TOKEN
  hearsay top 8080 --json --count 1        prints one update as JSON`;
