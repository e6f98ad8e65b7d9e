/**
 * Collects the content of a spacetime diagram: the lifetimes of peers, and all messages between peers in a time window.
 */

import { HearsayError } from "../../peer/api/errors.ts";
import { type Batch, lastOfBatch } from "../../protocol/core/model/batch.ts";
import type { Travel } from "../network.ts";
import type { Scenario } from "../scenario/scenario.ts";
import type { AnyMessage } from "../virtual-peer.ts";
import { type MessageName, TraceNames } from "./trace-filter.ts";
import type { TraceLine } from "./trace-lines.ts";

/** The most peers in a diagram. With more rows, or more than `arrowsMax` arrows, it is not readable. */
export const spacetimePeersMax = 30;
const arrowsMax = 4_000;
/** Time shown before and after the publication of the highlighted message, unless a window is given. */
const beforeMs = 100;
const afterMs = 900;

/** A message between two peers. Times are virtual milliseconds since the start of the run. */
export interface Arrow {
  readonly from: number;
  readonly to: number;
  readonly sentAt: number;
  readonly at: number;
  /** Whether the message carries a published batch. Otherwise it is a message of the protocol. */
  readonly isPayload: boolean;
  readonly isHighlighted: boolean;
}

/** A state of a peer for some time. Peer 0 means the whole network. */
export interface StateInterval {
  readonly peer: number;
  readonly kind: string;
  readonly from: number;
  readonly to: number;
}

/** An event of a peer at one moment. */
export interface Marker {
  readonly peer: number;
  readonly kind: "published" | "delivered" | "started" | "crash" | "leave";
  readonly at: number;
}

/** The content of a diagram. */
export interface Spacetime {
  readonly peers: readonly number[];
  readonly fromMs: number;
  readonly toMs: number;
  readonly arrows: readonly Arrow[];
  readonly intervals: readonly StateInterval[];
  readonly markers: readonly Marker[];
  readonly lifelines: readonly { readonly peer: number; readonly from: number; readonly to: number }[];
  /** The highlighted message as text. */
  readonly highlight: string | undefined;
}

/** Options of a diagram. */
export interface SpacetimeOptions {
  readonly window?: readonly [fromMs: number, toMs: number] | undefined;
  readonly highlight?: MessageName | undefined;
}

interface Sent {
  readonly from: string;
  readonly to: string;
  readonly sentAt: number;
  readonly at: number;
  /** The batch in the message, if it has one. */
  readonly batch: Batch | undefined;
}

/** The message to highlight. */
interface HighlightedMessage {
  /** Id and epoch of its publisher. */
  readonly life: string;
  readonly peer: number;
  readonly seq: number;
  readonly at: number;
}

/** Collects the arrows to draw. Until the highlighted message is known, it keeps the most recent arrows. */
export class SpacetimeRecorder {
  readonly #scenario: Scenario;
  readonly #wanted: SpacetimeOptions;
  readonly #names = new TraceNames();
  /** Initial peers that are running but have not joined yet. */
  readonly #awaited = new Set<number>();
  readonly #seen = new Set<number>();
  /** Number of initial peers that have not started yet. */
  #toStart: number;
  /** Number of expected starts that belong to a `join` step. */
  #toJoin = 0;
  #sent: Sent[] = [];
  #sentMax = arrowsMax;
  #isTooMuch = false;
  readonly #intervals: StateInterval[] = [];
  readonly #markers: Marker[] = [];
  #delivered: Marker[] = [];
  readonly #lifelines: { peer: number; from: number; to: number }[] = [];
  /** The highlighted message. While it is only a candidate, the next message replaces it. */
  #followed: HighlightedMessage | undefined;
  /** The time range of the diagram. If no message is published, it covers the beginning of the run. */
  #window: readonly [fromMs: number, toMs: number];
  /** Whether the window can no longer move to a later message. */
  #isWindowFinal: boolean;
  #openSplit: number | undefined;

  /** @throws HearsayError `bad-option` if there are too many peers to draw */
  constructor(scenario: Scenario, wanted: SpacetimeOptions) {
    this.#scenario = scenario;
    this.#wanted = wanted;
    this.#toStart = scenario.peers;
    this.#window = wanted.window ?? [0, Math.min(scenario.forMs + scenario.calmMs, beforeMs + afterMs)];
    this.#isWindowFinal = wanted.window !== undefined;
    const joins = scenario.steps.reduce((sum, step) => sum + (step.do === "join" ? step.count : 0), 0);
    const peers = scenario.peers + joins;
    if (peers <= spacetimePeersMax) return;
    throw new HearsayError(
      "bad-option",
      `--spacetime draws at most ${spacetimePeersMax} peers, and this run has ${peers}`,
    );
  }

  /** Takes a line of the run's trace. */
  line(line: TraceLine): void {
    const { at, peer, event } = line;
    this.#names.note(line);
    if (peer === 0) this.#fault(line);
    else if (event === "started") {
      this.#started(peer);
      this.#markers.push({ peer, kind: "started", at });
      this.#lifelines.push({ peer, from: at, to: Number.POSITIVE_INFINITY });
    } else if (event === "joined") this.#awaited.delete(peer);
    else if (event === "published") this.#published(line);
    else if (
      event === "arrived" &&
      line.seq === this.#followed?.seq &&
      this.#isFollowed({ origin: line.origin, epoch: line.epoch })
    ) {
      this.#delivered.push({ peer, kind: "delivered", at });
    }
  }

  /** Takes a message that has arrived at a peer. */
  travel({ from, to, sentAt, at, message }: Travel<AnyMessage>): void {
    const sent: Sent = { from, to, sentAt, at, batch: "batch" in message ? message.batch : undefined };
    if (this.#isTooMuch || (this.#isWindowFinal && !this.#isInWindow(sent))) return;
    this.#sent.push(sent);
    if (this.#sent.length <= this.#sentMax) return;
    if (this.#isWindowFinal) this.#isTooMuch = true;
    else this.#forget(at);
  }

  /** Returns the diagram. Throws `bad-option` if it has too many arrows, or no message to highlight was published. */
  finish(lastedMs: number): Spacetime {
    const { highlight } = this.#wanted;
    if (highlight !== undefined && this.#followed === undefined) {
      throw new HearsayError("bad-option", `no peer published ${highlight.origin}#${highlight.seq}`);
    }
    const [fromMs, toMs] = this.#window;
    const inWindow = this.#sent.filter((one) => this.#isInWindow(one));
    if (this.#isTooMuch || inWindow.length > arrowsMax) {
      throw new HearsayError(
        "bad-option",
        `--spacetime draws at most ${arrowsMax} messages; from ${fromMs} to ${toMs} ms there are more: give a shorter --window`,
      );
    }
    if (this.#openSplit !== undefined)
      this.#intervals.push({ peer: 0, kind: "partition", from: this.#openSplit, to: toMs });
    const arrows: Arrow[] = [];
    for (const { from, to, sentAt, at, batch } of inWindow) {
      const [sender, receiver] = [this.#names.numberAt(from), this.#names.numberAt(to)];
      if (sender === undefined || receiver === undefined) continue;
      const isHighlighted = batch !== undefined && this.#isFollowed(batch) && isWithin(this.#followed!.seq, batch);
      arrows.push({ from: sender, to: receiver, sentAt, at, isPayload: batch !== undefined, isHighlighted });
    }
    const isShown = (from: number, to: number) => to >= fromMs && from <= toMs;
    const followed = this.#followed;
    const published: Marker[] =
      followed === undefined ? [] : [{ peer: followed.peer, kind: "published", at: followed.at }];
    const peers = [...new Set(this.#lifelines.map(({ peer }) => peer))].sort((a, b) => a - b);
    return {
      peers,
      fromMs,
      toMs,
      arrows,
      intervals: this.#intervals.filter(({ from, to }) => isShown(from, to)),
      markers: [...this.#markers, ...published, ...this.#delivered].filter(({ at }) => isShown(at, at)),
      lifelines: this.#lifelines.map((life) => ({ ...life, to: Math.min(life.to, lastedMs) })),
      highlight: followed === undefined ? undefined : `#${followed.seq} of peer ${followed.peer}`,
    };
  }

  #started(peer: number): void {
    if (this.#seen.has(peer)) return;
    this.#seen.add(peer);
    if (this.#toJoin > 0) this.#toJoin--;
    else {
      this.#toStart--;
      this.#awaited.add(peer);
    }
  }

  #published(line: TraceLine): void {
    const { at, seq } = line;
    const { highlight, window } = this.#wanted;
    if (highlight !== undefined) {
      const isIt = seq === highlight.seq && this.#names.isOrigin(String(line.id), highlight);
      if (isIt && this.#followed === undefined) this.#follow(line, true);
    } else if (window !== undefined) {
      if (this.#followed === undefined && at >= window[0] && at <= window[1]) this.#follow(line, true);
    } else if (!this.#isWindowFinal) {
      // Before all peers have joined, a message is only a candidate: the diagram would show mostly the joining.
      this.#follow(line, this.#toStart === 0 && this.#awaited.size === 0);
    }
  }

  #follow({ at, peer, id, epoch, seq }: TraceLine, isFinal: boolean): void {
    this.#followed = { life: `${id}/${epoch}`, peer, seq: Number(seq), at };
    this.#delivered = [];
    this.#window = this.#wanted.window ?? [Math.max(0, at - beforeMs), at + afterMs];
    this.#isWindowFinal = isFinal;
    if (!isFinal) return;
    this.#sent = this.#sent.filter((one) => this.#isInWindow(one));
    this.#sentMax = arrowsMax;
  }

  /** Whether a batch or trace line has the same publisher and epoch as the highlighted message. */
  #isFollowed({ origin, epoch }: { readonly origin?: unknown; readonly epoch?: unknown }): boolean {
    return `${origin}/${epoch}` === this.#followed?.life;
  }

  /** Whether a message was in transit during the window. It may have been sent before. */
  #isInWindow({ sentAt, at }: Sent): boolean {
    return at >= this.#window[0] && sentAt <= this.#window[1];
  }

  /**
   * Drops the arrows that are neither in the window nor recent. Recent ones stay, because the next message may be
   * highlighted.
   */
  #forget(now: number): void {
    this.#sent = this.#sent.filter((one) => this.#isInWindow(one) || one.at >= now - beforeMs);
    // The limit grows with what was kept, or each further message would trigger another cleanup.
    this.#sentMax = Math.max(arrowsMax, 2 * this.#sent.length);
  }

  #fault(line: TraceLine): void {
    const { at, event } = line;
    const peers = Array.isArray(line.peers) ? (line.peers as readonly number[]) : [];
    const until = Math.min(at + Number(line.forMs ?? 0), this.#scenario.forMs);
    if (event === "join") this.#toJoin += Number(line.count);
    else if (event === "crash" || event === "leave") {
      for (const peer of peers) {
        this.#awaited.delete(peer);
        this.#markers.push({ peer, kind: event, at });
        const life = this.#lifelines.findLast((one) => one.peer === peer);
        if (life !== undefined) life.to = at;
      }
    } else if (event === "partition" || event === "heal") {
      if (this.#openSplit !== undefined)
        this.#intervals.push({ peer: 0, kind: "partition", from: this.#openSplit, to: at });
      for (const [index, interval] of this.#intervals.entries()) {
        if (interval.kind === "cut off" && interval.to > at) this.#intervals[index] = { ...interval, to: at };
      }
      // A partition without peers ends the current one.
      this.#openSplit = event === "heal" || peers.length === 0 ? undefined : at;
      if (event === "partition") {
        for (const peer of peers) this.#intervals.push({ peer, kind: "cut off", from: at, to: this.#scenario.forMs });
      }
    } else if (["freeze", "suspend", "slow", "overload", "clog", "bandwidth"].includes(event)) {
      for (const peer of peers) this.#intervals.push({ peer, kind: event, from: at, to: until });
    }
  }
}

function isWithin(number: number, batch: Batch): boolean {
  return batch.seq <= number && number <= lastOfBatch(batch);
}
