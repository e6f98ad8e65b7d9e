/** BullMQ's `enableOfflineQueue: false`: a server would rather answer with an error than let its requests wait. */
import type { QueueBaseOptions } from "bullmq";
import { HearsayError } from "../api/errors.js";
import type { Endpoint } from "../queue/endpoint.js";
import type { Group } from "../queue/group/group.js";

/** A failover on one machine takes less, and must not fail any call. */
const outageMs = 1_000;

/** What a kind of call needs. */
export const needs = {
  read: ({ leader }: Group): boolean => leader !== undefined,
  change: ({ leader, replicas }: Group): boolean => leader !== undefined && replicas.length >= leader.replica.copies,
} as const;

/** From when on calls fail during an outage. As on Redis, the first connection is awaited unless that is turned off too. */
export type FailFast = "never" | "once-available" | "always";

/** What the options of one of BullMQ's objects ask for. Its `connection` may be a client of ioredis. */
export function failFastOf({ connection, skipWaitingForReady }: Partial<QueueBaseOptions>): FailFast {
  const { enableOfflineQueue = undefined, options = undefined } = Object(connection);
  if ((enableOfflineQueue ?? options?.enableOfflineQueue) !== false) return "never";
  return skipWaitingForReady ? "always" : "once-available";
}

/** Owns the calls of one kind and connection, and rejects them while the queue lacks what they need. */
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

  /** Runs until the queue is closed, or {@link end} is called. */
  async watch(endpoint: Endpoint, awaitsFirst: boolean): Promise<void> {
    const { group, client } = endpoint;
    this.#endpoint = endpoint;
    const isEnded = (): boolean => this.#endpoint === undefined || group.changes.isEnded;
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

  /** Rejects its calls, and stops watching. */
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
