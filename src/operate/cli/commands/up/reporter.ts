/** Prints a run of `hearsay up` as plain lines or JSON. The live view is in live-reporter.ts. */

import ms from "ms";
import { now } from "../../../../peer/net/platform/clock.ts";
import { counted, printable } from "../../../../peer/observe/format.ts";
import { lruSet } from "../../../../protocol/core/collections/lru.ts";
import { eventLine, type NetworkEvent, type TextEvent } from "../../../local-network/events.ts";
import type { LocalNetwork } from "../../../local-network/local-network.ts";
import type { Publisher } from "../../../local-network/publisher.ts";
import { linkFileText, type PrintableLink } from "../../options/http-options.ts";
import type { Output } from "../../terminal/output.ts";
import type { PrintablePassword } from "./redis-access.ts";

const plainProgressMs = 3_000;
const linkingMs = 1_000;
const jsonProgressMs = 2_000;
/** As many as a Message List holds. */
const printedTextsMax = 10_000;

/** Prints a run. The methods are called in this order. */
export interface Reporter {
  /** Seeds and peers are about to be started. */
  starting(seeds: number, peers: number): void;
  /** Says where the log files are written. Not called without `--log-dir`. */
  logs(place: string): void;
  /** The Redis ports need a password. @param generated - undefined if the password is the user's own */
  redisPassword(generated: PrintablePassword | undefined): void;
  /** Says something about the setup that is no problem. */
  note(text: string): void;
  /** An event of the network, at any time between start and end. */
  event(event: NetworkEvent): void;
  /** All seeds and peers listen. Keys may act on the network from now on. */
  open(network: LocalNetwork, publisher: Publisher): void;
  /** The dashboard is served at this address. */
  endpoint(link: PrintableLink): void;
  /** Called repeatedly until all living peers have joined and are linked. */
  linking(joined: number, linked: number, living: number): void;
  /** All peers are linked. Each publishes a message every `intervalMs` from now on. */
  linked(intervalMs: number): void;
  /** Publishing has ended, and some deliveries are still missing. */
  settling(): void;
  /** The run has ended or failed. May be called more than once. */
  close(): void;
}

/** Plain lines, for output that is not a terminal: events, and the counts every three seconds. */
export class PlainReporter implements Reporter {
  readonly #output: Output;
  readonly #startedAt = now();
  #network: LocalNetwork | undefined;
  #timer: NodeJS.Timeout | undefined;
  #printedAt = now();
  readonly #printedTexts = new Map<string, true>();

  constructor(output: Output) {
    this.#output = output;
  }

  starting(seeds: number, peers: number): void {
    this.#output.line(`starting ${counted(seeds, "seed")} and ${counted(peers, "peer")} on 127.0.0.1`);
  }

  logs(place: string): void {
    this.#output.line(`logs: ${place}`);
  }

  redisPassword(generated: PrintablePassword | undefined): void {
    if (generated === undefined) return;
    this.#output.line(
      generated.file === undefined
        ? `Redis password: ${generated.password}`
        : `Other users may read this output, so set HEARSAY_REDIS_PASSWORD, or use the Redis password in ${generated.file}`,
    );
  }

  note(text: string): void {
    this.#output.line(printable(text));
  }

  event(event: NetworkEvent): void {
    const line = event.type === "text" ? this.#textLine(event) : eventLine(event);
    if (line === undefined) return;
    if (event.type === "warning" || (event.type === "overloaded" && event.isOverloaded)) this.#output.warning(line);
    else this.#output.line(line);
  }

  open(network: LocalNetwork): void {
    this.#network = network;
  }

  endpoint(link: PrintableLink): void {
    this.#output.line(`dashboard: ${link.url}`);
    if (link.file !== undefined) this.#output.line(linkFileText(link.file));
  }

  linking(joined: number, linked: number, living: number): void {
    if (now() - this.#printedAt < linkingMs) return;
    this.#printedAt = now();
    this.#output.line(`waiting: ${joined} of ${living} joined, ${linked} linked`);
  }

  linked(intervalMs: number): void {
    const network = this.#network!;
    const links = counted(network.links().length, "link");
    const pace = `each publishes every ${ms(intervalMs)}`;
    this.#output.line(`all ${counted(network.living().length, "peer")} are linked (${links}); ${pace}`);
    this.#timer = setInterval(() => this.#progress(network), plainProgressMs);
  }

  settling(): void {
    this.#output.line("waiting for deliveries in flight");
  }

  close(): void {
    clearInterval(this.#timer);
  }

  /** A gossip message and a death report are sent many times, and printed only the first time. */
  #textLine({ from, kind, text }: TextEvent): string | undefined {
    if ((kind !== "gossip" && kind !== "death-report") || this.#printedTexts.has(text)) return undefined;
    lruSet(this.#printedTexts, text, true, printedTextsMax);
    return `${from} ${kind === "gossip" ? "gossips" : "sends"} ${text}`;
  }

  #progress(network: LocalNetwork): void {
    const { messages, delivered, expected } = network.counts();
    const seconds = Math.round((now() - this.#startedAt) / 1000);
    this.#output.line(`${seconds} s · ${counted(messages, "message")} · ${delivered} of ${expected} deliveries`);
  }
}

/** One JSON event per line, and the counts every two seconds. */
export class JsonReporter implements Reporter {
  readonly #output: Output;
  readonly #startedAt = now();
  #network: LocalNetwork | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(output: Output) {
    this.#output = output;
  }

  starting(seeds: number, peers: number): void {
    this.#output.event("starting", { seeds, peers });
  }

  logs(): void {}

  redisPassword(generated: PrintablePassword | undefined): void {
    if (generated !== undefined) this.#output.event("redis-password", generated);
  }

  note(text: string): void {
    this.#output.event("note", { line: text });
  }

  event(event: NetworkEvent): void {
    // Texts would multiply the output, and `delivered` has the path of each message.
    if (event.type === "text") return;
    const { type, ...fields } = event;
    if (event.type !== "status") {
      this.#output.event(type, fields);
      return;
    }
    const { peer, observer, status, isFirst } = event;
    this.#output.event(type, { peer, observer, status, isFirst });
  }

  open(network: LocalNetwork): void {
    this.#network = network;
    this.#timer = setInterval(() => {
      this.#output.event("progress", { upMs: now() - this.#startedAt, ...network.counts() });
    }, jsonProgressMs);
  }

  endpoint(link: PrintableLink): void {
    this.#output.event("http", link);
  }

  linking(): void {}

  linked(intervalMs: number): void {
    const links = this.#network?.links() ?? [];
    this.#output.event("ready", { links, publishIntervalMs: intervalMs });
  }

  settling(): void {}

  close(): void {
    clearInterval(this.#timer);
  }
}
