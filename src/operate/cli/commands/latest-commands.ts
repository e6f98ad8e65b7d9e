/** `hearsay get` and `hearsay set`: join the network for a moment, read or change shared settings, and leave. */

import { Command } from "commander";
import type { Latest } from "../../../peer/api/maps/shared-maps.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { textOf } from "../../../peer/observe/format.ts";
import { action } from "../action.ts";
import { exitFailed, exitFine, exitTimeout } from "../exit-codes.ts";
import { Failure, usageFailure } from "../failure.ts";
import type { ObserverOptions } from "../observer.ts";
import { contactOptions, portOption, secondsOption } from "../options/flags.ts";
import { keyValue, mapValue } from "../options/values.ts";
import { onOneLine } from "../terminal/escapes.ts";
import { payloadFields, textOrBase64 } from "../terminal/message-print.ts";
import type { Output } from "../terminal/output.ts";
import { withProgress } from "../terminal/output.ts";

/** Defines `hearsay get`, which exits with code 1 if the given key has no value. */
export function getCommand(): Command {
  return withObserverOptions(
    new Command("get")
      .summary("print values of a shared map")
      .description(
        "Joins the network, prints one value of a shared map, or all of them, and leaves. With a data directory, the application need not run. The exit code is 1 if the key has no value.",
      ),
  )
    .argument("<map>", "name of the map, such as config", mapValue)
    .argument("[key]", "key of the value (default: all keys)", keyValue)
    .addHelpText("after", latestHelp)
    .action(action(runGet));
}

/** Defines `hearsay set`, which takes either a value or `--delete`. */
export function setCommand(): Command {
  return withObserverOptions(
    new Command("set")
      .summary("set or delete a value in a shared map")
      .description(
        "Joins the network, changes a value of a shared map for all peers, and leaves when another peer or the data directory has the change. If several peers change the same key, the last " +
          "change wins.",
      ),
  )
    .argument("<map>", "name of the map, such as config", mapValue)
    .argument("<key>", "key of the value", keyValue)
    .argument("[text]", "new value (default: none, which needs --delete)")
    .option("--delete", "delete the key and its value")
    .addHelpText("after", latestHelp)
    .action(action(runSet));
}

function withObserverOptions(command: Command): Command {
  return contactOptions(command)
    .addOption(portOption())
    .addOption(secondsOption("--timeout <time>", "timeout for joining, and then for the current values", 10));
}

/** Prints the value of a key, or all values of a map. Throws a {@link Failure} if the key has no value. */
function runGet(map: string, key: string | undefined, options: ObserverOptions): Promise<number> {
  return withMap(map, options, (values, output) => {
    const wanted = key === undefined ? values.entries() : [values.get(key)].filter((value) => value !== undefined);
    if (key !== undefined && wanted.length === 0) {
      throw new Failure(`the key ${key} has no value in ${map}`, exitFailed);
    }
    for (const value of wanted.sort((a, b) => (a.key < b.key ? -1 : 1))) {
      if (textOf(value) === undefined) output.note(`the value of ${value.key} is not UTF-8: printed in base64`);
      output.line(key === undefined ? onOneLine(`${value.key}: ${textOrBase64(value)}`) : textOrBase64(value));
      output.jsonLine({ key: value.key, ...payloadFields(value), writtenAt: value.writtenAt });
    }
  });
}

/** Changes the value of a key, or deletes the key. */
function runSet(
  map: string,
  key: string,
  text: string | undefined,
  options: ObserverOptions & { readonly delete?: boolean },
): Promise<number> {
  if ((text === undefined) !== (options.delete ?? false)) throw usageFailure("pass a value, or --delete");
  return withMap(map, options, (values) => {
    if (text === undefined) values.delete(key);
    else values.set(key, text);
    return values.flush();
  });
}

/** Runs the work once the map has been synced. */
async function withMap(
  map: string,
  options: ObserverOptions,
  work: (values: Latest, output: Output) => void | Promise<void>,
): Promise<number> {
  const { withObserver } = await import("../observer.ts");
  const visit = async (peer: Peer, output: Output): Promise<number> => {
    const values = peer.latest(map);
    const signal = AbortSignal.timeout(options.timeout);
    await withProgress(output, "waiting for the current values", values.ready({ signal })).catch((error: unknown) => {
      throw signal.aborted ? new Failure(`the values of ${map} did not arrive in time`, exitTimeout, error) : error;
    });
    await work(values, output);
    return exitFine;
  };
  return withObserver(options, "stopped before the work was done", visit, true);
}

const latestHelp = `
Examples:
  hearsay set config color green --seed 127.0.0.1:5001
  hearsay get config color --seed 127.0.0.1:5001
  hearsay set config color red --data-dir /var/lib/shop
  hearsay get config --json    # all values; reads the seeds from config.txt`;
