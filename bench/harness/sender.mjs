// The sending half of a member, for one turn.
import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";
import { now } from "./clock.mjs";
import { isTimed, payloadOf } from "./messages.mjs";

/** At full speed: the most messages in one turn of the event loop. */
const burstMax = 256;

/** Publishes or requests at the pace of a role. */
export class Sender {
  /** See `SenderReport` in `measured.ts`. */
  report = { sent: 0, rejected: 0, rejection: undefined, sentAt: [], roundTripsMs: [], respondedAt: undefined };
  /** Calls that have not settled. */
  open = 0;
  #plan;
  #call;
  #readByAll = 0;
  #wake;

  constructor(client, plan) {
    const { calls, writes, pace } = plan.role;
    const publish = { awaited: client.publishAcknowledged, full: client.publishBatched }[pace] ?? client.publish;
    this.#plan = plan;
    this.#call = calls ? client.request : (payload) => publish(writes, payload);
  }

  /** Resolves after the last call is made. */
  async run(until) {
    const { pace, blocksMs } = this.#plan.role;
    if (pace === "awaited") await this.#sendAwaited(until);
    else if (pace === "full") await this.#sendAtFullSpeed(until);
    else if (pace !== undefined) await this.#sendAtRandom(pace, until);
    else if (blocksMs !== undefined) await this.#blockAtRandom(blocksMs, until);
  }

  /** All subscribers have this many messages of the turn. */
  onReadByAll(count) {
    this.#readByAll = count;
    this.#wake?.();
  }

  #send() {
    const { role, place, members, firstSequence } = this.#plan;
    const sequence = firstSequence + this.report.sent++;
    const id = sequence * members + place;
    const payload = payloadOf(id, role.bytes);
    const at = isTimed(role, sequence) ? now() : undefined;
    const settled = this.#call(payload);
    if (at !== undefined && !role.calls) this.report.sentAt.push([id, at]);
    if (settled === undefined) return undefined;
    this.open++;
    return settled.then(role.calls ? () => this.#onResponse(at) : this.#onSettled, this.#onRejected);
  }

  #onResponse(sentAt) {
    this.report.respondedAt = now();
    this.report.roundTripsMs.push(this.report.respondedAt - sentAt);
    this.open--;
  }

  #onSettled = () => {
    this.open--;
  };

  #onRejected = (error) => {
    this.open--;
    this.report.rejected++;
    this.report.rejection ??= error.message;
  };

  async #sendAwaited(until) {
    while (now() < until) await this.#send();
  }

  /** A Poisson process that waits for no response, so that a slow system gets the same load as a fast one. */
  async #sendAtRandom(perS, until) {
    const { random, turnMs } = this.#plan;
    const gapMs = () => (-Math.log(1 - random.below(2 ** 30) / 2 ** 30) * 1_000) / perS;
    for (let due = until - turnMs + gapMs(); due < until; due += gapMs()) {
      const waitMs = due - now();
      if (waitMs > 0) await pause(waitMs);
      this.#send();
    }
  }

  /** Stays at most a window ahead of the slowest subscriber. Otherwise, this would measure how fast queues fill. */
  async #sendAtFullSpeed(until) {
    const { window } = this.#plan.role;
    let isOver = false;
    const end = () => {
      isOver = true;
      this.#wake?.();
    };
    setTimeout(end, Math.max(0, until - now()));
    while (!isOver) {
      const capacity = Math.min(burstMax, this.#readByAll + this.report.rejected + window - this.report.sent);
      for (let i = 0; i < capacity; i++) this.#send();
      if (capacity <= 0) await new Promise((resolve) => (this.#wake = resolve));
      await nextTurn();
    }
  }

  /** Blocks once in each second. It uses no CPU, like a long synchronous job on another machine. */
  async #blockAtRandom(forMs, until) {
    const { random, turnMs } = this.#plan;
    for (let leftMs = turnMs; leftMs >= 1_000; leftMs -= 1_000) {
      await pause(Math.max(0, until - leftMs + random.below(1_000 - forMs) - now()));
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs);
    }
  }
}
