/** Merges the changes that many peers have seen. A pure function. */
import type { Change } from "./schemas.ts";

/** One change, as one peer has seen it. */
export interface SeenChange {
  readonly type: Change["type"];
  /** The peer that has changed. */
  readonly peer: string;
  readonly by: string;
  /** When the change was seen, by the observer's clock. */
  readonly at: number;
  readonly isGone: boolean;
  readonly forMs: number | null;
}

/** A change that is seen again after this time counts as a new one. */
const sameMs = 5_000;
/** A broken link counts only if a suspicion follows within this time: peers also replace neighbors without failures. */
const signMs = 6_000;
const changesMax = 1_000;
const namedMax = 5;

/** Merges the same change, seen by several peers, into one. The result begins with the oldest. */
export function mergeChanges(seen: readonly SeenChange[]): Change[] {
  const merged: Change[] = [];
  const latest = new Map<string, Change>();
  for (const { type, peer, by, at, isGone, forMs } of [...seen].sort((a, b) => a.at - b.at)) {
    // A peer can be killed soon after it was cut off, and the kill must not get the time of the silence.
    const key = `${type} ${peer} ${isGone}`;
    const known = latest.get(key);
    if (known !== undefined && at - known.lastAt < sameMs && type !== "late") {
      known.lastAt = at;
      known.count++;
      if (known.by.length < namedMax) known.by.push(by);
    } else {
      const change = { type, peer, at, by: [by], lastAt: at, count: 1, isGone, forMs };
      latest.set(key, change);
      merged.push(change);
    }
  }
  const accused = merged.filter(({ type }) => type === "suspect" || type === "dead");
  const isSign = ({ peer, at }: Change) =>
    accused.some((other) => other.peer === peer && other.at >= at && other.at - at < signMs);
  return merged.filter((change) => change.type !== "unlink" || isSign(change)).slice(-changesMax);
}
