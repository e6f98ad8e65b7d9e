/** What a process of a fleet has done and seen. All times are those of `machineMs`. */
import type { Kind } from "./load.ts";

/** The half-open interval from `from` to `to`. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

/** A call that has settled. */
export interface Call {
  readonly id: number;
  readonly kind: Kind;
  /** For `live`: the index of its reader. */
  readonly to: number;
  readonly at: number;
  readonly settledAt: number;
  /** The code of its error. */
  readonly error?: string;
}

/** Counts since the start of a process. Only Hearsay has `checks` and `repairs`. */
export interface Counts {
  readonly dials: number;
  readonly checks?: number;
  readonly repairs?: number;
  /** `suspect` events. */
  readonly suspicions: number;
  readonly burstCalls: number;
}

/** One process, from its start to its end. After a restart, the next one has the same index. */
export interface History {
  readonly index: number;
  /** The id of its peer. */
  id?: string | undefined;
  /** The ids that it listed as alive or suspect when it had joined. */
  present: readonly string[];
  /** The process must receive every message sent in this span. */
  reading: Span;
  /** When it was told to drain, or got a signal. Infinity while it runs. */
  endedAt: number;
  ending?: "drain" | "signal";
  /** The code of the error of its `drain`. */
  drainError?: string | undefined;
  readonly calls: Call[];
  /** When each message first arrived, by the id of its call. */
  readonly arrivals: Map<number, number>;
  /** Its `dead` events. */
  readonly deaths: { readonly id: string; readonly at: number }[];
  /** Its counts, each with the time at which it was asked for them. */
  readonly samples: { readonly at: number; readonly counts: Counts }[];
}

/** The history of a process that has just been started. */
export function emptyHistory(index: number): History {
  const reading = { from: Infinity, to: Infinity };
  return { index, present: [], reading, endedAt: Infinity, calls: [], arrivals: new Map(), deaths: [], samples: [] };
}
