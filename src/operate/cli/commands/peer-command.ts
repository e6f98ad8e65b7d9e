/** The flags and the help of `hearsay peer`, and the dialect that each flag needs. */

import { Command, Option } from "commander";
import { maxPauseLimitMs } from "../../../protocol/core/model/reserved-tags.ts";
import { action } from "../action.ts";
import { usageFailure } from "../failure.ts";
import {
  contactOptions,
  everyOption,
  flagOf,
  historyOption,
  httpOption,
  livenessOption,
  logLevelOption,
  messagesMax,
  metricsTokenOption,
  presetOption,
  serviceOption,
  tokenOption,
} from "../options/flags.ts";
import { portArgument, typedPort } from "../options/port-argument.ts";
import { withRedisFlags } from "../options/redis-flags.ts";
import { countValue, durationValue, portValue, tagValues, topicValues } from "../options/values.ts";
import type { PeerCommandOptions } from "./peer/peer-options.ts";

/** Defines `hearsay peer`, and loads only the code of the chosen `--dialect`. */
export function peerCommand(): Command {
  const classic = "; with --dialect classic: ";
  const command = contactOptions(
    new Command("peer")
      .summary("run a peer, which publishes, prints and relays messages")
      .description(
        "Runs a peer until you stop it. It joins the network through a seed or another peer, and links to a few peers. Messages travel " +
          "over these links from peer to peer.",
      ),
  )
    .argument(
      "[port]",
      `the same as --port${classic}answers the prompt for the port, so the peer writes its log (default: see --port)`,
    )
    .option(
      "--port <number>",
      `port to listen on; 0 picks a free port (default: 0${classic}prompts on standard input)`,
      portValue,
    )
    .option(
      "--messages <count>",
      `number of test messages to publish; a native peer uses the topic demo, and subscribes to it (default: 0${classic}10)`,
      countValue(0, messagesMax),
    )
    .addOption(everyOption("interval between test messages (default: 5s)"))
    .option(
      "--chat",
      "publish each line that you type, and print the lines of other peers; a native peer uses the topic chat",
    )
    .option("--subscribe <topic>", "print the messages of this topic; can be repeated", topicValues)
    .addOption(historyOption())
    .addOption(serviceOption())
    .option(
      "--stable-name <name>",
      "name by which this peer owns keys, so that they return to it after a restart (default: the variable HEARSAY_STABLE_NAME)",
    )
    .option("--zone <name>", "availability zone of this peer, such as eu-west-1a (default: the variable HEARSAY_ZONE)")
    .option("--tag <name=value>", "tag that other peers can see, such as role=worker; can be repeated", tagValues)
    .option(
      "--observer",
      "exclude this peer from key ownership (leader election); for a peer that only monitors, such as a dashboard",
    )
    .option(
      "--max-pause <time>",
      "longest event-loop stall before other peers may declare this one dead, up to 2m (default: the variable HEARSAY_MAX_PAUSE_MS, or 30s with a data directory, or else set by --preset)",
      durationValue(0, maxPauseLimitMs),
    )
    .option(
      "--identity <file>",
      "file with the key of this peer, created with mode 600 if it does not exist; with it, others recognize this peer after a restart; each peer needs its own (default: a new key at each start)",
    )
    .addOption(presetOption())
    .addOption(logLevelOption())
    .option(
      "--log-dir <folder>",
      `directory for the log file peerlog_<port>.txt, created if necessary (default: no file${classic}the current directory, unless --port is given)`,
    )
    .addOption(
      new Option("--dialect <name>", "protocol of this peer: Hearsay's own, or that of the original programs")
        .choices(["native", "classic"])
        .default("native"),
    )
    .addOption(livenessOption("; only with --dialect classic (default: 13s)"))
    .addOption(httpOption("no dashboard"))
    .addOption(tokenOption())
    .addOption(metricsTokenOption());
  return withRedisFlags(command).addHelpText("after", peerHelp).action(action(runPeer));
}

async function runPeer(word: string | undefined, options: PeerCommandOptions): Promise<number> {
  checkDialect(options);
  const argument = portArgument("peer", word, options);
  if (options.dialect === "classic")
    return (await import("./peer/run-classic-peer.ts")).runClassicPeer(argument, options);
  // A native peer never prompts, so its argument stands for --port.
  const place = argument === undefined ? {} : { port: typedPort("peer", argument) };
  return (await import("./peer/run-native-peer.ts")).runNativePeer({ ...options, ...place });
}

const onlyClassic = ["liveness"] as const;
const onlyNative = [
  "peer",
  "dataDir",
  "network",
  "service",
  "stableName",
  "zone",
  "secretFile",
  "tlsCert",
  "redis",
  "classic",
  "history",
  "subscribe",
  "tag",
  "observer",
  "maxPause",
  "identity",
  "preset",
  "http",
  "metricsTokenFile",
] as const;

/** Throws a {@link Failure} for options that have no effect in the chosen dialect. */
function checkDialect(options: PeerCommandOptions): void {
  const [names, other] =
    options.dialect === "native" ? ([onlyClassic, "classic"] as const) : ([onlyNative, "native"] as const);
  const wrong = names.find((name) => options[name] !== undefined);
  if (wrong === undefined) return;
  throw usageFailure(`${flagOf(wrong)} works only with --dialect ${other}; see hearsay peer --help`);
}

const peerHelp = `
With no seed or peer to join, a native peer starts a new network, and prints the
address for others to use. If all its seeds are down, it keeps retrying.

It prints the messages of others on stdout, as "ip:port: text" for chat, and
otherwise as "[topic] ip:port: text". Its log goes to stderr. Observers appear
there only when they join. "Linked" and "Unlinked" lines are routine, and don't
imply a join or a failure. A chat line that can't be delivered causes a warning.

A classic peer needs seeds, and reads config.txt unless --seed is given. If they
are all on loopback, it listens there too. Otherwise it listens on all
interfaces, and warns that anyone can connect. It also warns that it ignores a
secret in the environment; --insecure suppresses both warnings. Its --advertise
takes no port. It prints "Peer is listening on port 6001" on stdout when it is
ready, and then its log. It treats a wrong port, and options that npm keeps for
itself, as a seed does: see hearsay seed --help.

With --chat, a classic peer sends the line hello as ts:ip:port:GOSSIP hello,
which the original peers forward. Lines wait until it has joined. It rejects a
line that makes the message longer than 1,024 bytes, or that would be read as
several messages. If it prompts for its port, that is the first line.

Examples:
  hearsay peer --seed 127.0.0.1:5001 --chat
  hearsay peer --seed 10.0.0.1:5001 --secret-file ~/secret.txt
  hearsay peer --port 6001 --subscribe news   # reads config.txt, if it exists
  hearsay peer --peer 127.0.0.1:6001 --json   # joins without a seed
  hearsay peer --redis ./redis.sock           # serves local Redis clients
  hearsay peer --dialect classic 6002         # speaks the original protocol`;
