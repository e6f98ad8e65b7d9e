/** The backends for the other queues of flows. Each opens its queue at its first call, and closes with its owner. */
import type { IQueueBackend } from "bullmq";
import type { Connection } from "./connection.ts";
import { connectionClosedError } from "./errors.ts";
import type { FlowJob, FlowResult } from "./flow-adder.ts";

/** A backend, and what the backends of other queues use of it. */
export interface Sibling {
  readonly backend: IQueueBackend;
  readonly connection: Connection;
  /** Adds a flow in its turn among this backend's calls. */
  addFlow(jobs: readonly FlowJob[]): Promise<FlowResult[]>;
}

/** The backends that one object of BullMQ has asked for, and those that they have asked for. */
export class Siblings {
  readonly #byName = new Map<string, Sibling>();
  readonly #create: (name: string, prefix: string) => Sibling;
  #isClosed = false;

  constructor(create: (name: string, prefix: string) => Sibling) {
    this.#create = create;
  }

  /** @param plainName - BullMQ's prefix, a colon, and its name for the queue. @throws HearsayError `closed` */
  of(plainName: string): Sibling {
    return this.#byName.getOrInsertComputed(plainName, () => {
      if (this.#isClosed) throw connectionClosedError();
      const colon = plainName.lastIndexOf(":");
      return this.#create(plainName.slice(colon + 1), plainName.slice(0, colon));
    });
  }

  async close(isForced: boolean): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#byName.values().map(({ connection }) => connection.close(isForced)));
  }
}
