/** A part of a queue that is checked on its own: a key, a job, a register or the number of delayed jobs. */
import { type Violation, violation } from "../../common/checks/violation.ts";
import type { CallRecord, LineOf } from "../../common/history.ts";
import { contradictionIn, type Model, type Operation } from "./linearize.ts";

/** The check of one key, job, register or count in one period. */
export interface Subject {
  /** The calls that its model takes into account. */
  readonly calls: readonly CallRecord[];
  check(): Violation | undefined;
}

/** A subject whose check searches for an order of its operations that the model accepts. */
export function subjectOf<State>(
  name: string,
  calls: readonly CallRecord[],
  model: Model<State>,
  operations: () => readonly Operation<State>[],
): Subject {
  return {
    calls,
    check() {
      const found = contradictionIn(model, operations());
      if (found === undefined) return undefined;
      const { operation, state, previous } = found;
      const text = `no order of the calls on ${name} explains ${operation.name}. The longest ends in ${JSON.stringify(state)}`;
      const earlier: LineOf = previous?.to ?? previous?.from ?? operation.from;
      return violation("like a single server", text, earlier, operation.to!);
    },
  };
}
