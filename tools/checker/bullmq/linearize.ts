/** Searches for an order in which one server could have run concurrent calls (Wing and Gong, 1993). */
import { type Confirmed, isConfirmed, type Operation } from "./operations.ts";

/** A sequential specification. Its states are plain JSON. */
export interface Model<State> {
  readonly initial: State;
  /**
   * The states in which a call may leave the server. There are none if its answer is impossible.
   *
   * @param latestMs - the latest time at which the call can have taken effect
   */
  next(state: State, operation: Operation, latestMs: number): State[];
}

/**
 * Each confirmed call must take effect between its start and its end. Any other may do so later, or never.
 *
 * @param operations - in the order of their start
 * @returns the first call that no order explains, or undefined if the calls are linearizable
 */
export function firstUnexplained<State>(model: Model<State>, operations: readonly Operation[]): Confirmed | undefined {
  const byEnd = operations.filter(isConfirmed).sort((one, other) => one.settled.index - other.settled.index);
  const bits = new Map(operations.map((operation, index) => [operation, 1n << BigInt(index)]));
  const visited = new Set<string>();
  let explained = 0;
  const search = (state: State, done: bigint): boolean => {
    const place = byEnd.findIndex((operation) => (done & bits.get(operation)!) === 0n);
    if (place < 0) return true;
    const key = `${done} ${JSON.stringify(state)}`;
    if (visited.has(key)) return false;
    visited.add(key);
    explained = Math.max(explained, place);
    const deadline = byEnd[place]!.settled;
    return operations.some(
      (operation) =>
        operation.called.index < deadline.index &&
        (done & bits.get(operation)!) === 0n &&
        model.next(state, operation, deadline.at).some((next) => search(next, done | bits.get(operation)!)),
    );
  };
  return search(model.initial, 0n) ? undefined : byEnd[explained];
}
