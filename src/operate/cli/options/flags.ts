/** Flags that several commands have. */
import { type Command, Option } from "commander";
import { presetNames } from "../../../protocol/core/config.ts";
import { defaultNetwork } from "../../../runtime/environment.ts";
import { networkGroup } from "../help.ts";
import { logLevels } from "../terminal/output.ts";
import {
  addressValues,
  advertiseValue,
  durationValue,
  httpValue,
  interfaceValue,
  networkValue,
  portValue,
  serviceValue,
} from "./values.ts";

/** The upper limit of most duration flags, in milliseconds. */
export const day = 86_400_000;
/** The upper limit of most count flags. */
export const messagesMax = 1_000_000;

/** Limit for the seeds of `hearsay up`. */
export const upSeedsMax = 50;

/** The help of `--config`, for commands that look for a network. */
export const configText =
  "file with a list of seeds, one ip:port per line (default: config.txt, if it exists and no seed, peer or data directory is given)";

/** The flag behind a key of commander's options, such as `--data-dir` for `dataDir`. */
export function flagOf(key: string): string {
  return `--${key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

/** Adds the flags for joining a network: contacts, credentials, and the command's own address. */
export function contactOptions(command: Command): Command {
  const ownCount = command.options.length;
  command
    .addOption(dataDirOption())
    .option("--seed <address>", "address of a seed, as ip:port; can be repeated", addressValues)
    .option("--peer <address>", "address of a peer to join through, as ip:port; can be repeated", addressValues)
    .option("--config <file>", configText)
    .addOption(networkOption())
    .addOption(
      new Option(
        "--directory <kind>",
        "the option directory of the network's peers, which refuse a peer with another value (default: full)",
      ).choices(["full", "neighbors"]),
    )
    .addOption(interfaceOption())
    .option(
      "--advertise <address>",
      "IP or hostname at which others reach this peer, with a port if it differs from --port (default: the IP of --host; otherwise detected, or loopback if no secret is given)",
      advertiseValue,
    )
    .option(
      "--classic",
      "also exchange messages with classic peers, which have no secret (default: only with --insecure and no secret)",
    );
  for (const option of secretOptions(command).options.slice(ownCount)) option.helpGroup(networkGroup);
  return command;
}

/** Adds the flags for a secret, for certificates, and `--insecure`. */
export function secretOptions(command: Command): Command {
  return command
    .option(
      "--secret-file <file>",
      "file with the network's secret (default: the variable HEARSAY_SECRET_FILE, or the secret in HEARSAY_SECRET; otherwise a generated one, for this machine only)",
    )
    .option(
      "--tls-cert <file>",
      "PEM file with a certificate from your own CA, instead of a secret (default: the variable HEARSAY_TLS_CERT)",
    )
    .option("--tls-key <file>", "file with the private key of this certificate (default: the variable HEARSAY_TLS_KEY)")
    .option(
      "--tls-ca <file>",
      "PEM file with the trusted CA certificates; other peers need a certificate from one of them (default: the variable HEARSAY_TLS_CA)",
    )
    .option(
      "--insecure",
      "allow links without encryption, so that anyone can join. With a secret, it also admits peers without one",
    );
}

/** `--data-dir`. A command for which the directory means something else passes its own help text. */
export function dataDirOption(): Option {
  const text =
    "data directory of the application, which supplies the addresses of its processes, the network's name and the secret (default: the variable HEARSAY_DATA_DIR)";
  return new Option("--data-dir <folder>", text);
}

/** `--port`, for commands that take any free port by default. */
export function portOption(): Option {
  return new Option("--port <number>", "port to listen on; 0 picks a free port (default: 0)").argParser(portValue);
}

/** `--host`, the interface to listen on. It takes no port. */
export function interfaceOption(): Option {
  const text =
    "IP or hostname of the interface to listen on (default: 127.0.0.1; with a secret, certificates or --insecure: all interfaces)";
  return new Option("--host <ip>", text).argParser(interfaceValue);
}

/** `--network`. It has no default value here, so that HEARSAY_NETWORK applies if the flag is missing. */
export function networkOption(): Option {
  return new Option(
    "--network <name>",
    `name of the network, up to 255 bytes; peers of different networks ignore each other (default: ${defaultNetwork})`,
  ).argParser(networkValue);
}

/** `--service`, for the commands that keep running. */
export function serviceOption(): Option {
  const text = "name of the application that this process belongs to (default: the variable HEARSAY_SERVICE)";
  return new Option("--service <name>", text).argParser(serviceValue);
}

/** `--http`, the address of the admin endpoint. `defaultText` tells the help what happens without the flag. */
export function httpOption(defaultText: string): Option {
  const text =
    "serve the dashboard and its API at this port or ip:port; without an IP, only this machine can reach them, and any other IP needs a token of your own; 0 picks a free port";
  return new Option("--http <place>", `${text} (default: ${defaultText})`).argParser(httpValue);
}

/** `--http-token-file`, for commands that serve an admin endpoint and for those that read one. */
export function tokenOption(): Option {
  const text =
    "file with the authentication token for the dashboard and its API, at least 16 characters (default: the variable HEARSAY_HTTP_TOKEN_FILE, or the token in HEARSAY_HTTP_TOKEN; a server without any token generates one for its link, which it prints to a terminal, and otherwise saves in a private file)";
  return new Option("--http-token-file <file>", text);
}

/** `--metrics-token-file`, whose token lets a scraper read `/metrics` and nothing else. */
export function metricsTokenOption(): Option {
  const text =
    "file with a token that opens only /metrics (default: the variable HEARSAY_METRICS_TOKEN_FILE, or the token in HEARSAY_METRICS_TOKEN)";
  return new Option("--metrics-token-file <file>", text);
}

/** How long a command that calls other peers tries to join, without `--timeout`. */
export const joinDefaultMs = 10_000;

/** `--timeout` of a command that calls other peers. Without it, the call waits as long as in the library. */
export function callTimeoutOption(awaited: string): Option {
  const text = `timeout for joining, and then for ${awaited} (default: ${joinDefaultMs / 1_000}s, and then 30s)`;
  return new Option("--timeout <time>", text).argParser(durationValue(100, day));
}

/** A time from 100 ms to a day, with a default in seconds. Its value is in milliseconds. */
export function secondsOption(flags: string, text: string, defaultS: number): Option {
  return new Option(flags, text).argParser(durationValue(100, day)).default(defaultS * 1_000, `${defaultS}s`);
}

/** `--every`, for the time between two messages. */
export function everyOption(text: string): Option {
  return new Option("--every <time>", text).argParser(durationValue(1, day));
}

/** `--preset`, which chooses the timeouts of failure detection by name. */
export function presetOption(): Option {
  const text = "failure detection timeouts; use the same preset on all peers (default: lan)";
  return new Option("--preset <name>", text).choices([...presetNames]);
}

/** `--log-level`. Its default depends on `--json`, so `Output` applies it. */
export function logLevelOption(): Option {
  const text =
    "minimum log level; error has only fatal errors, and debug also frequent events (default: info; with --json: debug)";
  return new Option("--log-level <name>", text).choices([...logLevels]);
}

/** `--liveness`, the probe interval. `note` is appended to its help text. */
export function livenessOption(note: string): Option {
  return new Option("--liveness <time>", `interval between liveness probes of a neighbor${note}`).argParser(
    durationValue(100, day),
  );
}

/** `--history`, which chooses whether the peer replays retained messages. */
export function historyOption(): Option {
  const text = "replay the retained messages first (retained), or print only new ones (none) (default: retained)";
  return new Option("--history <which>", text).choices(["retained", "none"]);
}
