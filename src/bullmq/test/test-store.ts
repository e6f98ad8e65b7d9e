/** The queues of one test factory. */
import { type Lease, leaseOn } from "../lease.js";
import { Queues } from "../queues.js";
import { GlobalAlarms } from "./global-alarms.js";
import { GlobalClock } from "./global-clock.js";
import { startLonePeer } from "./lone-peer.js";
import { Turns } from "./turns.js";

/** Its peer never closes, so the jobs outlive BullMQ's objects. It has timers only while one of those is open. */
export class TestStore {
  readonly #alarms: GlobalAlarms;
  readonly #queues: Queues;
  #leases = 0;

  constructor() {
    const turns = new Turns();
    this.#alarms = new GlobalAlarms(new GlobalClock(), turns);
    const peer = startLonePeer(this.#alarms, turns);
    // A test may well skip a day without a worker, so that is not worth a warning.
    peer.on("queue-trouble", () => {});
    this.#queues = new Queues(peer, { store: true, copies: 1 });
  }

  acquire(): Lease {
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
