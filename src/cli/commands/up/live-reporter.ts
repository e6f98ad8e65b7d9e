/** The live view of `hearsay up` in a terminal, with keys to add, kill and publish. */

import ms from "ms";
import { eventLine, type NetworkEvent } from "../../../local-network/events.js";
import { type LocalNetwork, peersMax } from "../../../local-network/local-network.js";
import type { Publisher } from "../../../local-network/publisher.js";
import { now } from "../../../net/platform/clock.js";
import { systemRandom } from "../../../net/platform/random.js";
import type { Output, OutputOptions } from "../../terminal/output.js";
import { type Render, Screen } from "../../terminal/screen.js";
import type { ShutdownSignal } from "../../terminal/shutdown-signal.js";
import type { Reporter } from "./reporter.js";
import { renderView, type ViewEvent, type ViewState } from "./view.js";

/** The flags of `hearsay up` that the live view needs. `randomSeed` decides which peer a key acts on. */
export interface LiveReporterOptions extends OutputOptions {
  /** How long the network runs, in milliseconds. Default: until stopped. */
  readonly for?: number;
  readonly randomSeed?: number;
}

const redrawMs = 200;
const eventsMax = 200;

const noCounts = { messages: 0, expected: 0, delivered: 0, missing: 0, duplicates: 0 };

/** Controls the terminal from `starting` until `close`. */
export class LiveReporter implements Reporter {
  readonly #options: LiveReporterOptions;
  readonly #output: Output;
  readonly #shutdown: ShutdownSignal;
  readonly #random: ReturnType<typeof systemRandom>;
  readonly #startedAt = now();
  readonly #events: ViewEvent[] = [];
  #screen: Screen | undefined;
  #network: LocalNetwork | undefined;
  #publisher: Publisher | undefined;
  #phase = "starting";
  #url: string | undefined;
  #logs: string | undefined;
  #endsAt: number | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: LiveReporterOptions, output: Output, shutdown: ShutdownSignal) {
    this.#options = options;
    this.#output = output;
    this.#shutdown = shutdown;
    this.#random = systemRandom(options.randomSeed);
  }

  starting(): void {
    const render: Render = (size, colors) => renderView(this.#state(), size, colors);
    this.#screen = new Screen(this.#options, this.#shutdown, render, (key) => this.#key(key));
    this.#output.divertWarnings = (line) => this.#addEvent(line, "bad");
    this.#timer = setInterval(() => this.#screen?.redraw(), redrawMs);
    void this.#shutdown.requested.then(() => {
      this.#phase = "leaving";
    });
    this.#screen?.redraw();
  }

  logs(place: string): void {
    this.#logs = place;
  }

  event(event: NetworkEvent): void {
    // The table already shows these states. As log lines, they would crowd out all other events.
    if (event.type === "silent" || event.type === "seed-started" || event.type === "peer-started") return;
    const text = eventLine(event);
    if (text !== undefined) this.#addEvent(text, toneOf(event));
  }

  open(network: LocalNetwork, publisher: Publisher): void {
    this.#network = network;
    this.#publisher = publisher;
  }

  endpoint(url: string): void {
    this.#url = url;
  }

  linking(joined: number, linked: number, living: number): void {
    this.#phase = `linking: ${joined} of ${living} joined, ${linked} linked`;
  }

  linked(intervalMs: number): void {
    this.#phase = "running";
    this.#endsAt = this.#options.for === undefined ? undefined : now() + this.#options.for;
    this.#addEvent(`all are linked; each publishes every ${ms(intervalMs)}`, "good");
  }

  settling(): void {
    this.#phase = "waiting for deliveries in flight";
    this.#endsAt = undefined;
  }

  close(): void {
    this.#phase = "ended";
    this.#endsAt = undefined;
    clearInterval(this.#timer);
    this.#screen?.redraw();
    this.#screen?.close();
    this.#output.divertWarnings = undefined;
  }

  #key(key: string): void {
    if (this.#phase !== "running" || this.#network === undefined) return;
    if (key === "a") void this.#add(this.#network);
    else if (key === "k") this.#kill(this.#network);
    else if (key === "p") this.#publish(this.#network);
    this.#screen?.redraw();
  }

  async #add(network: LocalNetwork): Promise<void> {
    if (network.living().length >= peersMax) {
      this.#addEvent(`one process can run at most ${peersMax} peers`, "bad");
      return;
    }
    try {
      const peer = await network.addPeer();
      this.#addEvent(`${peer} was added`, "plain");
      this.#publisher?.add(peer);
    } catch (error) {
      this.#addEvent(`no peer was added: ${error instanceof Error ? error.message : String(error)}`, "bad");
    }
  }

  #kill(network: LocalNetwork): void {
    const living = network.living();
    if (living.length < 2) this.#addEvent("the last peer can't be killed, because no other peer would notice", "plain");
    else network.kill(living[this.#random.below(living.length)]!);
  }

  #publish(network: LocalNetwork): void {
    const joined = network.living().filter((name) => network.joined(name));
    if (joined.length === 0) return;
    const name = joined[this.#random.below(joined.length)]!;
    if (network.publish(name)) this.#addEvent(`${name} published a message`, "plain");
  }

  #addEvent(text: string, tone: ViewEvent["tone"]): void {
    this.#events.push({ atMs: now() - this.#startedAt, text, tone });
    if (this.#events.length > eventsMax) this.#events.shift();
  }

  #state(): ViewState {
    const network = this.#network;
    const at = now();
    const footer = this.#screen?.hasKeys ? "keys" : "no-keys";
    return {
      phase: this.#phase,
      url: this.#url,
      logs: this.#logs,
      redisPorts: network?.redisPorts(),
      upMs: at - this.#startedAt,
      leftMs: this.#endsAt === undefined ? undefined : this.#endsAt - at,
      seeds: network?.seeds() ?? [],
      peers: network?.peers() ?? [],
      linkCount: network?.links().length ?? 0,
      counts: network?.counts() ?? noCounts,
      events: this.#events,
      ...(this.#phase === "ended" ? {} : { footer }),
    };
  }
}

function toneOf(event: NetworkEvent): ViewEvent["tone"] {
  switch (event.type) {
    case "joined":
    case "thawed":
    case "healed":
    case "kept":
      return "good";
    case "killed":
    case "frozen":
    case "cut":
    case "partitioned":
    case "reported":
    case "dead":
    case "status":
    case "removed":
    case "warning":
      return "bad";
    case "delivered":
      return event.outcome === "duplicate" ? "bad" : "plain";
    default:
      return "plain";
  }
}
