/** `hearsay publish`: joins the network for a moment, publishes, and leaves when another peer has the message. */

import { setTimeout as sleep } from "node:timers/promises";
import { Command } from "commander";
import { HearsayError } from "../../api/errors.js";
import type { Peer } from "../../api/peer.js";
import { peerDefaults } from "../../core/config.js";
import { action } from "../action.js";
import { exitFine, exitInterrupted } from "../exit-codes.js";
import { Failure, usageFailure } from "../failure.js";
import { readSomeContacts } from "../options/contacts.js";
import { contactOptions, portOption, secondsOption } from "../options/flags.js";
import { topicValue } from "../options/values.js";
import { Departure } from "../terminal/departure.js";
import { Output, withProgress } from "../terminal/output.js";
import type { VisitOptions } from "../visit.js";

/** The options of `hearsay publish`. */
interface PublishCommandOptions extends VisitOptions {
  /** Publishes each line of standard input as a message. */
  readonly lines?: boolean;
}

/** Lines published at the same time. Further lines wait in the pipe. */
const openMax = 256;

/** `hearsay publish`. */
export function publishCommand(): Command {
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
    .addOption(portOption())
    .addOption(
      secondsOption("--timeout <time>", "longest wait for another peer, and then for each acknowledgement", 10),
    )
    .addHelpText("after", publishExamples)
    .action(action(runPublish));
}

/** Publishes. Resolves with the exit code when another peer has all messages. */
async function runPublish(topic: string, text: string | undefined, options: PublishCommandOptions): Promise<number> {
  const isLines = options.lines ?? false;
  if (isLines && text !== undefined && text !== "-")
    throw usageFailure("--lines reads the messages from standard input: leave out the text");
  if (!isLines && text === undefined)
    throw usageFailure("there is nothing to publish: give a text, - for standard input, or --lines");
  const { Visit } = await import("../visit.js");
  const departure = new Departure();
  const output = new Output(options, () => departure.requestOnce());
  const contacts = await readSomeContacts(options);
  const payload = isLines || text === undefined ? undefined : text === "-" ? await wholeInput() : text;
  const { timeout } = options;
  const visit = await Visit.begin(contacts, options, { publish: { publishTimeoutMs: timeout } });
  const { peer } = visit;
  const publication = new Publication(peer, topic, output);
  const work = async () => {
    await visit.join(output);
    if (payload === undefined) await publication.lines(departure);
    else await withProgress(output, "waiting for an acknowledgement", publication.one(payload));
    return true;
  };
  const isDone = await Promise.race([work(), whenAsked(departure, publication, timeout)]);
  await peer.close();
  await output.flush();
  if (isDone) return exitFine;
  throw new Failure("stopped before another peer had the message", exitInterrupted);
}

/** Publishes messages, and prints their ids. */
class Publication {
  readonly #peer: Peer;
  readonly #topic: string;
  readonly #output: Output;
  /** Whether {@link lines} was called. */
  readsLines = false;

  constructor(peer: Peer, topic: string, output: Output) {
    this.#peer = peer;
    this.#topic = topic;
    this.#output = output;
  }

  async one(payload: Uint8Array | string): Promise<void> {
    const { id, neighbors } = await this.#peer.publish(this.#topic, payload);
    this.#output.line(id);
    this.#output.jsonLine({ id, neighbors });
  }

  /** Publishes lines until the input ends or the user ends the command. Then waits for all acknowledgements. */
  async lines(departure: Departure): Promise<void> {
    this.readsLines = true;
    const { createInterface } = await import("node:readline");
    const lines = createInterface({ input: process.stdin, terminal: false, crlfDelay: Number.POSITIVE_INFINITY });
    void departure.requested.then(() => lines.close());
    const open: Promise<void>[] = [];
    let number = 0;
    for await (const line of lines) {
      const published = this.#line(line, ++number);
      // The failure is thrown where the promise is awaited. Until then, it must not end the process.
      published.catch(() => {});
      open.push(published);
      if (open.length >= openMax) await open.shift();
      await this.#output.room();
    }
    await Promise.all(open);
  }

  async #line(line: string, number: number): Promise<void> {
    try {
      await this.one(line);
    } catch (error) {
      if (!(error instanceof HearsayError)) throw error;
      throw new HearsayError(error.code, `line ${number}: ${error.message}`, { cause: error });
    }
  }
}

/** Resolves with false after a request to end the command. With `--lines`, open messages get `graceMs` more. */
async function whenAsked(departure: Departure, publication: Publication, graceMs: number): Promise<false> {
  await departure.requested;
  if (publication.readsLines) await sleep(graceMs);
  return false;
}

/** Reads all of standard input. Throws a {@link Failure} if it is larger than a message may be. */
async function wholeInput(): Promise<Uint8Array> {
  const { maxPayloadBytes } = peerDefaults;
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of process.stdin) {
    pieces.push(piece as Buffer);
    bytes += (piece as Buffer).length;
    if (bytes > maxPayloadBytes)
      throw usageFailure(`a message can have at most ${maxPayloadBytes} bytes, and this input has more`);
  }
  return Buffer.concat(pieces);
}

const publishExamples = `
Examples:
  hearsay publish news "all is well" --seed 127.0.0.1:5001
  hearsay publish config - --seed 10.0.0.1:5001 --secret-file secret.txt < config.json
  tail -f app.log | hearsay publish log --lines --peer 127.0.0.1:6001`;
