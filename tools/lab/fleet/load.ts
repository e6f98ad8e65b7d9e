/** Generates a fleet's load through the public API, and records the outcomes. */
import type { Random } from "../../../src/protocol/core/random.ts";
import type { VirtualPeer } from "../../../src/sim/virtual-peer.ts";

type Peer = VirtualPeer["peer"];

/** Calls a second, of the whole fleet: broadcasts, messages with `retain: false` for one reader, and requests. */
export const rates = { publish: 10, live: 40, request: 40 } as const;

/** A kind of call. */
export type Kind = keyof typeof rates;

/** All kinds of calls. */
export const kinds = Object.keys(rates) as Kind[];

const payloadBytes = 256;
const requestTimeoutMs = 10_000;

/** Pairs of a broadcast and a request that each peer has under way in a burst, as in `bench/fleet`. */
const burstWindow = 16;
/** The messages of a burst carry this instead of a call number. */
const burstMark = 0xffff_ffff;

/** The topic of requests. */
const service = "service";

/** Whether a topic belongs to the generated load. */
export function isLoadTopic(topic: string): boolean {
  return topic === "all" || topic === service || topic.startsWith("own");
}

/** Whether the peer of this index answers requests. Every fourth does. */
export function isResponder(index: number): boolean {
  return index % 4 === 3;
}

/** One call, and its deliveries or its answer. */
export interface Call {
  readonly kind: Kind;
  readonly from: number;
  /** The reader of a message with `retain: false`. */
  readonly to: number;
  readonly at: number;
  readonly expected: number;
  readonly delaysMs: number[];
  /** The code of its error. */
  failure?: string;
}

/** The applications of all peers. */
export class Load {
  readonly calls: Call[] = [];
  /** The calls of a burst, which are not among {@link calls}. */
  readonly burstCalls = { made: 0, failed: 0 };
  readonly #peers: readonly Peer[];
  readonly #random: Random;
  readonly #now: () => number;

  /** Lets each peer listen, and the responders answer. */
  constructor(peers: readonly Peer[], random: Random, now: () => number) {
    this.#peers = peers;
    this.#random = random;
    this.#now = now;
    for (const [index, peer] of peers.entries()) {
      peer.listen(["all", `own${index}`], ({ payload }) => {
        const call = this.calls[new DataView(payload.buffer, payload.byteOffset).getUint32(0)];
        if (call !== undefined && call.from !== index) call.delaysMs.push(now() - call.at);
      });
      if (isResponder(index)) peer.answer(service, ({ payload }) => payload);
    }
  }

  /** Makes the calls of one millisecond. They come at random moments, from random peers. */
  tick(chosen: readonly Kind[]): void {
    for (const kind of chosen) if (this.#random.below(1_000) < rates[kind]) this.#call(kind);
  }

  /** Lets each peer call as fast as it gets answers. */
  burst(forMs: number): void {
    const until = this.#now() + forMs;
    const payload = new Uint8Array(payloadBytes);
    new DataView(payload.buffer).setUint32(0, burstMark);
    const keepCalling = async (peer: Peer): Promise<void> => {
      while (this.#now() < until) {
        const pair = [peer.publish("all", payload), peer.request(service, payload, { timeoutMs: requestTimeoutMs })];
        const outcomes = await Promise.allSettled(pair);
        this.burstCalls.made += outcomes.length;
        this.burstCalls.failed += outcomes.filter(({ status }) => status === "rejected").length;
      }
    };
    for (const peer of this.#peers) for (let lane = 0; lane < burstWindow; lane++) void keepCalling(peer);
  }

  #call(kind: Kind): void {
    const { length } = this.#peers;
    const from = this.#random.below(length);
    const to = (from + 1 + this.#random.below(length - 1)) % length;
    const call: Call = { kind, from, to, at: this.#now(), expected: kind === "publish" ? length - 1 : 1, delaysMs: [] };
    const payload = new Uint8Array(payloadBytes);
    new DataView(payload.buffer).setUint32(0, this.calls.push(call) - 1);
    this.#send(call, payload).catch((error: Error & { code?: string }) => {
      call.failure = error.code ?? error.message;
    });
  }

  async #send({ kind, from, to, at, delaysMs }: Call, payload: Uint8Array): Promise<void> {
    const peer = this.#peers[from]!;
    if (kind === "publish") await peer.publish("all", payload);
    else if (kind === "live") await peer.publish(`own${to}`, payload, { retain: false });
    else {
      await peer.request(service, payload, { timeoutMs: requestTimeoutMs });
      delaysMs.push(this.#now() - at);
    }
  }
}
