/** The flags and the help of `hearsay sim replay`. */

import { Command } from "commander";
import { lazyAction } from "../action.ts";
import { day } from "../options/flags.ts";
import { durationValue, messageValue, numberValues, textValues } from "../options/values.ts";

/** Defines `hearsay sim replay`. Its filters can be combined, and a line must then match all of them. */
export function replayCommand(): Command {
  const time = durationValue(0, 365 * day);
  return new Command("replay")
    .summary("print a trace written by hearsay sim --trace")
    .description(
      "Prints a trace: the events of a simulated run. In a terminal, you can step through it with the keyboard.",
    )
    .argument("<file>", "file written by --trace")
    .option("--peer <number>", "print only events of this peer; 0 is the network itself; can be repeated", numberValues)
    .option("--from <time>", "start at this virtual time (default: the beginning)", time)
    .option("--to <time>", "stop at this virtual time (default: the end)", time)
    .option(
      "--kind <event>",
      "print only events of this kind, such as published, arrived, link, dead or a fault; can be repeated",
      textValues,
    )
    .option(
      "--message <name>",
      "print only events of this message, and its gaps; 3#12 is message 12 of peer 3, which the first eight digits of its id can name too (default: all events)",
      messageValue,
    )
    .option("--no-keys", "print all lines at once, even in a terminal")
    .addHelpText("after", replayHelp)
    .action(lazyAction(async () => (await import("./sim/replay.ts")).runReplay));
}

const replayHelp = `
Put the options after the word replay. A trace can have any size, because only a
part of it is held in memory. An invalid line is reported with its number, and
the exit code is 2.

Keys in a terminal:
  n or Enter, p    next line, previous line
  space, b         next page, previous page
  g                go to a time, in seconds or with a unit
  q                quit

Examples:
  hearsay sim replay run.ndjson
  hearsay sim replay run.ndjson --message 3#1
  hearsay sim replay run.ndjson --peer 5 --kind dead --from 10s --json`;
