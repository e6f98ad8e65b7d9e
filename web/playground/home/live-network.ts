/** The classic network on the site's first page. It runs at the reader's pace, and keeps what a picture of it needs. */
import type { ClassicPeerEvent } from "../../../src/protocol/classic/classic-peer-core.ts";
import type { ClassicMessage } from "../../../src/protocol/core/classic.ts";
import { classicTextOf } from "../../../src/sim/classic-text.ts";
import { ClassicNetwork, type Knowledge } from "../story/classic/network.ts";

/** A text on its way. Routine tests and renewals are left out, because they would hide the others. */
export interface Flight {
  readonly from: string;
  readonly to: string;
  /** `duplicate`: its receiver has the message already. `alarm`: a test of a killed peer, or its Dead Node report. */
  readonly kind: "gossip" | "duplicate" | "alarm" | "joining";
  /** How far it has come, from 0 to 1. */
  readonly progress: number;
}

/** The peer that the reader has last killed or restarted, and what the others have made of that. */
export interface Subject {
  readonly name: string;
  /** The most replies that one neighbor has missed since the kill. */
  readonly misses: number;
  /** That neighbor. */
  readonly witness?: string;
  readonly isReported?: true;
  /** The latest text about this peer. */
  readonly text?: string | undefined;
}

/** The network at one moment. */
export interface Moment extends Knowledge {
  readonly flights: readonly Flight[];
  /** For each peer that has the latest message, the one that it came from. The origin names itself. */
  readonly tellers: ReadonlyMap<string, string>;
  /** The text of the latest message. */
  readonly gossip: string;
  readonly subject: Subject | undefined;
}

/** How many peers run. */
export const peerCount = 8;
/** Long enough for the eye to follow a text. */
const latencyMs = 200;
/** Each text needs a connection of its own, so a hop takes three trips. A flight is drawn for that long. */
const hopMs = 3 * latencyMs;
/** Long enough for a message and its duplicates to end before the next begins. */
const gossipIntervalMs = 3_600;
/** Tests are 2 s apart, as in `npm run classic`. The Message List is short, because a page can stay open for days. */
const config = { probeIntervalMs: 2_000, seenMax: 100 };

/** Three seeds and some peers, which are linked from the start. */
export class LiveNetwork {
  /** Whether the peers take turns to gossip by themselves. */
  isGossiping = true;
  readonly #network: ClassicNetwork;
  #flights: (Omit<Flight, "progress"> & { readonly sentAt: number })[] = [];
  #tellers = new Map<string, { readonly teller: string; readonly shownAt: number }>();
  #gossip = "";
  #gossiped = 0;
  #gossipAt = 0;
  #subject: Subject | undefined;
  readonly #killed = new Set<string>();
  /** The text of each peer's latest test of the subject. */
  readonly #tests = new Map<string, string>();
  /** Restarted peers that have no neighbor yet. */
  readonly #joining = new Set<string>();

  /** @param startMs - the time in the texts, in milliseconds since 1970 */
  constructor(startMs: number) {
    this.#network = new ClassicNetwork({
      randomSeed: 1,
      startMs,
      latencyMs: [latencyMs, latencyMs],
      config,
      onEvent: (event, by) => this.#noticed(event, by),
      departed: ({ from, to, message }) =>
        this.#departed(this.#network.nameOf(from), this.#network.nameOf(to), message as ClassicMessage),
    });
    for (let count = 0; count < peerCount; count++) {
      this.#network.startPeer();
      this.#network.virtual.run(4 * hopMs);
    }
    // The last peer is still making its links.
    this.#network.virtual.run(8 * hopMs);
  }

  /** Lets time pass, in milliseconds. */
  advance(ms: number): void {
    if (this.isGossiping && this.#now >= this.#gossipAt) this.gossip();
    this.#network.virtual.run(ms);
    this.#flights = this.#flights.filter(({ sentAt }) => this.#now < sentAt + hopMs);
  }

  /** Lets the next living peer publish a message. */
  gossip(): void {
    const living = this.#network.knowledge().peers.filter(({ isKilled }) => !isKilled);
    // A stride of three makes the origin jump around the picture.
    const origin = living[(3 * this.#gossiped) % living.length]?.name;
    this.#gossipAt = this.#now + gossipIntervalMs;
    if (origin === undefined) return;
    this.#tellers = new Map([[origin, { teller: origin, shownAt: this.#now }]]);
    this.#gossip = this.#network.publish(origin, `GOSSIP${++this.#gossiped}`);
  }

  /** Kills a living peer, or starts a killed one again. */
  toggle(name: string): void {
    this.#subject = { name, misses: 0 };
    this.#tests.clear();
    this.#tellers.delete(name);
    if (this.#killed.delete(name)) {
      this.#joining.add(name);
      this.#network.startPeer(name);
    } else {
      this.#killed.add(name);
      this.#network.kill(name);
    }
  }

  moment(): Moment {
    const told = [...this.#tellers].filter(([, { shownAt }]) => shownAt <= this.#now);
    return {
      ...this.#network.knowledge(),
      flights: this.#flights.map(({ sentAt, ...flight }) => ({ ...flight, progress: (this.#now - sentAt) / hopMs })),
      tellers: new Map(told.map(([name, { teller }]) => [name, teller])),
      gossip: this.#gossip,
      subject: this.#subject,
    };
  }

  get #now(): number {
    return this.#network.virtual.now;
  }

  #show(from: string, to: string, kind: Flight["kind"]): void {
    this.#flights.push({ from, to, kind, sentAt: this.#now });
  }

  #departed(from: string, to: string, message: ClassicMessage): void {
    if (message.type === "gossip" && message.text === this.#gossip) {
      this.#show(from, to, this.#tellers.has(to) ? "duplicate" : "gossip");
      if (!this.#tellers.has(to)) this.#tellers.set(to, { teller: from, shownAt: this.#now + hopMs });
    } else if (message.type === "death-report") {
      this.#show(from, to, "alarm");
    } else if (this.#joining.has(from) && (message.type === "registration" || message.type === "connect-request")) {
      this.#show(from, to, "joining");
      if (from === this.#subject?.name) this.#subject = { ...this.#subject, text: classicTextOf(message) };
    }
  }

  #noticed(event: ClassicPeerEvent, by: string): void {
    if (event.type === "joined") this.#joining.delete(by);
    if (event.type !== "testing" && event.type !== "silent" && event.type !== "dead") return;
    const name = this.#network.nameOf(event.peer);
    if (!this.#killed.has(name)) return;
    if (event.type === "testing") this.#show(by, name, "alarm");

    const subject = this.#subject;
    if (subject?.name !== name || subject.isReported) return;
    if (event.type === "testing") {
      this.#tests.set(by, classicTextOf(event.request));
    } else if (event.type === "dead") {
      this.#subject = { ...subject, witness: by, isReported: true, text: classicTextOf(event.report) };
    } else if (event.silences > subject.misses) {
      this.#subject = { ...subject, witness: by, misses: event.silences, text: this.#tests.get(by) };
    }
  }
}
