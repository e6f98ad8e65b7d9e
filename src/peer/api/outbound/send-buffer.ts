/**
 * The queue in front of `publish` and `send`, for one destination. The core buffers only a few megabytes, and times
 * messages out within seconds. So bursts and large messages wait here, and are passed on as earlier ones are settled.
 *
 * If a receiver stalls, its session first fills up to the limits in `core/session/lane.ts`. Further data waits here:
 *
 * | what | waits in | until |
 * |---|---|---|
 * | `enqueue`, messages in parts, and a `publish` or `send` behind them | a send buffer | {@link costMax}, then `busy` |
 * | any other `publish` | the core's publisher, which one frozen reader does not hold up | 10,000 messages, then `busy` |
 * | any other `send`, `ask`, `request`, an answer | nothing: it goes into the reliable lane | |
 * | a job | its queue, until a worker gives a credit | 256 MiB for all jobs, then `busy` |
 * | a chunk of a stream | its stream, which is not read beyond the reader's credit | 2 MiB for each stream |
 */

import { Queue } from "../../../protocol/core/collections/queue.ts";
import type { Content } from "../../../protocol/core/model/batch.ts";
import { HearsayError } from "../errors.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import type { Wait } from "../scheduling/waiting.ts";
import type { Published } from "./publications.ts";

/** Each message costs this much besides its payload, so that limits in bytes also limit the count. */
const messageCost = 1_000;
/** Limit for unacknowledged messages inside the core. It stays below the core's window of 4,096 batches and 4 MiB. */
const inFlightCostMax = 4_000_000;
/** The backpressure threshold: `enqueue` resolves once less than this is ahead of its message. */
const backpressureCost = 16_777_216;
/** Once a buffer holds this much, new messages are rejected as `busy`. It fits four messages of the maximum size. */
const costMax = 268_435_456;
/** The messages of a {@link Burst} share one promise, so their producer feels backpressure in steps of this size. */
const burstCostMax = 1_048_576;

function costOf({ payload, note }: Content): number {
  return payload.length + (note?.length ?? 0) + messageCost;
}

/** Passes one message, or one part of a multipart message, to the core. A part (`isPart`) needs a batch of its own. */
export type Transmit = (content: Content, isPart: boolean, wait: Wait<Published | undefined>) => void;

/** The outcome of a message. See `Publication` for `hasWaited`. */
export interface Outcome extends Wait<Published | undefined> {
  readonly resolve: (published: Published | undefined, hasWaited?: boolean) => void;
}

/** A message, with one or more parts. */
export class Outgoing implements Wait<Published | undefined> {
  /** Called when backpressure on this message ends. Undefined if no caller waits for that. */
  onQueued: (() => void) | undefined;
  /** The message's offset in the buffer: the total cost of all messages that were ever added before it. */
  position = 0;
  readonly cost: number;
  readonly #buffer: SendBuffer;
  readonly #parts: (Content | undefined)[];
  readonly #transmit: Transmit;
  readonly #outcome: Outcome;
  readonly #partCost: number;
  #sentParts = 0;
  #ackedParts = 0;
  #first: Published | undefined;
  #hasFailed = false;

  constructor(buffer: SendBuffer, parts: Content[], transmit: Transmit, outcome: Outcome) {
    this.#buffer = buffer;
    this.#parts = parts;
    this.#transmit = transmit;
    this.#outcome = outcome;
    this.#partCost = costOf(parts[0]!);
    this.cost = this.#partCost * parts.length;
  }

  /** Passes the message's next part to the core. @returns whether that was the last */
  sendPart(): boolean {
    const part = this.#parts[this.#sentParts]!;
    this.#parts[this.#sentParts++] = undefined;
    this.#buffer.onSubmitted(this.#partCost);
    if (this.#hasFailed) this.#buffer.onSettled(this.#partCost);
    else {
      try {
        this.#transmit(part, this.#parts.length > 1, this);
      } catch (error) {
        this.reject(error);
      }
    }
    return this.#sentParts === this.#parts.length;
  }

  /** A part has been acknowledged. */
  resolve(published: Published | undefined, hasWaited?: boolean): void {
    this.#buffer.onSettled(this.#partCost);
    if (this.#first === undefined || published!.seq < this.#first.seq) this.#first = published;
    if (++this.#ackedParts === this.#parts.length) this.#outcome.resolve(this.#first, hasWaited);
  }

  /** A part has failed. */
  reject(error: unknown): void {
    this.#buffer.onSettled(this.#partCost);
    this.fail(error);
  }

  /** Sends no further part, and reports the error. */
  fail(error: unknown): void {
    if (!this.#hasFailed) this.#outcome.reject(error);
    this.#hasFailed = true;
  }
}

/**
 * Consecutive messages that share one entry in the buffer. To save memory, each gets its `Outgoing` only when it is
 * sent.
 */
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

/**
 * Buffers the messages for one destination, and passes them to the core in call order.
 *
 * A message is blocked by backpressure, then queued, then inside the core, and finally settled. Three running totals of
 * cost track this, with `#settledCost <= #submitted <= #added`.
 */
export class SendBuffer {
  #settledCost = 0;
  readonly #advanceSoon: () => void;
  readonly #onEmpty: () => void;
  readonly #messages = new Queue<Outgoing | Burst>();
  /** The messages in `#messages` whose callers are still blocked by backpressure. */
  readonly #blocked = new Queue<Outgoing | Burst>();
  /** Running totals of the cost that was added, and that was passed to the core. */
  #added = 0;
  #submitted = 0;

  constructor(schedule: Schedule, onEmpty: () => void = () => {}) {
    this.#advanceSoon = schedule.once(() => this.#advance());
    this.#onEmpty = onEmpty;
  }

  /** The total cost of all messages that have been acknowledged or have failed. */
  get settledCost(): number {
    return this.#settledCost;
  }

  /** Number of messages that have not been passed to the core completely. */
  get waiting(): number {
    return this.#messages.size;
  }

  /** Whether the next message would be accepted without backpressure. */
  get hasCapacity(): boolean {
    return this.#added - this.#settledCost < backpressureCost;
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
    this.#advance();
  }

  /**
   * Adds a message without checking {@link costMax}, so the caller must bound memory itself. `begin` creates a new
   * burst unless the buffer ends with one that has capacity.
   */
  addToBurst(parts: Content[], begin: () => Burst): void {
    let burst = this.#messages.at(this.#messages.size - 1);
    if (!(burst instanceof Burst) || burst.cost >= burstCostMax) {
      burst = begin();
      if (this.hasCapacity) burst.onQueued();
      this.#push(burst);
      this.#advanceSoon();
    }
    const cost = costOf(parts[0]!) * parts.length;
    burst.messages.push(parts);
    burst.cost += cost;
    this.#added += cost;
  }

  onSubmitted(cost: number): void {
    this.#submitted += cost;
  }

  onSettled(cost: number): void {
    this.#settledCost += cost;
    if (this.#messages.size > 0) this.#advanceSoon();
    else if (this.#settledCost === this.#added) this.#onEmpty();
  }

  /** Fails all waiting messages. */
  end(error: unknown): void {
    this.#blocked.takeAll();
    for (const message of this.#messages.takeAll()) message.fail(error);
  }

  #push(message: Outgoing | Burst): void {
    if (!this.hasCapacity) this.#blocked.push(message);
    message.position = this.#added;
    this.#added += message.cost;
    this.#messages.push(message);
  }

  #advance(): void {
    for (;;) {
      const blocked = this.#blocked;
      while (blocked.first && blocked.first.position - this.#settledCost < backpressureCost)
        blocked.shift()!.onQueued?.();
      const message = this.#messages.first;
      if (message === undefined || this.#submitted - this.#settledCost >= inFlightCostMax) break;
      if (message.sendPart()) this.#messages.shift();
    }
    if (this.#settledCost === this.#added) this.#onEmpty();
  }
}
