/** The live view of `hearsay up` in a terminal, with keys to add, kill and publish. */

import ms from "ms";
import { now } from "../../../../peer/net/platform/clock.ts";
import { systemRandom } from "../../../../peer/net/platform/random.ts";
import { eventLine, type NetworkEvent } from "../../../local-network/events.ts";
import { type LocalNetwork, type NetworkDialect, peersMax } from "../../../local-network/local-network.ts";
import type { Publisher } from "../../../local-network/publisher.ts";
import type { PrintableLink } from "../../options/http-options.ts";
import type { Output, OutputOptions } from "../../terminal/output.ts";
import { type Render, Screen } from "../../terminal/screen.ts";
import type { ShutdownSignal } from "../../terminal/shutdown-signal.ts";
import { ProtocolFeed } from "./protocol-feed.ts";
import { renderProtocolView } from "./protocol-view.ts";
import { ProtocolWatch } from "./protocol-watch.ts";
import type { PrintablePassword } from "./redis-access.ts";
import type { Reporter } from "./reporter.ts";
import { renderView, toneOf, type ViewEvent, type ViewState } from "./view.ts";

/** The flags of `hearsay up` that the live view needs. `randomSeed` decides which peer a key acts on. */
export interface LiveReporterOptions extends OutputOptions {
  /** How long the network runs, in milliseconds. Default: until stopped. */
  readonly for?: number;
  readonly randomSeed?: number;
  readonly dialect: NetworkDialect;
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
  /** The classic texts, which take the place of the events. Undefined if all peers are native. */
  readonly #protocol: { readonly feed: ProtocolFeed; readonly watch: ProtocolWatch } | undefined;
  #screen: Screen | undefined;
  #network: LocalNetwork | undefined;
  #publisher: Publisher | undefined;
  #phase = "starting";
  #isOverloaded = false;
  #url: string | undefined;
  #logs: string | undefined;
  #redisPassword: ViewState["redisPassword"];
  #endsAt: number | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: LiveReporterOptions, output: Output, shutdown: ShutdownSignal) {
    this.#options = options;
    this.#output = output;
    this.#shutdown = shutdown;
    this.#random = systemRandom(options.randomSeed);
    if (options.dialect === "native") return;
    const feed = new ProtocolFeed();
    this.#protocol = { feed, watch: new ProtocolWatch(feed, () => this.#state()) };
  }

  starting(): void {
    const watch = this.#protocol?.watch;
    const render: Render = (size, colors) =>
      watch === undefined ? renderView(this.#state(), size, colors) : renderProtocolView(watch.state(), size, colors);
    this.#screen = new Screen(this.#options, this.#shutdown, render, (key) => this.#key(key));
    this.#output.divertWarnings = (line) => this.#addEvent(line, "bad");
    this.#timer = setInterval(() => this.#screen?.redraw(), redrawMs);
    void this.#shutdown.requested.then(() => {
      this.#phase = "leaving";
      watch?.resume();
    });
    this.#screen?.redraw();
  }

  logs(place: string): void {
    this.#logs = place;
  }

  redisPassword(generated: PrintablePassword | undefined): void {
    this.#redisPassword = { generated: generated?.password };
  }

  event(event: NetworkEvent): void {
    if (event.type === "overloaded") this.#isOverloaded = event.isOverloaded;
    if (this.#protocol !== undefined) {
      this.#protocol.feed.event(now() - this.#startedAt, event);
      return;
    }
    // The table already shows these states. As log lines, they would crowd out all other events.
    if (event.type === "seed-started" || event.type === "peer-started") return;
    const text = eventLine(event);
    if (text !== undefined) this.#addEvent(text, toneOf(event));
  }

  note(text: string): void {
    this.#addEvent(text, "plain");
  }

  open(network: LocalNetwork, publisher: Publisher): void {
    this.#network = network;
    this.#publisher = publisher;
  }

  endpoint({ url }: PrintableLink): void {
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
    this.#protocol?.watch.resume();
    this.#screen?.redraw();
    this.#screen?.close();
    this.#output.divertWarnings = undefined;
  }

  #key(key: string): void {
    this.#protocol?.watch.key(key);
    const network = this.#phase === "running" ? this.#network : undefined;
    if (network !== undefined && ["a", "k", "p"].includes(key)) {
      this.#protocol?.watch.resume();
      if (key === "a") void this.#add(network);
      else if (key === "k") this.#kill(network);
      else this.#publish(network);
    }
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
    else network.kill(this.#chosen(living));
  }

  #publish(network: LocalNetwork): void {
    const joined = network.living().filter((name) => network.joined(name));
    if (joined.length === 0) return;
    const name = this.#chosen(joined);
    if (network.publish(name)) this.#addEvent(`${name} published a message`, "plain");
  }

  /** The peer that a key acts on: the followed one if it is among these, otherwise a random one. */
  #chosen(names: readonly string[]): string {
    return names.find((name) => name === this.#protocol?.watch.following) ?? names[this.#random.below(names.length)]!;
  }

  #addEvent(text: string, tone: ViewEvent["tone"]): void {
    const event = { atMs: now() - this.#startedAt, text, tone };
    this.#protocol?.feed.add(event);
    this.#events.push(event);
    if (this.#events.length > eventsMax) this.#events.shift();
  }

  #state(): ViewState {
    const network = this.#network;
    const at = now();
    const footer = this.#screen?.hasKeys ? "keys" : "no-keys";
    return {
      phase: this.#isOverloaded && this.#phase === "running" ? "overloaded" : this.#phase,
      url: this.#url,
      logs: this.#logs,
      redisPorts: network?.redisPorts(),
      redisPassword: this.#redisPassword,
      upMs: at - this.#startedAt,
      leftMs: this.#endsAt === undefined ? undefined : this.#endsAt - at,
      seeds: network?.seeds() ?? [],
      peers: network === undefined ? [] : [...network.peers(), ...network.outsidePeers()],
      linkCount: (network?.links().length ?? 0) + (this.#protocol && network ? network.outsideLinks().length : 0),
      counts: network?.counts() ?? noCounts,
      events: this.#events,
      ...(this.#phase === "ended" ? {} : { footer }),
    };
  }
}
