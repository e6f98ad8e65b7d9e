/** `hearsay subscribe`: prints the messages of topics until it is stopped, or reaches a limit. */

import { setTimeout as sleep } from "node:timers/promises";
import { Command } from "commander";
import type { ReceivedMessage } from "../../../peer/api/messages/received-message.ts";
import { counted, textOf } from "../../../peer/observe/format.ts";
import { action } from "../action.ts";
import { exitFailed, exitFine, exitTimeout } from "../exit-codes.ts";
import { Failure } from "../failure.ts";
import type { ContactOptions } from "../options/contacts.ts";
import { contactOptions, day, historyOption, messagesMax, portOption } from "../options/flags.ts";
import type { NativeOptions } from "../options/native-start.ts";
import { countValue, durationValue, topicValues } from "../options/values.ts";
import { messageFields, payloadText } from "../terminal/message-print.ts";
import { type Output, type OutputOptions, withProgress } from "../terminal/output.ts";
import { takeTerminal } from "../terminal/shutdown-signal.ts";

interface SubscribeCommandOptions extends OutputOptions, ContactOptions, NativeOptions {
  /** Number of messages after which the command ends. */
  readonly count?: number;
  /** Milliseconds after which the command ends. */
  readonly for?: number;
}

/** Defines `hearsay subscribe`, which joins as an observer, and by default replays the retained messages first. */
export function subscribeCommand(): Command {
  return contactOptions(
    new Command("subscribe")
      .summary("print the messages of a topic")
      .description(
        "Joins the network, and prints the messages of these topics until you stop it. Without a topic, it prints all messages.",
      ),
  )
    .argument("[topics...]", "topics to print, 1 to 255 bytes each (default: all topics)", topicValues)
    .addOption(historyOption())
    .option("--count <count>", "exit after this number of messages (default: no limit)", countValue(1, messagesMax))
    .option("--for <time>", "exit this long after the start (default: no limit)", durationValue(100, day))
    .addOption(portOption())
    .addHelpText("after", subscribeHelp)
    .action(action(runSubscribe));
}

/**
 * Prints the messages of the topics, or all messages if none is named. Resolves with the exit code.
 *
 * @throws {@link Failure} if fewer than `--count` messages arrive within `--for`, or some were dropped;
 *   HearsayError `wrong-network`
 */
async function runSubscribe(topics: readonly string[], options: SubscribeCommandOptions): Promise<number> {
  const [{ eventFields, startNative }, { journalOf }, { contactsText }] = await Promise.all([
    import("../options/native-start.ts"),
    import("../../../peer/observe/peer-journal.ts"),
    import("../options/contacts.ts"),
  ]);
  const { output, shutdown } = takeTerminal(options);
  const { readVisitorContacts } = await import("../options/visitor-contacts.ts");
  const contacts = await readVisitorContacts(options, {
    output,
    shutdown,
    waitMs: options.for ?? Number.POSITIVE_INFINITY,
  });
  const started = await startNative(contacts, options, { observer: true });
  const { peer } = started;
  const journal = journalOf(peer, {
    onEvent: (event) => output.event(event.type, eventFields(event)),
    onWarning: (line) => output.warning(line),
  });
  const wanted = topics.length === 0 ? ["*"] : [...new Set(topics)];
  const { count } = options;
  const enough = Promise.withResolvers<void>();
  let printed = 0;
  // Prints as fast as stdout accepts. If too many messages wait, the subscription drops the oldest, and warns.
  const printAll = async (topic: string) => {
    for await (const message of peer.subscribe(topic, { overflow: "drop-oldest" })) {
      if (printed === count) return;
      print(message, output);
      if (++printed === count) enough.resolve();
      await output.waitForDrain();
    }
  };
  const printing = wanted.map(printAll);
  let dropped = 0;
  peer.on("overflow", (event) => {
    dropped += event.dropped;
  });
  const joining = withProgress(output, `joining through ${contactsText(contacts)}`, started.join());
  const timeIsUp = options.for === undefined ? shutdown.requested : sleep(options.for, undefined, { ref: false });
  await Promise.race([
    shutdown.requested,
    enough.promise,
    timeIsUp,
    // A failed join ends the command, but a successful one must not.
    joining.then(() => shutdown.requested),
  ]);
  await peer.close();
  await journal.close();
  // Messages that have arrived may still wait for a slow reader.
  output.endWaits();
  await Promise.all(printing);
  if (shutdown.isRequested) return exitFine;
  if (dropped > 0)
    throw new Failure(`${counted(dropped, "message")} could not be printed: stdout was too slow`, exitFailed);
  if (count === undefined || printed >= count) return exitFine;
  throw new Failure(`only ${printed} of ${count} messages arrived in time`, exitTimeout);
}

function print(message: ReceivedMessage, output: Output): void {
  if (output.json) output.event("message", messageFields(message));
  else {
    if (textOf(message) === undefined) output.note(`${message.id} is not UTF-8: printed in base64`);
    output.text(payloadText(message));
  }
}

const subscribeHelp = `
Each payload ends in a newline. A warning reports lost messages: a gap if no
peer retains them, and an overflow if stdout falls 10,000 messages or 16 MiB
behind. After an overflow, --count and --for end with exit code 1.

Examples:
  hearsay subscribe news --seed 127.0.0.1:5001
  hearsay subscribe --json | jq .text          # all topics; reads config.txt
  hearsay subscribe news --count 1 --for 10s   # exits with 8 if none arrives`;
