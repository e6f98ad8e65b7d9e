/**
 * Lets one move at a time work on a queue. Otherwise one could read a job, and copy it again after the other has moved it
 * and a worker has deleted it. Two in opposite directions could each remove one of its two copies.
 *
 * Backends have no compare-and-set. So a move writes a field of its own into the metadata of both queues, and has the
 * lock if it then reads no such field of another move. Of two that see each other, the one with the greater name
 * withdraws. A move keeps changing its field, and one that stops doing so is taken for crashed. No clocks are compared.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { IQueueBackend } from "bullmq";
import { allEnded } from "./side.ts";

const fieldPrefix = "hearsay-move-lock-";
/** Names the last move that has got the lock, so that a move which was only stalled learns that it has lost it. */
const holderField = "hearsay-move-holder";
const renewalMs = 500;
/**
 * After this time without a renewal, another move takes the lock. The first one notices before its next batch, and
 * starts again from what is left.
 */
const leaseMs = 5_000;
const pollMs = 50;

/** A field with this prefix is of this process, which knows at once whether its move has ended. */
const ownPrefix = `${fieldPrefix}${randomUUID()}-`;
const liveFields = new Set<string>();
let locks = 0;

/** Another move has taken the lock, so whatever this one has read may be outdated. */
export class LockLost extends Error {}

/** One move's lock on its two queues. It can be acquired once. */
export class MoveLock {
  readonly #backends: readonly IQueueBackend[];
  readonly #field = ownPrefix + ++locks;
  /** The values of the other moves' fields, and since when they have had them. */
  readonly #seen = new Map<string, { value: string; since: number }>();
  #renewals = 0;
  #renewing: Promise<unknown> | undefined;
  #timer: ReturnType<typeof setInterval> | undefined;

  constructor(backends: readonly IQueueBackend[]) {
    this.#backends = backends;
  }

  /** Waits for as long as another move runs. @param checkSignal - throws to end the wait */
  async acquire(checkSignal: () => void): Promise<void> {
    liveFields.add(this.#field);
    for (;;) {
      checkSignal();
      const rivals = await this.#rivals();
      const hasEntered = this.#timer !== undefined;
      if (rivals.length === 0 && hasEntered) break;
      if (rivals.length === 0) await this.#enter();
      else {
        if (hasEntered && rivals.some((field) => field < this.#field)) await this.#withdraw([]);
        await sleep(pollMs);
      }
    }
    await this.#onBoth((backend) => backend.setQueueMeta({ [holderField]: this.#field }));
  }

  /** Called between reading and writing. @throws LockLost */
  async check(): Promise<void> {
    // A Redis that is out of memory refuses the renewal. The move must still be able to settle its batch.
    await Promise.allSettled([this.#renew()]);
    if ((await this.#onBoth((backend) => this.isHeldAt(backend))).includes(false)) throw new LockLost();
  }

  /** Whether no other move has taken the lock of this queue. */
  async isHeldAt(backend: IQueueBackend): Promise<boolean> {
    return (await backend.getQueueMetaField(holderField)) === this.#field;
  }

  /** Never rejects, because a field that stays behind expires. */
  async release(): Promise<void> {
    await Promise.allSettled([this.#leave()]);
    liveFields.delete(this.#field);
  }

  async #leave(): Promise<void> {
    if (this.#timer === undefined) return;
    const holder = await this.#backends[0]!.getQueueMetaField(holderField).catch(() => null);
    await this.#withdraw(holder === this.#field ? [holderField] : []);
  }

  async #enter(): Promise<void> {
    this.#timer = setInterval(() => {
      // A failed renewal needs no report: `check` finds out whether the lock has been lost.
      this.#renewing ??= Promise.allSettled([this.#renew()]).then(() => {
        this.#renewing = undefined;
      });
    }, renewalMs).unref();
    await this.#renew();
  }

  async #withdraw(alsoRemoved: string[]): Promise<void> {
    clearInterval(this.#timer);
    this.#timer = undefined;
    await this.#renewing;
    await this.#onBoth((backend) => backend.removeQueueMetaFields([...alsoRemoved, this.#field]));
  }

  #renew(): Promise<unknown> {
    const value = ++this.#renewals;
    return this.#onBoth((backend) => backend.setQueueMeta({ [this.#field]: value }));
  }

  /** The fields of the other moves that still run. Those of the rest are removed. */
  async #rivals(): Promise<string[]> {
    const readAt = performance.now();
    const metas = await this.#onBoth((backend) => backend.getQueueMeta());
    const fields = new Set(metas.flatMap(Object.keys).filter((one) => one.startsWith(fieldPrefix)));
    fields.delete(this.#field);
    const ended = [...fields].filter((field) => {
      const value = metas.map((meta) => meta[field]).join();
      if (this.#seen.get(field)?.value !== value) this.#seen.set(field, { value, since: performance.now() });
      return (field.startsWith(ownPrefix) && !liveFields.has(field)) || readAt - this.#seen.get(field)!.since > leaseMs;
    });
    if (ended.length > 0) await this.#onBoth((backend) => backend.removeQueueMetaFields(ended));
    return [...fields].filter((field) => !ended.includes(field));
  }

  #onBoth<Value>(call: (backend: IQueueBackend) => Promise<Value>): Promise<Value[]> {
    return allEnded(this.#backends.map(call));
  }
}
