/** `hearsay subscribe`: prints the messages of topics until it is stopped, or reaches a limit. */

import { setTimeout as sleep } from "node:timers/promises";
import type { ReceivedMessage } from "../../api/received-message.js";
import type { Subscription } from "../../api/subscription.js";
import { deferred } from "../../api/waiting.js";
import { journalOf } from "../../observe/peer-journal.js";
import { textOf } from "../../observe/words.js";
import { exitFine, exitTimeout } from "../exit-codes.js";
import { Failure } from "../failure.js";
import { type ContactOptions, contactsText, readSomeContacts } from "../options/contacts.js";
import { Departure } from "../terminal/departure.js";
import { messageFields, payloadText } from "../terminal/message-print.js";
import { Output, type OutputOptions } from "../terminal/output.js";
import { withProgress } from "../terminal/progress.js";
import { eventFields, startNative } from "./native-start.js";
import type { SecretOptions } from "./secret.js";

/** The options of `hearsay subscribe`. */
export interface SubscribeCommandOptions extends OutputOptions, ContactOptions, SecretOptions {
  readonly port?: number;
  readonly host?: string;
  readonly advertise?: string;
  readonly network?: string;
  readonly history?: "retained" | "none";
  /** Number of messages after which the command ends. */
  readonly count?: number;
  /** Milliseconds after which the command ends. */
  readonly for?: number;
}

/**
 * Prints the messages of the topics, or all messages if none is named. Resolves with the exit code.
 *
 * @throws {@link Failure} if fewer than `--count` messages arrive within `--for`; HearsayError `wrong-network`
 */
export async function runSubscribe(topics: readonly string[], options: SubscribeCommandOptions): Promise<number> {
  const departure = new Departure();
  const output = new Output(options, () => departure.requestOnce());
  const contacts = await readSomeContacts(options);
  const started = await startNative(contacts, options, { observer: true });
  const { peer } = started;
  const journal = journalOf(peer, {
    onEvent: (event) => output.event(event.type, eventFields(event)),
    onWarning: (line) => output.warning(line),
  });
  const wanted = topics.length === 0 ? [undefined] : [...new Set(topics)];
  const printer = new Printer(output, options.count);
  for (const topic of wanted) void printer.print(peer.subscribe(topic, { overflow: "drop-oldest" }));
  const joining = withProgress(output, `joining through ${contactsText(contacts)}`, started.join());
  const timeIsUp = options.for === undefined ? departure.requested : sleep(options.for, undefined, { ref: false });
  await Promise.race([
    departure.requested,
    printer.enough.promise,
    timeIsUp,
    // Only a failed join ends the command.
    joining.then(() => departure.requested),
  ]);
  await peer.close();
  await journal.close();
  await output.flush();
  const { count } = options;
  if (count === undefined || printer.printed >= count || departure.isRequested) return exitFine;
  throw new Failure(`only ${printer.printed} of ${count} messages arrived in time`, exitTimeout);
}

/** Prints the messages of all subscriptions. */
class Printer {
  readonly #output: Output;
  readonly #count: number;
  readonly #isTerminal = process.stdout.isTTY === true;
  /** Resolved after `count` messages. */
  readonly enough = deferred();
  printed = 0;

  constructor(output: Output, count = Number.POSITIVE_INFINITY) {
    this.#output = output;
    this.#count = count;
  }

  /** Prints messages as fast as stdout accepts them. If too many wait, the subscription drops the oldest, and warns. */
  async print(subscription: Subscription): Promise<void> {
    for await (const message of subscription) {
      if (this.printed >= this.#count) return;
      this.#print(message);
      if (++this.printed === this.#count) this.enough.resolve();
      await this.#output.room();
    }
  }

  #print(message: ReceivedMessage): void {
    if (this.#output.json) {
      this.#output.event("message", messageFields(message));
      return;
    }
    if (textOf(message) === undefined) this.#output.note(`${message.id} is not UTF-8: printed in base64`);
    this.#output.text(payloadText(message, this.#isTerminal));
  }
}
