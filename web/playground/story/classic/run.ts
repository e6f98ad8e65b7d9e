/** A run of the classic network that the story advances one exchange at a time. */
import type { ClassicPeerEvent } from "../../../../src/protocol/classic/classic-peer-core.ts";
import type { ClassicMessage } from "../../../../src/protocol/core/classic.ts";
import { ClassicNetwork } from "./network.ts";

/** A text that has arrived, with the names of its sender and receiver. */
export interface Arrival {
  readonly from: string;
  readonly to: string;
  readonly message: ClassicMessage;
}

/** With this seed, a message needs more than one hop, and the last peer gets two neighbors. */
const randomSeed = 1;
/** Every path takes equally long, so that the copies of one hop arrive together. */
const latencyMs = 10;

/** One run. */
export class ClassicRun {
  /** The events of all peers so far. */
  readonly events: (ClassicPeerEvent & { readonly by: string })[] = [];
  readonly network: ClassicNetwork = new ClassicNetwork({
    randomSeed,
    latencyMs: [latencyMs, latencyMs],
    onEvent: (event, by) => void this.events.push({ ...event, by }),
    travelled: ({ from, to, message }) => {
      const { network } = this;
      this.#arrivals.push({ from: network.nameOf(from), to: network.nameOf(to), message: message as ClassicMessage });
    },
  });
  #arrivals: Arrival[] = [];

  /** Starts the seeds and this many peers, and lets them link. */
  constructor(peers: number) {
    for (let count = 0; count < peers; count++) {
      this.network.startPeer();
      this.network.virtual.run(300);
    }
    // Until then, a new neighbor would get the messages of the last two seconds, and the first peer renews early.
    this.network.virtual.run(2_000);
  }

  /** Runs until the condition holds, for a minute at most. */
  until(isDone: () => boolean): void {
    this.network.virtual.runUntil(isDone, 60_000);
  }

  /** Runs until a wanted text arrives. Returns it with those that arrive at the same time, or none after a minute. */
  next(isWanted: (arrival: Arrival) => boolean): Arrival[] {
    this.#arrivals = [];
    this.until(() => this.#arrivals.some(isWanted));
    this.network.virtual.run(latencyMs / 2);
    return this.#arrivals.filter(isWanted);
  }
}
