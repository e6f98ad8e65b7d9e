/**
 * The changing subscriptions of a run, and its messages with `retain: false`.
 *
 * A peer gets such a message once, and in order. If its subscription was ready and has lasted, it gets the message or is
 * told of the loss, as long as the publisher runs. In the end, all peers know all subscriptions.
 */
import { type Batch, unretainedSeqMin } from "../../core/model/batch.js";
import type { Gap, PeerEvent } from "../../core/peer-events.js";
import { type Random, seededRandom } from "../../core/random.js";
import { entryOf } from "./entry-of.js";
import { forgeryMark } from "./forgeries.js";
import { type Life, type LifeKey, lifeKeyOf, workloadTopic } from "./life.js";
import type { JudgeWorld, PromiseName, Violation } from "./promises.js";

const topics = ["a/1", "a/2", "b"];
const patterns = [...topics, "a/*", workloadTopic, workloadTopic];
/** The run's other publications have lower tokens. */
const tokenMin = 2 ** 30;

interface Subscription {
  /**
   * The processes that the subscriber saw as alive from subscribing until it was ready. Undefined until it is ready.
   */
  knownTo: readonly Life[] | undefined;
  readonly owed: { readonly by: Life; readonly token: number; readonly seq: number }[];
}

/** What one process has got from another. A message's payload is its token. */
interface Stream {
  last: number;
  readonly tokens: Set<number>;
  /** How many arrived with their sequence numbers. Only those are certain not to be reported as lost as well. */
  numbered: number;
  readonly gaps: Gap[];
}

/** Subscribes, publishes, and checks what arrives. */
export class Unretained {
  readonly #world: Pick<JudgeWorld, "at" | "lives">;
  readonly #random: Random;
  readonly #subscriptions = new Map<Life, Map<string, Subscription>>();
  readonly #streams = new Map<Life, Map<LifeKey, Stream>>();
  readonly #counts = new Map<LifeKey, number>();
  readonly #broken = new Map<Life, Violation>();
  #token = tokenMin;

  constructor(randomSeed: number, world: Pick<JudgeWorld, "at" | "lives">) {
    this.#world = world;
    this.#random = seededRandom(randomSeed + 0x0e7a);
  }

  /** A random peer changes its interest, or publishes. Few publish, so that each stream has many messages. */
  act(running: readonly Life[]): void {
    if (this.#random.below(3) === 0) this.#toggle(this.#oneOf(running), this.#oneOf(patterns));
    else {
      const token = ++this.#token;
      const contents = [{ topic: this.#oneOf(topics), payload: new TextEncoder().encode(String(token)) }];
      const request = { token, contents, allowAlone: true, retain: false, ack: token % 2 === 0 };
      this.#oneOf(running.slice(0, 3)).call((core, now) => core.publish(now, request));
    }
  }

  /** A peer is given a batch. The publisher gets its own as it goes out. */
  arrived(life: Life, batch: Batch): void {
    const { topic, payload, seq } = batch.messages[0]!;
    const token = Number(new TextDecoder().decode(payload));
    const stream = this.#streamOf(life, lifeKeyOf(batch));
    if (topic === forgeryMark) this.#break(life, "own name only", "was given a forged unretained message");
    else if (stream.tokens.has(token)) this.#break(life, "once", "was given an unretained message twice");
    else if (token < stream.last) this.#break(life, "in order", "was given an unretained message after a later one");
    stream.last = token;
    stream.tokens.add(token);
    if (seq >= unretainedSeqMin) stream.numbered++;
    if (batch.origin === life.id) this.#published(life, topic, token, seq);
  }

  /** @returns whether the event is about unretained messages */
  told(life: Life, event: PeerEvent): boolean {
    if (event.type === "direct" && event.message.kind === "message") this.arrived(life, event.message.batch);
    else if (event.type === "gap" && event.first >= unretainedSeqMin) {
      const { gaps, numbered } = this.#streamOf(life, lifeKeyOf(event));
      gaps.push(event);
      if (numbered + lostIn(gaps) > (this.#counts.get(lifeKeyOf(event)) ?? 0))
        this.#break(life, "all of it, or told", "was told of more unretained messages than were published");
    } else return false;
    return true;
  }

  /** The first violated guarantee. */
  violation(honest: readonly Life[]): Violation | undefined {
    return honest.map((life) => this.#broken.get(life)).find((one) => one !== undefined) ?? this.unsettled(honest);
  }

  /** The first thing that a peer still waits for. */
  unsettled(honest: readonly Life[]): Violation | undefined {
    for (const life of honest) {
      for (const [pattern, { knownTo, owed }] of this.#subscriptions.get(life) ?? []) {
        // A hostile member can keep a subscription from becoming ready: a forger is disconnected before its ack gets
        // through.
        if (knownTo === undefined && this.#world.lives.some(({ misdeed, process }) => misdeed && process.alive))
          continue;
        if (knownTo === undefined) return this.#violation(life, "all of it, or told", `is never ready for ${pattern}`);
        const unaware = honest.find((other) => isAliveTo(other, life) && !knowsOf(other, life, pattern));
        if (unaware !== undefined) {
          return this.#violation(unaware, "everyone agrees", `does not know that peer ${life.number} reads ${pattern}`);
        }
        const lacking = new Map<Life, number>();
        for (const { by, token, seq } of owed) {
          const { tokens, gaps } = this.#streamOf(life, keyOf(by));
          if (tokens.has(token) || !by.isHonest || !isAliveTo(by, life)) continue;
          const count = (lacking.get(by) ?? 0) + 1;
          lacking.set(by, count);
          if (count <= lostIn(gaps) && gaps.some(({ first, last }) => first <= seq && seq <= last)) continue;
          const what = `has neither the unretained #${seq} of peer ${by.number} nor a word of it`;
          return this.#violation(life, "all of it, or told", what);
        }
      }
    }
    return undefined;
  }

  #published(by: Life, topic: string, token: number, seq: number): void {
    this.#counts.set(keyOf(by), seq - unretainedSeqMin + 1);
    for (const subscriptions of this.#subscriptions.values()) {
      for (const [pattern, { knownTo, owed }] of subscriptions) {
        if (topic.startsWith(pattern.replace("*", "")) && knownTo?.includes(by)) owed.push({ by, token, seq });
      }
    }
  }

  #toggle(life: Life, pattern: string): void {
    const subscriptions = entryOf(this.#subscriptions, life, () => new Map<string, Subscription>());
    if (subscriptions.delete(pattern)) {
      life.core.fanout.unsubscribed(pattern);
      return;
    }
    // Retained messages need no wait. Their topic only decides who gets them first.
    const subscription: Subscription = { knownTo: pattern === workloadTopic ? [] : undefined, owed: [] };
    subscriptions.set(pattern, subscription);
    const before = this.#world.lives.filter((other) => isAliveTo(life, other));
    const incarnations = before.map(({ id }) => life.core.peer(id)!.incarnation);
    life.call(({ fanout }, now) => {
      fanout.subscribed(now, pattern);
      if (pattern === workloadTopic) return;
      fanout.tellAll(now, () => {
        subscription.knownTo = before.filter(
          (other, i) => isAliveTo(life, other) && life.core.peer(other.id)!.incarnation === incarnations[i],
        );
      });
    });
  }

  #streamOf(life: Life, key: LifeKey): Stream {
    const streams = entryOf(this.#streams, life, () => new Map<LifeKey, Stream>());
    return entryOf(streams, key, (): Stream => ({ last: 0, tokens: new Set(), numbered: 0, gaps: [] }));
  }

  #break(life: Life, promise: PromiseName, what: string): void {
    if (!this.#broken.has(life)) this.#broken.set(life, this.#violation(life, promise, what));
  }

  #violation({ number: peer, startedAt: since }: Life, promise: PromiseName, what: string): Violation {
    const line = { at: this.#world.at, peer, event: "running", since };
    return { promise, message: `peer ${peer} ${what}`, lines: [line, line] };
  }

  #oneOf<Value>(values: readonly Value[]): Value {
    return values[this.#random.below(values.length)]!;
  }
}

function keyOf({ id: origin, epoch }: Life): LifeKey {
  return lifeKeyOf({ origin, epoch });
}

function isAliveTo({ core }: Life, { id, epoch }: Life): boolean {
  const state = core.peer(id);
  return state?.status === "alive" && state.epoch === epoch;
}

/** Whether the table of topics has a subscription of another peer, if the table is in use. */
function knowsOf({ core: { topics } }: Life, { id, epoch }: Life, pattern: string): boolean {
  return topics.isMixed || (topics.of(id, epoch)?.match("subscribes", pattern) ?? 0) > 0;
}

function lostIn(gaps: readonly Gap[]): number {
  return gaps.reduce((sum, { count }) => sum + count, 0);
}
