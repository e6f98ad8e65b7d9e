import type { ElectedTask, ElectOptions, Peer } from "../../../../src/index.ts";

/** Records the runs of one task in all processes. A run lasts until it is aborted, unless `task` is given. */
export class Runs {
  readonly started: { peer: Peer; signal: AbortSignal }[] = [];
  /** The most runs that were unaborted at one time. */
  most = 0;

  get running(): Peer[] {
    return this.started.filter(({ signal }) => !signal.aborted).map(({ peer }) => peer);
  }

  /** Without `atLeast` in the options, each side of a partition runs the task. */
  elect(peer: Peer, task: ElectedTask = aborted, options: ElectOptions = {}): () => void {
    const recorded = (signal: AbortSignal) => {
      this.started.push({ peer, signal });
      this.most = Math.max(this.most, this.running.length);
      return task(signal);
    };
    return peer.elect("report", recorded, { ...byGossip, ...options });
  }
}

/** The option with which a test network without data directories elects by gossip alone. */
export const byGossip = { atLeast: 1 } as const;

export function aborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => signal.addEventListener("abort", resolve));
}
