/** What the benchmark and the processes of its fleets agree on. `memberlist.go` follows the same definitions. */

/** The phases, in their order. */
export const phases = ["start", "idle", "publish", "restart", "partition", "kill"] as const;
/** The name of a phase. */
export type Phase = (typeof phases)[number];

/** The settings of one fleet. */
export interface FleetPlan {
  readonly peers: number;
  /** Always begins with `start`. */
  readonly phases: readonly Phase[];
  /** The pause before `idle`, in which upkeep slows down. */
  readonly settleSeconds: number;
  /** The length of `idle`, `publish` and the partition. */
  readonly seconds: number;
  /** Messages per second of the whole fleet in `publish`. */
  readonly rate: number;
  /** How many peers `restart` replaces. */
  readonly restarts: number;
  /** How long a phase waits for correct member lists, and for its messages. */
  readonly limitSeconds: number;
}

/** The result of a phase. CPU time, bytes, connections and heap are per peer. */
export interface Reading {
  readonly phase: Phase;
  readonly seconds: number;
  /** Until all member lists were right after the last event. Null if that took longer than the limit. */
  readonly rightSeconds: number | null;
  readonly cpuMs: number;
  /** Sent on loopback, with all headers and acknowledgements. */
  readonly bytes: number;
  /** Open at the end of the phase. memberlist keeps none. */
  readonly connections: number;
  /** After a garbage collection at the end of the phase. */
  readonly heapBytes: number;
  /** Reports that a running peer has died, except across the partition. */
  readonly falseDeaths: number;
  /** The deliveries that were due, and those of them that are missing. memberlist has no messages. */
  readonly deliveries: number;
  readonly lost: number;
}
