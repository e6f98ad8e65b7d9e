/**
 * The queue in front of `publish` and `send`, for one destination. The core holds only some megabytes, and gives up on
 * a message after some seconds. A line gives it no more than it takes at once, so a burst or a large message just waits.
 *
 * For a reader that is frozen, the lanes of its session fill up to the limits in `core/session/lane.ts`. In front of them:
 *
 * | what | waits in | until |
 * |---|---|---|
 * | `enqueue`, messages in parts, and a `publish` or `send` behind them | a line | {@link costMax}, then `busy` |
 * | any other `publish` | the core's publisher, which one frozen reader does not hold up | 10,000 messages, then `busy` |
 * | any other `send`, `ask`, `request`, an answer | nothing: it goes into the reliable lane | |
 * | a job | its queue, until a worker gives a credit | 256 MiB for all jobs, then `busy` |
 * | a piece of a stream | its stream, which is not read beyond the reader's credit | 2 MiB for each stream |
 */

import { Queue } from "../../core/collections/queue.js";
import type { Content } from "../../core/model/batch.js";
import { HearsayError } from "../errors.js";
import type { Schedule } from "../scheduling/schedule.js";
import type { Wait } from "../scheduling/waiting.js";
import type { Published } from "./publications.js";

/** Each message costs this much besides its payload, so that limits in bytes also limit the count. */
const messageCost = 1_000;
/** Limit for what is at the core and not confirmed. The core's own window has 4,096 batches and 4 MiB. */
const openCostMax = 4_000_000;
/** A message counts as queued when less than this is before it. */
const roomCost = 16_777_216;
/** Beyond this a message is refused. It is enough for four of the largest messages. */
const costMax = 268_435_456;
/** Whoever adds to a {@link Burst} learns in steps of this size that the line is full. */
const burstCostMax = 1_048_576;

function costOf({ payload, note }: Content): number {
  return payload.length + (note?.length ?? 0) + messageCost;
}

/** Gives the core one message or part. `isPart`: it needs a batch of its own. */
export type Transmit = (content: Content, isPart: boolean, wait: Wait<Published | undefined>) => void;

/** A message, with one or more parts. */
export class Outgoing implements Wait<Published | undefined> {
  /** Called when it has room in the line. Undefined if nobody waits for that, or afterwards. */
  onQueued: (() => void) | undefined;
  /** The cost of all that was ever added to its line before it. */
  position = 0;
  readonly cost: number;
  readonly #line: SendLine;
  readonly #parts: (Content | undefined)[];
  readonly #transmit: Transmit;
  readonly #outcome: Wait<Published | undefined>;
  readonly #partCost: number;
  #sentParts = 0;
  #confirmedParts = 0;
  #first: Published | undefined;
  #hasFailed = false;

  constructor(line: SendLine, parts: Content[], transmit: Transmit, outcome: Wait<Published | undefined>) {
    this.#line = line;
    this.#parts = parts;
    this.#transmit = transmit;
    this.#outcome = outcome;
    this.#partCost = costOf(parts[0]!);
    this.cost = this.#partCost * parts.length;
  }

  /** Gives the core its next part. @returns whether that was the last */
  sendPart(): boolean {
    const part = this.#parts[this.#sentParts]!;
    this.#parts[this.#sentParts++] = undefined;
    this.#line.opened(this.#partCost);
    if (this.#hasFailed) this.#line.settled(this.#partCost);
    else {
      try {
        this.#transmit(part, this.#parts.length > 1, this);
      } catch (error) {
        this.reject(error);
      }
    }
    return this.#sentParts === this.#parts.length;
  }

  /** A part is confirmed. */
  resolve(published: Published | undefined): void {
    this.#line.settled(this.#partCost);
    if (this.#first === undefined || published!.seq < this.#first.seq) this.#first = published;
    if (++this.#confirmedParts === this.#parts.length) this.#outcome.resolve(this.#first);
  }

  /** A part has failed. */
  reject(error: unknown): void {
    this.#line.settled(this.#partCost);
    this.fail(error);
  }

  /** Sends no further part, and reports the error. */
  fail(error: unknown): void {
    if (!this.#hasFailed) this.#outcome.reject(error);
    this.#hasFailed = true;
  }
}

/** Messages in a row that share one place in the line. Until its turn, each takes no memory but its parts. */
export class Burst {
  position = 0;
  cost = 0;
  readonly messages = new Queue<Content[]>();
  readonly onQueued: () => void;
  readonly #open: (parts: Content[], isLast: boolean) => Outgoing;
  #current: Outgoing | undefined;

  constructor(open: (parts: Content[], isLast: boolean) => Outgoing, onQueued: () => void) {
    this.#open = open;
    this.onQueued = onQueued;
  }

  sendPart(): boolean {
    const { messages } = this;
    this.#current ??= this.#open(messages.first!, messages.size === 1);
    if (!this.#current.sendPart()) return false;
    this.#current = undefined;
    messages.shift();
    return messages.size === 0;
  }

  fail(error: unknown): void {
    while (this.messages.size > 0) this.#open(this.messages.shift()!, this.messages.size === 0).fail(error);
    this.onQueued();
  }
}

/** The messages to all peers, or to one, in the order of the calls. */
export class SendLine {
  #settledCost = 0;
  readonly #goOnSoon: () => void;
  readonly #onEmpty: () => void;
  readonly #messages = new Queue<Outgoing | Burst>();
  /** Those of them that have no room yet. */
  readonly #outside = new Queue<Outgoing | Burst>();
  /** The costs of all that was ever added, and given to the core. */
  #added = 0;
  #opened = 0;

  constructor(schedule: Schedule, onEmpty: () => void = () => {}) {
    this.#goOnSoon = schedule.once(() => this.#goOn());
    this.#onEmpty = onEmpty;
  }

  /** The total cost of all messages that have been acknowledged or have failed. */
  get settledCost(): number {
    return this.#settledCost;
  }

  /** Messages that the core does not have yet, or not whole. */
  get waiting(): number {
    return this.#messages.size;
  }

  /** Whether the next message would count as queued at once. */
  get hasRoom(): boolean {
    return this.#added - this.#settledCost < roomCost;
  }

  /** @throws HearsayError `busy` */
  add(message: Outgoing): void {
    if (this.#added - this.#settledCost >= costMax) {
      throw new HearsayError(
        "busy",
        `${this.#messages.size} messages are already waiting to be sent: await each call of enqueue`,
      );
    }
    this.#push(message);
    this.#goOn();
  }

  /** Never refuses: the caller limits itself. `begin` makes a new burst, if the last one can't take the message. */
  addToBurst(parts: Content[], begin: () => Burst): void {
    let burst = this.#messages.at(this.#messages.size - 1);
    if (!(burst instanceof Burst) || burst.cost >= burstCostMax) {
      burst = begin();
      if (this.hasRoom) burst.onQueued();
      this.#push(burst);
      this.#goOnSoon();
    }
    const cost = costOf(parts[0]!) * parts.length;
    burst.messages.push(parts);
    burst.cost += cost;
    this.#added += cost;
  }

  opened(cost: number): void {
    this.#opened += cost;
  }

  settled(cost: number): void {
    this.#settledCost += cost;
    if (this.#messages.size > 0) this.#goOnSoon();
    else if (this.#settledCost === this.#added) this.#onEmpty();
  }

  /** All waiting messages fail. */
  end(error: unknown): void {
    this.#outside.takeAll();
    for (const message of this.#messages.takeAll()) message.fail(error);
  }

  #push(message: Outgoing | Burst): void {
    if (!this.hasRoom) this.#outside.push(message);
    message.position = this.#added;
    this.#added += message.cost;
    this.#messages.push(message);
  }

  #goOn(): void {
    for (;;) {
      const outside = this.#outside;
      while (outside.first && outside.first.position - this.#settledCost < roomCost) outside.shift()!.onQueued?.();
      const message = this.#messages.first;
      if (message === undefined || this.#opened - this.#settledCost >= openCostMax) break;
      if (message.sendPart()) this.#messages.shift();
    }
    if (this.#settledCost === this.#added) this.#onEmpty();
  }
}
