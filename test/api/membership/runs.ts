import type { ElectedTask, Peer } from "../../../src/index.js";

/** Records the runs of one task in all processes. A run lasts until it is aborted, unless `task` is given. */
export class Runs {
  readonly started: { peer: Peer; signal: AbortSignal }[] = [];
  /** The most runs that were unaborted at one time. */
  most = 0;

  get running(): Peer[] {
    return this.started.filter(({ signal }) => !signal.aborted).map(({ peer }) => peer);
  }

  elect(peer: Peer, task: ElectedTask = aborted, options = {}): () => void {
    const recorded = (signal: AbortSignal) => {
      this.started.push({ peer, signal });
      this.most = Math.max(this.most, this.running.length);
      return task(signal);
    };
    return peer.elect("report", recorded, options);
  }
}

export function aborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => signal.addEventListener("abort", resolve));
}
