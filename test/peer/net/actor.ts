/**
 * A peer that a test controls, either in the test's process or in its own (see actors.ts). It checks that each message
 * arrives once, and in order for each origin.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { HearsayError } from "../../../src/peer/api/errors.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import type { SubscribeOptions, Subscription } from "../../../src/peer/api/subscribe/subscription.ts";
import type { PeerState } from "../../../src/protocol/core/model/record.ts";
import type { Gap, NeighborState } from "../../../src/protocol/core/peer-events.ts";
import type { PeerOptions } from "../../../src/runtime/peer-options.ts";
import { type StartedPeer, startPeer } from "../../../src/runtime/start/start-peer.ts";

/** The options of an actor's peer and subscription. */
export interface ActorStart {
  readonly peer: Pick<
    PeerOptions,
    | "peers"
    | "seeds"
    | "advertise"
    | "identity"
    | "history"
    | "config"
    | "preset"
    | "maxPauseMs"
    | "joinTimeoutMs"
    | "randomSeed"
    | "secret"
    | "insecure"
  >;
  /** Default: any. */
  readonly port?: number;
  /** Where it listens. Default: loopback. */
  readonly ip?: string;
  readonly subscribe?: Omit<SubscribeOptions, "signal">;
  /** How long the subscriber takes for each message, in milliseconds. Default: 0. */
  readonly readMs?: number;
}

/** What to publish. */
export interface Stream {
  /** Messages a second. */
  readonly rate: number;
  readonly forMs: number;
  readonly payloadBytes: number;
}

/** The outcome of a stream. */
export interface Streamed {
  readonly published: number;
  /** Messages that failed, by code. */
  readonly failed: Record<string, number>;
}

/** What was received from one origin. */
export interface HeardOrigin {
  readonly origin: string;
  readonly first: number;
  readonly last: number;
  readonly count: number;
}

/** What an actor has seen so far. */
export interface Report {
  readonly heard: number;
  readonly origins: readonly HeardOrigin[];
  /** Duplicate, out-of-order and skipped messages, such as `origin: 7 after 5`. */
  readonly faults: readonly string[];
  /** The number of skipped messages from all origins. */
  readonly missed: number;
  readonly gaps: readonly Gap[];
  readonly overflows: readonly number[];
  /** How the subscription ended, if it did. */
  readonly end: string | undefined;
  readonly neighbors: readonly NeighborState[];
  /** `gone 127.0.0.1:6001`, … */
  readonly unlinks: readonly string[];
  readonly turnedAway: readonly string[];
  readonly rssBytes: number;
  readonly cpuMs: number;
}

/** A peer's membership events in order, such as `suspect 127.0.0.1:6001`. */
export interface Sayings {
  readonly sayings: readonly string[];
  /** The member list as it is now. */
  readonly peers: readonly PeerState[];
}

/** The statistics of the messages received in one phase. */
export interface Phase {
  readonly ms: number;
  readonly heard: number;
  /** The median latency from publisher to subscriber. Undefined if no message arrived. */
  readonly medianMs: number | undefined;
  readonly p99Ms: number | undefined;
}

/** The maximum number of recorded faults. Further ones are only counted. */
const faultsMax = 20;

/** One peer under test. */
export class Actor {
  #started!: StartedPeer;
  #peer!: Peer;
  #subscription!: Subscription;
  readonly #origins = new Map<string, { first: number; last: number; count: number }>();
  readonly #faults: string[] = [];
  readonly #gaps: Gap[] = [];
  readonly #overflows: number[] = [];
  readonly #unlinks: string[] = [];
  readonly #turnedAway: string[] = [];
  readonly #sayings: string[] = [];
  #missed = 0;
  #heard = 0;
  #end: string | undefined;
  #latencies: number[] = [];
  #phaseSince = performance.now();
  #isStreaming = false;

  /** Starts to listen. */
  async start({
    peer,
    port = 0,
    ip = "127.0.0.1",
    subscribe,
    readMs = 0,
  }: ActorStart): Promise<{ id: string; address: string }> {
    this.#started = await startPeer({ ...peer, listen: { port, host: ip } });
    this.#peer = this.#started.peer;
    this.#peer.on("gap", ({ type: _type, ...gap }) => void this.#gaps.push(gap));
    this.#peer.on("overflow", ({ dropped }) => void this.#overflows.push(dropped));
    this.#peer.on("unlink", ({ reason, neighbor }) => void this.#unlinks.push(`${reason} ${neighbor.address}`));
    this.#peer.on("turned-away", ({ reason, message }) => void this.#turnedAway.push(`${reason}: ${message}`));
    for (const type of ["join", "suspect", "alive", "dead", "leave"] as const) {
      this.#peer.on(type, ({ peer: { address } }) => void this.#sayings.push(`${type} ${address}`));
    }
    this.#subscription = this.#peer.subscribe("*", subscribe);
    void this.#read(readMs);
    return { id: this.#peer.id, address: this.#peer.address };
  }

  /** Joins the network. */
  async join(): Promise<void> {
    await this.#started.join();
  }

  /** Publishes at an even pace, and waits until all of it is published or has failed. */
  async stream({ rate, forMs, payloadBytes }: Stream): Promise<Streamed> {
    const failed: Record<string, number> = {};
    let published = 0;
    let open = 0;
    let sent = 0;
    const count = Math.round((rate * forMs) / 1000);
    const from = performance.now();
    this.#isStreaming = true;
    while (sent < count && this.#isStreaming) {
      const due = Math.min(count, Math.ceil(((performance.now() - from) * rate) / 1000));
      for (; sent < due; sent++) {
        open++;
        this.#peer
          .publish("news", String(sent).padEnd(payloadBytes, "."))
          .then(
            () => void published++,
            (error) => {
              const code = error instanceof HearsayError ? error.code : String(error);
              failed[code] = (failed[code] ?? 0) + 1;
            },
          )
          .finally(() => void open--);
      }
      await sleep(5);
    }
    while (open > 0) await sleep(10);
    return { published, failed };
  }

  /** Ends the stream. `stream` then returns once its pending messages are published. */
  async endStream(): Promise<void> {
    this.#isStreaming = false;
  }

  /** Latencies and rates count from now on. */
  async beginPhase(): Promise<void> {
    this.#latencies = [];
    this.#phaseSince = performance.now();
  }

  /** The statistics since `beginPhase`. They need a costly sort, so they are not in the report, which tests poll. */
  async phase(): Promise<Phase> {
    const ms = performance.now() - this.#phaseSince;
    const sorted = Float64Array.from(this.#latencies).sort();
    const { length: heard } = sorted;
    return { ms, heard, medianMs: sorted[Math.floor(heard / 2)], p99Ms: sorted[Math.floor(heard * 0.99)] };
  }

  /** What the actor has seen so far. */
  async report(): Promise<Report> {
    const cpu = process.cpuUsage();
    return {
      heard: this.#heard,
      origins: [...this.#origins].map(([origin, one]) => ({ origin, ...one })),
      faults: this.#faults,
      missed: this.#missed,
      gaps: this.#gaps,
      overflows: this.#overflows,
      end: this.#end,
      neighbors: this.#peer.neighbors(),
      unlinks: this.#unlinks,
      turnedAway: this.#turnedAway,
      rssBytes: process.memoryUsage.rss(),
      cpuMs: (cpu.user + cpu.system) / 1000,
    };
  }

  /** The peer's membership events and member list. */
  async sayings(): Promise<Sayings> {
    return { sayings: this.#sayings, peers: this.#peer.peers() };
  }

  /** Blocks the event loop for this long. */
  async block(ms: number): Promise<void> {
    for (const end = performance.now() + ms; performance.now() < end;);
  }

  /** Leaves gracefully. */
  async close(): Promise<void> {
    await this.#peer.close();
  }

  /** The process's memory use after garbage collection. */
  async usedBytes(): Promise<number> {
    setFlagsFromString("--expose-gc");
    const collect = runInNewContext("gc") as () => void;
    // V8 frees dead array buffers in the background, so megabytes of them still count after one collection. The next
    // collection waits until they are freed.
    collect();
    collect();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return heapUsed + arrayBuffers;
  }

  /** Subscribes anew, with a buffer that is large enough. @returns how many messages there are, if they are in order */
  async readAgain(): Promise<number> {
    let count = 0;
    const subscription = this.#peer.subscribe();
    for (const due = subscription.buffered; count < due; count++) {
      const { value } = await subscription.next();
      if (value?.seq !== count + 1) throw new Error(`${value?.seq} after ${count}`);
    }
    await subscription.return();
    return count;
  }

  /** Ends as a killed process does. */
  async crash(): Promise<void> {
    this.#isStreaming = false;
    this.#started.crash();
  }

  async #read(readMs: number): Promise<void> {
    try {
      for await (const { origin, epoch, seq, publishedAt } of this.#subscription) {
        this.#heard++;
        this.#latencies.push(Date.now() - publishedAt);
        this.#check(`${origin}/${epoch}`, seq);
        if (readMs > 0) await sleep(readMs);
      }
      this.#end = "closed";
    } catch (error) {
      this.#end = String(error);
    }
  }

  #check(origin: string, seq: number): void {
    const known = this.#origins.get(origin);
    const last = known?.last ?? 0;
    if (seq !== last + 1) {
      if (this.#faults.length < faultsMax) this.#faults.push(`${origin}: ${seq} after ${last}`);
      this.#missed += Math.max(0, seq - last - 1);
    }
    if (known === undefined) this.#origins.set(origin, { first: seq, last: seq, count: 1 });
    else {
      known.last = Math.max(known.last, seq);
      known.count++;
    }
  }
}

/** What an actor can be told to do. */
export type ActorCommand = {
  [Name in keyof Actor]: Actor[Name] extends (...args: never[]) => unknown ? Name : never;
}[keyof Actor];
