/**
 * The changing subscriptions of a run, and its messages with `retain: false`.
 *
 * A peer gets such a message at most once, and in order. If its subscription was ready at publication and is still
 * open, it gets the message or a `gap`, as long as the publisher runs. In the end, all peers know all subscriptions.
 */
import { type Batch, unretainedSeqMin } from "../../protocol/core/model/batch.ts";
import type { Gap, PeerEvent } from "../../protocol/core/peer-events.ts";
import { type Random, seededRandom } from "../../protocol/core/random.ts";
import { forgeryMarker } from "./forgeries.ts";
import type { GuaranteeWorld, PromiseName, Violation } from "./guarantees.ts";
import { type ProcessKey, processKeyOf, type SimulatedPeer, workloadTopic } from "./simulated-peer.ts";

const topics = ["a/1", "a/2", "b"];
const patterns = [...topics, "a/*", workloadTopic, workloadTopic];
/** The first token of this workload. The run's other publications have lower ones. */
const tokenMin = 2 ** 30;

interface Subscription {
  /**
   * The processes that the subscriber saw as alive from subscribing until it was ready. Undefined until it is ready.
   */
  knownTo: readonly SimulatedPeer[] | undefined;
  readonly owed: { readonly by: SimulatedPeer; readonly token: number; readonly seq: number }[];
}

/** What one process has got from another. A message's payload is its token. */
interface Stream {
  last: number;
  readonly tokens: Set<number>;
  /**
   * How many messages arrived with their sequence numbers. Any other message may both arrive and be reported as lost.
   */
  numbered: number;
  readonly gaps: Gap[];
}

/** Subscribes, publishes, and checks what arrives. */
export class UnretainedWorkload {
  readonly #world: Pick<GuaranteeWorld, "at" | "processes">;
  readonly #random: Random;
  readonly #subscriptions = new Map<SimulatedPeer, Map<string, Subscription>>();
  readonly #streams = new Map<SimulatedPeer, Map<ProcessKey, Stream>>();
  readonly #counts = new Map<ProcessKey, number>();
  readonly #violations = new Map<SimulatedPeer, Violation>();
  #token = tokenMin;

  constructor(randomSeed: number, world: Pick<GuaranteeWorld, "at" | "processes">) {
    this.#world = world;
    this.#random = seededRandom(randomSeed + 0x0e7a);
  }

  /**
   * Makes a random peer subscribe, unsubscribe or publish. Only a few peers publish, so that each stream has many
   * messages.
   */
  act(running: readonly SimulatedPeer[]): void {
    if (this.#random.below(3) === 0) this.#toggle(this.#oneOf(running), this.#oneOf(patterns));
    else {
      const token = ++this.#token;
      const contents = [{ topic: this.#oneOf(topics), payload: new TextEncoder().encode(String(token)) }];
      const request = { token, contents, allowAlone: true, retain: false, ack: token % 2 === 0 };
      this.#oneOf(running.slice(0, 3)).call((core, now) => core.publish(now, request));
    }
  }

  /** Checks a batch that a peer has delivered. A publisher delivers its own batch as it sends it. */
  arrived(peer: SimulatedPeer, batch: Batch): void {
    const { topic, payload, seq } = batch.messages[0]!;
    const token = Number(new TextDecoder().decode(payload));
    const stream = this.#streamOf(peer, processKeyOf(batch));
    if (topic === forgeryMarker) this.#break(peer, "own name only", "was given a forged unretained message");
    else if (stream.tokens.has(token)) this.#break(peer, "once", "was given an unretained message twice");
    else if (token < stream.last) this.#break(peer, "in order", "was given an unretained message after a later one");
    stream.last = token;
    stream.tokens.add(token);
    if (seq >= unretainedSeqMin) stream.numbered++;
    if (batch.origin === peer.id) this.#published(peer, topic, token, seq);
  }

  /** @returns whether the event is about unretained messages */
  onEvent(peer: SimulatedPeer, event: PeerEvent): boolean {
    if (event.type === "direct" && event.message.kind === "message") this.arrived(peer, event.message.batch);
    else if (event.type === "gap" && event.first >= unretainedSeqMin) {
      const { gaps, numbered } = this.#streamOf(peer, processKeyOf(event));
      gaps.push(event);
      if (numbered + lostIn(gaps) > (this.#counts.get(processKeyOf(event)) ?? 0))
        this.#break(peer, "all of it, or told", "was told of more unretained messages than were published");
    } else return false;
    return true;
  }

  /** The first violated guarantee of unretained messages or subscriptions. */
  violation(honest: readonly SimulatedPeer[]): Violation | undefined {
    return honest.map((peer) => this.#violations.get(peer)).find((one) => one !== undefined) ?? this.unsettled(honest);
  }

  /**
   * The first thing that a peer still waits for: a subscription to become ready or known, or a message or its `gap`.
   */
  unsettled(honest: readonly SimulatedPeer[]): Violation | undefined {
    for (const peer of honest) {
      for (const [pattern, { knownTo, owed }] of this.#subscriptions.get(peer) ?? []) {
        // A hostile member can keep a subscription from becoming ready: a forger is disconnected before its ack gets
        // through.
        if (knownTo === undefined && this.#world.processes.some(({ misdeed, process }) => misdeed && process.alive))
          continue;
        if (knownTo === undefined) return this.#violation(peer, "all of it, or told", `is never ready for ${pattern}`);
        const unaware = honest.find((other) => isAliveTo(other, peer) && !knowsOf(other, peer, pattern));
        if (unaware !== undefined) {
          return this.#violation(unaware, "everyone agrees", `does not know that peer ${peer.number} reads ${pattern}`);
        }
        const lacking = new Map<SimulatedPeer, number>();
        for (const { by, token, seq } of owed) {
          const { tokens, gaps } = this.#streamOf(peer, keyOf(by));
          if (tokens.has(token) || !by.isHonest || !isAliveTo(by, peer)) continue;
          const count = (lacking.get(by) ?? 0) + 1;
          lacking.set(by, count);
          if (count <= lostIn(gaps) && gaps.some(({ first, last }) => first <= seq && seq <= last)) continue;
          const what = `has neither the unretained #${seq} of peer ${by.number} nor a word of it`;
          return this.#violation(peer, "all of it, or told", what);
        }
      }
    }
    return undefined;
  }

  #published(by: SimulatedPeer, topic: string, token: number, seq: number): void {
    this.#counts.set(keyOf(by), seq - unretainedSeqMin + 1);
    for (const subscriptions of this.#subscriptions.values()) {
      for (const [pattern, { knownTo, owed }] of subscriptions) {
        if (topic.startsWith(pattern.replace("*", "")) && knownTo?.includes(by)) owed.push({ by, token, seq });
      }
    }
  }

  #toggle(peer: SimulatedPeer, pattern: string): void {
    const subscriptions = this.#subscriptions.getOrInsertComputed(peer, () => new Map<string, Subscription>());
    if (subscriptions.delete(pattern)) {
      peer.core.fanout.unsubscribed(pattern);
      return;
    }
    // A subscription to retained messages need not wait to become ready. It only affects which peers get them first.
    const subscription: Subscription = { knownTo: pattern === workloadTopic ? [] : undefined, owed: [] };
    subscriptions.set(pattern, subscription);
    const before = this.#world.processes.filter((other) => isAliveTo(peer, other));
    const incarnations = before.map(({ id }) => peer.core.peer(id)!.incarnation);
    peer.call(({ fanout }, now) => {
      fanout.subscribed(now, pattern);
      if (pattern === workloadTopic) return;
      fanout.propagateInterest(now, () => {
        subscription.knownTo = before.filter(
          (other, i) => isAliveTo(peer, other) && peer.core.peer(other.id)!.incarnation === incarnations[i],
        );
      });
    });
  }

  #streamOf(peer: SimulatedPeer, key: ProcessKey): Stream {
    const streams = this.#streams.getOrInsertComputed(peer, () => new Map<ProcessKey, Stream>());
    return streams.getOrInsertComputed(key, (): Stream => ({ last: 0, tokens: new Set(), numbered: 0, gaps: [] }));
  }

  #break(peer: SimulatedPeer, promise: PromiseName, what: string): void {
    if (!this.#violations.has(peer)) this.#violations.set(peer, this.#violation(peer, promise, what));
  }

  #violation({ number: peer, startedAt: since }: SimulatedPeer, promise: PromiseName, what: string): Violation {
    const line = { at: this.#world.at, peer, event: "running", since };
    return { promise, message: `peer ${peer} ${what}`, lines: [line, line] };
  }

  #oneOf<Value>(values: readonly Value[]): Value {
    return values[this.#random.below(values.length)]!;
  }
}

function keyOf({ id: origin, epoch }: SimulatedPeer): ProcessKey {
  return processKeyOf({ origin, epoch });
}

function isAliveTo({ core }: SimulatedPeer, { id, epoch }: SimulatedPeer): boolean {
  const state = core.peer(id);
  return state?.status === "alive" && state.epoch === epoch;
}

/**
 * Whether the first peer's topic table lists a subscription of the second peer. Always true if the table is not in use.
 */
function knowsOf({ core: { topics } }: SimulatedPeer, { id, epoch }: SimulatedPeer, pattern: string): boolean {
  return !topics.isReplicated || (topics.of(id, epoch)?.match("subscribes", pattern) ?? 0) > 0;
}

function lostIn(gaps: readonly Gap[]): number {
  return gaps.reduce((sum, { count }) => sum + count, 0);
}
