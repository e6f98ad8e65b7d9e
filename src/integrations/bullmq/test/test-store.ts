/** The in-memory store behind `createTestBackendFactory`. */
import { keepAlone } from "../../../durable/queue/internal.ts";
import { leaseOn, type PeerLease } from "../lease.ts";
import { Queues } from "../queues.ts";
import { GlobalAlarms } from "./global-alarms.ts";
import { GlobalClock } from "./global-clock.ts";
import { startLonePeer } from "./lone-peer.ts";
import { Turns } from "./turns.ts";

/**
 * Stores jobs on a peer that never closes, so they outlive BullMQ's objects. Timers run only while an object is open.
 */
export class TestStore {
  readonly #alarms: GlobalAlarms;
  readonly #queues: Queues;
  #leases = 0;

  constructor() {
    const turns = new Turns();
    this.#alarms = new GlobalAlarms(new GlobalClock(), turns);
    const peer = startLonePeer(this.#alarms, turns);
    // A listener suppresses the warning about jobs without a worker, which a test causes just by skipping a day.
    peer.on("queue-trouble", () => {});
    this.#queues = new Queues(peer, { store: true, copies: 1 }, keepAlone);
  }

  acquire(): PeerLease {
    if (++this.#leases === 1) this.#alarms.setEnabled(true);
    return {
      ...leaseOn(this.#queues),
      testClock: this.#alarms,
      release: async () => {
        if (--this.#leases === 0) this.#alarms.setEnabled(false);
      },
    };
  }
}
