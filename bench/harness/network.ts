/** Where the processes of a benchmark run. */

/** A machine, as its processes see it. */
export interface Host {
  readonly ip: string;
  /** The prefix that makes a command run on this host. */
  readonly prefix: readonly string[];
}

/** The hosts that all systems of a comparison share. */
export interface Network {
  readonly broker: Host;
  /** Aborts if the network stops carrying packets. */
  readonly failure: AbortSignal;
  hostOf(place: number): Host;
  /** The median one-way delay since the last call, or null if the network adds none. */
  takeDelayMs(): number | null;
  close(): void;
}

const local: Host = { ip: "127.0.0.1", prefix: [] };

/** All processes on this machine's loopback interface. */
export const loopback: Network = {
  broker: local,
  failure: new AbortController().signal,
  hostOf: () => local,
  takeDelayMs: () => null,
  close() {},
};
