/** Implements `enableOfflineQueue: false`, with which calls fail while the queue is unavailable, instead of waiting. */
import type { QueueBaseOptions } from "bullmq";
import type { Endpoint, Group } from "../../durable/queue/internal.ts";
import { HearsayError } from "../../peer/api/errors.ts";

/** How long a queue must be unavailable before calls fail. A failover on one machine is shorter, and so fails none. */
const outageMs = 1_000;

/** Whether a queue can serve each kind of call: a read needs a leader and its voters, and a change also `copies`. */
export const needs = {
  read: ({ leader }: Group): boolean => leader !== undefined && leader.replica.shortage === undefined,
  change: ({ leader, replicas }: Group): boolean =>
    leader !== undefined && leader.replica.shortage === undefined && replicas.length >= leader.replica.copies,
} as const;

/** Resolves with true if a queue can't be changed, and that lasts for longer than a failover. */
export async function isUnchangeable(group: Group): Promise<boolean> {
  return !(await group.changes.until(() => needs.change(group), outageMs));
}

/**
 * A lone data directory needs about a tenth of a second to elect itself and to create a queue. A worker that is ready
 * before that would stand still meanwhile, which it never does on Redis. Any other deployment may have to wait for machines
 * that start only when this one is ready.
 *
 * @returns whether the directory is alone, and its queue can be changed now
 */
export async function awaitLoneLeader(group: Group): Promise<boolean> {
  return group.hooks.dataDirectory !== undefined && !group.hooks.hasContacts && !(await isUnchangeable(group));
}

/**
 * When calls fail during an outage. With `once-available`, they wait until the queue has been available once, as they
 * wait for the first connection to Redis. `skipWaitingForReady` turns that into `always`.
 */
export type FailFast = "never" | "once-available" | "always";

/** Reads the mode from the options of a BullMQ object. Its `connection` may be options, or an ioredis client. */
export function failFastOf({ connection, skipWaitingForReady }: Partial<QueueBaseOptions>): FailFast {
  const { enableOfflineQueue = undefined, options = undefined } = Object(connection);
  if ((enableOfflineQueue ?? options?.enableOfflineQueue) !== false) return "never";
  return skipWaitingForReady ? "always" : "once-available";
}

/** Owns the reads or the changes of one connection, and rejects them while the queue can't serve that kind of call. */
export class Outage {
  readonly #isMet: (group: Group) => boolean;
  #endpoint: Endpoint | undefined;
  #isOn = false;

  constructor(isMet: (group: Group) => boolean) {
    this.#isMet = isMet;
  }

  /** @throws HearsayError `timeout` during an outage */
  check(): void {
    if (this.#isOn && !this.#isMet(this.#endpoint!.group)) throw this.#error();
  }

  /**
   * Watches for outages until the queue is closed, {@link end} is called, or another queue is watched.
   *
   * @param awaitsFirst - whether outages count only after the queue has been available once
   */
  async watch(endpoint: Endpoint, awaitsFirst: boolean): Promise<void> {
    const { group, client } = endpoint;
    this.#endpoint = endpoint;
    this.#isOn = false;
    const isEnded = (): boolean => this.#endpoint !== endpoint || group.changes.isEnded;
    const isUp = (): boolean => isEnded() || this.#isMet(group);
    if (awaitsFirst) await group.changes.until(isUp);
    while (!isEnded()) {
      await group.changes.until(() => isEnded() || !isUp());
      if ((await group.changes.until(isUp, outageMs)) || isEnded()) continue;
      this.#isOn = true;
      client.abort(this, this.#error());
      await group.changes.until(isUp);
      this.#isOn = false;
    }
  }

  /** Rejects the calls in progress, and stops watching. */
  end(endpoint: Endpoint): void {
    this.#isOn = false;
    this.#endpoint = undefined;
    endpoint.client.abort(this);
    endpoint.group.changes.notify();
  }

  #error(): HearsayError {
    const { group, client } = this.#endpoint!;
    const what = `the queue ${JSON.stringify(group.queue)} is unavailable, and enableOfflineQueue is false`;
    return new HearsayError("timeout", `${what}: ${client.explain()}`);
  }
}
