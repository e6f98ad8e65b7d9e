/**
 * An *exchange* of the classic protocol is one connection that carries one message, and its answer if there is one.
 * Classic peers use exchanges for everything that they send, and seeds for their liveness tests.
 *
 * A request opens a connection, sends one message, and waits for one answer. The original waits forever; here each
 * exchange has an {@link ExchangeTimeout}.
 *
 * Messages that need no answer wait in a queue for each address. A few connections at a time carry them, and failures
 * are retried. So a burst does not open hundreds of connections, and a short lack of sockets loses no message.
 */

import type { ClassicMessage } from "../core/classic.ts";
import type { DownReason, Effects, LinkId } from "../core/effects.ts";
import type { Address } from "../core/model/address.ts";
import { backoffMs } from "../core/timing/backoff.ts";
import { ExchangeTimeout } from "./exchange-timeout.ts";

/** Why an exchange failed. */
export type Failure =
  /** Nothing listens at that address. */
  | "refused"
  /** Connected, then closed without an answer. After a connect request, this means "no". */
  | "closed"
  /** No answer in time, or a broken connection. The message may have arrived anyway. */
  | "silent"
  /** No route to the address, or a name that does not resolve. */
  | "unreachable"
  /** This process could not try, for example for lack of sockets. This says nothing about the other side. */
  | "not-tried";

/** How an exchange ended. */
export type Outcome =
  /** The reply has arrived or, if the message needs none, the network has accepted the message. */
  | {
      readonly type: "answered";
      readonly answer: ClassicMessage | undefined;
      readonly roundTripMs: number;
      readonly isOtherMachine: boolean;
    }
  | { readonly type: Failure };

/** One exchange to make. */
export interface ExchangeOrder {
  readonly to: Address;
  readonly message: ClassicMessage;
  /** Timeout from the dial to the answer. Default: 3 s. */
  readonly limitMs?: number;
  /** Called once. */
  readonly onOutcome: (now: number, outcome: Outcome) => void;
  /**
   * Keeps the connection open for up to {@link hangUpLimitMs} after the answer, and tells whether the other side closed
   * it first. The original seed never does. A Hearsay seed does, which shows that it keeps leases.
   */
  readonly onHangUp?: (now: number, byRemote: boolean) => void;
}

const defaultLimitMs = 3_000;
const hangUpLimitMs = 2_000;

/** Limit for simultaneous connections that carry queued messages to one address. */
const parallelMax = 4;
/** Limit for the messages that wait for one address. The oldest is dropped first. */
const waitingMax = 1_000;
/** Shortest and longest pause after a failure. The pause doubles with each further failure. */
const retryMinMs = 500;
const retryMaxMs = 15_000;
/** Failures in a row (45 s of refused connections) that empty the queue. By then a neighbor counts as dead. */
const failuresMax = 8;

/** Messages that wait for one address. */
interface Queue {
  readonly to: Address;
  readonly waiting: ClassicMessage[];
  underWay: number;
  failures: number;
  retryAt: number;
}

interface Exchange {
  readonly order: ExchangeOrder;
  readonly startedAt: number;
  timeout: ExchangeTimeout;
  isUp: boolean;
  isOtherMachine: boolean;
  isAnswered: boolean;
}

const answerTypes: Partial<Record<ClassicMessage["type"], ClassicMessage["type"]>> = {
  registration: "peer-list",
  "connect-request": "connect-accepted",
  "liveness-request": "liveness-reply",
};

/** All exchanges of one core. */
export class Exchanges {
  readonly #effects: Effects<ClassicMessage, never>;
  readonly #onFailure: (now: number, to: Address, dropped: number) => void;
  readonly #underWay = new Map<LinkId, Exchange>();
  readonly #queues = new Map<Address, Queue>();
  #hasLeft = false;

  /** @param onFailure - called when a message does not reach an address. `dropped`: how many messages are given up */
  constructor(
    effects: Effects<ClassicMessage, never>,
    onFailure: (now: number, to: Address, dropped: number) => void = () => {},
  ) {
    this.#effects = effects;
    this.#onFailure = onFailure;
  }

  get size(): number {
    return this.#underWay.size;
  }

  /** When the next step of a timeout ends, or the next retry is due. */
  get nextWake(): number {
    let next = Number.POSITIVE_INFINITY;
    if (this.#underWay.size + this.#queues.size === 0) return next;
    for (const { timeout } of this.#underWay.values()) next = Math.min(next, timeout.stepEndsAt);
    for (const queue of this.#queues.values()) if (hasRoom(queue)) next = Math.min(next, queue.retryAt);
    return next;
  }

  /** Sends a message that needs no answer, at once if possible. */
  tell(now: number, to: Address, message: ClassicMessage): void {
    const queue = this.#queues.getOrInsertComputed(to, () => ({
      to,
      waiting: [],
      underWay: 0,
      failures: 0,
      retryAt: now,
    }));
    if (queue.waiting.length >= waitingMax) {
      queue.waiting.shift();
      this.#onFailure(now, to, 1);
    }
    queue.waiting.push(message);
    this.#flush(now, queue);
  }

  /** Drops all messages that wait for an address. */
  forget(to: Address): void {
    this.#queues.delete(to);
  }

  /** Opens a connection, sends one message, and waits for the answer. Does nothing after {@link leave}. */
  ask(now: number, order: ExchangeOrder): void {
    if (this.#hasLeft) return;
    const link = this.#effects.dial(order.to, "classic");
    this.#underWay.set(link, {
      order,
      startedAt: now,
      timeout: new ExchangeTimeout(now, order.limitMs ?? defaultLimitMs),
      isUp: false,
      isOtherMachine: false,
      isAnswered: false,
    });
  }

  /** Ends all exchanges without an outcome. */
  leave(): void {
    this.#hasLeft = true;
    for (const link of this.#underWay.keys()) this.#effects.close(link);
    this.#underWay.clear();
  }

  has(link: LinkId): boolean {
    return this.#underWay.has(link);
  }

  /**
   * Whether a request to an address, sent at `since` or earlier, is still unanswered through this process's own fault.
   * That happens when one process runs many peers, and the receiver is behind with accepting its connections. A further
   * request would only wait in the same line.
   */
  isBacklogged(to: Address, since: number): boolean {
    for (const { order, startedAt, timeout } of this.#underWay.values())
      if (order.to === to && startedAt <= since && timeout.isBacklogged) return true;
    return false;
  }

  linkUp(now: number, link: LinkId, isOtherMachine = false): void {
    const exchange = this.#underWay.get(link);
    if (exchange === undefined) return;
    exchange.isUp = true;
    exchange.isOtherMachine = isOtherMachine;
    exchange.timeout.onSent(now);
    const { message } = exchange.order;
    this.#effects.send(link, message);
    if (answerTypes[message.type] === undefined) this.#answered(now, link, exchange, undefined);
    else this.#effects.end(link);
  }

  receive(now: number, link: LinkId, message: ClassicMessage): void {
    const exchange = this.#underWay.get(link);
    if (exchange === undefined || exchange.isAnswered) return;
    if (answers(message, exchange.order.message)) {
      this.#answered(now, link, exchange, message);
    } else {
      this.#effects.close(link);
      this.#failed(now, link, exchange, "closed");
    }
  }

  /** The other side has ended the link of an exchange, or it could not be made. */
  linkDown(now: number, link: LinkId, reason: DownReason): void {
    const exchange = this.#underWay.get(link);
    if (exchange !== undefined) this.#failed(now, link, exchange, failureOf(reason, exchange.isUp));
  }

  /** Advances the timeouts, and ends the exchanges that have no time left. */
  wake(now: number): void {
    for (const [link, exchange] of this.#underWay) {
      const { order, timeout } = exchange;
      if (timeout.stepEndsAt > now) continue;
      const isBacklogged = this.#effects.isBacklogged?.(link) === true;
      if (!timeout.endStep(now, this.#effects.eventLoopTurn?.(), isBacklogged)) continue;
      this.#effects.close(link);
      this.#failed(now, link, exchange, "silent");
      if (order.message.type === "liveness-request") this.#hurryTests(now, order.to);
    }
    for (const queue of this.#queues.values()) this.#flush(now, queue);
  }

  /**
   * A liveness test has had all of its steps, so this process is not the reason for the silence. If the later tests of
   * that peer waited for theirs too, a process with long event-loop turns would report its death much later.
   */
  #hurryTests(now: number, to: Address): void {
    for (const { order, timeout } of this.#underWay.values())
      if (order.to === to && order.message.type === "liveness-request") timeout.skipSteps(now);
  }

  #flush(now: number, queue: Queue): void {
    const { to } = queue;
    while (hasRoom(queue) && queue.retryAt <= now) {
      const message = queue.waiting.shift()!;
      queue.underWay++;
      this.ask(now, { to, message, onOutcome: (at, { type }) => this.#told(at, queue, message, type === "answered") });
    }
    if (queue.waiting.length + queue.underWay === 0) this.#queues.delete(to);
  }

  #told(now: number, queue: Queue, message: ClassicMessage, hasArrived: boolean): void {
    if (this.#queues.get(queue.to) !== queue) return;
    queue.underWay--;
    queue.failures = hasArrived ? 0 : queue.failures + 1;
    queue.retryAt = hasArrived ? now : now + backoffMs(queue.failures - 1, retryMinMs, retryMaxMs);
    if (!hasArrived) {
      queue.waiting.unshift(message);
      const dropped = queue.failures < failuresMax ? [] : queue.waiting.splice(0);
      this.#onFailure(now, queue.to, dropped.length);
    }
    this.#flush(now, queue);
  }

  #answered(now: number, link: LinkId, exchange: Exchange, answer: ClassicMessage | undefined): void {
    if (exchange.order.onHangUp === undefined) {
      this.#underWay.delete(link);
      this.#effects.close(link);
    } else {
      exchange.isAnswered = true;
      exchange.timeout = new ExchangeTimeout(now, hangUpLimitMs);
    }
    const { startedAt, isOtherMachine } = exchange;
    exchange.order.onOutcome(now, { type: "answered", answer, roundTripMs: now - startedAt, isOtherMachine });
  }

  #failed(now: number, link: LinkId, exchange: Exchange, failure: Failure): void {
    this.#underWay.delete(link);
    if (exchange.isAnswered) exchange.order.onHangUp?.(now, failure === "closed");
    else exchange.order.onOutcome(now, { type: failure });
  }
}

/** Whether another connection may be opened for a waiting message. After a failure, there is only one at a time. */
function hasRoom({ waiting, underWay, failures }: Queue): boolean {
  return waiting.length > 0 && underWay < (failures > 0 ? 1 : parallelMax);
}

/** Whether `answer` belongs to the request `asked`. */
function answers(answer: ClassicMessage, asked: ClassicMessage): boolean {
  if (answer.type === "liveness-reply" && asked.type === "liveness-request") {
    return answer.timestamp === asked.timestamp;
  }
  return answer.type === answerTypes[asked.type];
}

function failureOf(reason: DownReason, wasUp: boolean): Failure {
  if (reason === "refused" || reason === "unreachable") return reason;
  if (reason === "local" || reason === "untrusted") return "not-tried";
  // A reset is not a refusal: a process that dies before it has read the request causes one too.
  if (reason === "timeout" || reason === "reset" || !wasUp) return "silent";
  return "closed";
}
