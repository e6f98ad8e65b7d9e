/** `hearsay publish`: joins the network for a moment, publishes, and leaves when another peer has the message. */

import { setTimeout as sleep } from "node:timers/promises";
import { Command } from "commander";
import { action } from "../action.ts";
import { exitFine, exitInterrupted } from "../exit-codes.ts";
import { Failure, usageFailure } from "../failure.ts";
import type { ObserverOptions } from "../observer.ts";
import { contactOptions, portOption, secondsOption } from "../options/flags.ts";
import { topicValue } from "../options/values.ts";
import { withProgress } from "../terminal/output.ts";
import { takeTerminal } from "../terminal/shutdown-signal.ts";
import { wholeInput } from "../terminal/whole-input.ts";

interface PublishCommandOptions extends ObserverOptions {
  /** Publishes each line of standard input as a message. */
  readonly lines?: boolean;
}

const unfinished = "stopped before another peer had the message";

/** Defines `hearsay publish`, which takes a message from its argument, from standard input, or from each line of it. */
export function publishCommand(): Command {
  return contactOptions(
    new Command("publish")
      .summary("publish a message")
      .description(
        "Joins the network, publishes, waits until another peer has the message, and leaves. Prints the message's id.",
      ),
  )
    .argument("<topic>", "topic of the message, 1 to 255 bytes", topicValue)
    .argument(
      "[text]",
      "text of the message, or - to send all of standard input unchanged, up to 1 MiB (default: none, which needs --lines)",
    )
    .option("--lines", "publish each line of standard input as a message")
    .addOption(portOption())
    .addOption(secondsOption("--timeout <time>", "timeout for joining, and then for each acknowledgement", 10))
    .addHelpText("after", publishHelp)
    .action(action(runPublish));
}

/** Publishes. Resolves with the exit code when another peer has all messages. */
async function runPublish(topic: string, text: string | undefined, options: PublishCommandOptions): Promise<number> {
  const isLines = options.lines ?? false;
  if (isLines && text !== undefined && text !== "-")
    throw usageFailure("--lines reads the messages from standard input: leave out the text");
  if (!isLines && text === undefined)
    throw usageFailure("there is nothing to publish: pass a message, - for standard input, or --lines");
  const { Observer } = await import("../observer.ts");
  const { publishLines } = await import("./publish/publish-lines.ts");
  const { output, shutdown } = takeTerminal(options);
  const { readVisitorContacts } = await import("../options/visitor-contacts.ts");
  const contacts = await readVisitorContacts(options, { output, shutdown, waitMs: options.timeout, creates: true });
  // The signal handlers are installed by now, so only this race lets Ctrl-C end a wait for input.
  const read = () => Promise.race([wholeInput(), shutdown.requested.then(() => undefined)]);
  const payload = isLines ? undefined : text === "-" ? await read() : text;
  if (shutdown.isRequested) throw new Failure(unfinished, exitInterrupted);
  const { timeout } = options;
  const observer = await Observer.start(contacts, options, { publish: { publishTimeoutMs: timeout } });
  const { peer } = observer;
  const publish = async (content: Uint8Array | string) => {
    const { id, neighbors } = await peer.publish(topic, content);
    output.line(id);
    output.jsonLine({ id, neighbors });
  };
  let readsLines = false;
  const work = async () => {
    await observer.join(output);
    readsLines = isLines;
    if (payload === undefined) await publishLines(publish, output, shutdown);
    else await withProgress(output, "waiting for an acknowledgement", publish(payload));
    return true;
  };
  // After a shutdown request, lines in flight still get time to be acknowledged.
  const stopped = shutdown.requested.then(() => readsLines && sleep(timeout, false));
  const isDone = await Promise.race([work(), stopped]).finally(() => peer.close());
  if (isDone) return exitFine;
  throw new Failure(unfinished, exitInterrupted);
}

const publishHelp = `
After a timeout, the message may still have arrived.

--lines publishes each line as it arrives, and stops at the first that fails.
Invalid UTF-8 becomes U+FFFD. Ctrl-C waits for the messages in flight.

Examples:
  hearsay publish news "all is well" --seed 127.0.0.1:5001
  hearsay publish config - --data-dir /var/lib/shop < config.json
  tail -f app.log | hearsay publish log --lines --peer 127.0.0.1:6001`;
