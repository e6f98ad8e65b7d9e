/**
 * Searches for an order of concurrent operations that a sequential model accepts, and that respects which of them had
 * ended before another began. That is linearizability (Herlihy and Wing, 1990).
 */
import type { LineOf } from "../../common/history.ts";

/** A call, or the start of a job. It takes effect at one moment between two lines. */
export interface Operation<State> {
  /** What has happened, for messages. */
  readonly name: string;
  readonly from: LineOf;
  /** Undefined if the outcome is unknown. The operation may then take effect at any later time, or never. */
  readonly to: LineOf | undefined;
  /** Whether the operation changes no state. */
  readonly isRead?: boolean;
  /** Operations of one kind have the same effect, so only one of their orders is tried. */
  readonly kind?: string;
  /**
   * @param latestMs - the latest time at which the operation can take effect in this order
   * @returns the states that may follow. None, if the operation's result contradicts this state
   */
  apply(state: State, latestMs: number): readonly State[];
}

/** The sequential behavior of one key or register. States are compared as JSON. */
export interface Model<State> {
  readonly initial: readonly State[];
  /** The states that can follow by this time without an operation, in one step. */
  drift?(state: State, latestMs: number): readonly State[];
}

/** The operation at which the longest valid order ends, with the state and the last change before it. */
export interface Contradiction<State> {
  readonly operation: Operation<State>;
  readonly state: State;
  readonly previous: Operation<State> | undefined;
}

/** Searches for a valid order of the operations. Returns undefined if there is one. */
export function contradictionIn<State>(
  model: Model<State>,
  operations: readonly Operation<State>[],
): Contradiction<State> | undefined {
  const search = new Search(model, operations);
  return model.initial.some((state) => search.succeeds(state)) ? undefined : search.furthest;
}

class Search<State> {
  furthest: Contradiction<State> | undefined;
  readonly #model: Model<State>;
  /** The operations with a known outcome, in the order of their ends. */
  readonly #required: readonly Operation<State>[];
  readonly #optional: readonly Operation<State>[];
  /** For each state and set of required operations that are done, the sets of optional ones that were tried with it. */
  readonly #tried = new Map<string, bigint[]>();

  constructor(model: Model<State>, operations: readonly Operation<State>[]) {
    this.#model = model;
    this.#required = operations.filter(({ to }) => to).sort((one, other) => one.to!.index - other.to!.index);
    this.#optional = operations.filter(({ to, isRead }) => !to && !isRead);
  }

  /**
   * @param done - a bit for each required operation that has taken effect
   * @param used - the same for the optional ones
   */
  succeeds(state: State, done = 0n, used = 0n, previous?: Operation<State>): boolean {
    const open = [...this.#required.entries()].filter(([index]) => !has(done, index));
    if (open.length === 0) return true;
    if (!this.#isNew(state, done, used)) return false;
    const first = open[0]![1];
    const { index: endIndex, at: latestMs } = first.to!;
    if (endIndex > (this.furthest?.operation.to?.index ?? -1)) this.furthest = { operation: first, state, previous };
    const ready = open.filter(([, { from }]) => from.index <= endIndex);
    // A read that fits now constrains nothing that follows, so no other position needs to be tried for it.
    const reads = ready.filter(([, one]) => one.isRead && one.apply(state, latestMs).length > 0);
    if (reads.length > 0)
      return this.succeeds(
        state,
        reads.reduce((bits, [index]) => including(bits, index), done),
        used,
        previous,
      );
    const usable = [...this.#optional.entries()].filter(
      ([index, { from }]) => !has(used, index) && from.index <= endIndex,
    );
    return (
      firstOfEachKind(ready).some(([index, one]) =>
        one.apply(state, latestMs).some((next) => this.succeeds(next, including(done, index), used, one)),
      ) ||
      (this.#model.drift?.(state, latestMs) ?? []).some((next) => this.succeeds(next, done, used, previous)) ||
      firstOfEachKind(usable).some(([index, one]) =>
        one.apply(state, latestMs).some((next) => this.succeeds(next, done, including(used, index), one)),
      )
    );
  }

  /**
   * Whether this point of the search is worth exploring. An optional operation can always be left out, so having used
   * more of them than an earlier try opens no further order.
   */
  #isNew(state: State, done: bigint, used: bigint): boolean {
    const key = `${done.toString(32)} ${JSON.stringify(state)}`;
    const tried = this.#tried.get(key) ?? [];
    if (tried.some((other) => (other & used) === other)) return false;
    this.#tried.set(key, [...tried, used]);
    return true;
  }
}

function firstOfEachKind<Entry extends readonly [number, { readonly kind?: string }]>(entries: Entry[]): Entry[] {
  return entries.filter(
    ([, { kind }], place) => kind === undefined || entries.findIndex(([, one]) => one.kind === kind) === place,
  );
}

function has(bits: bigint, index: number): boolean {
  return ((bits >> BigInt(index)) & 1n) === 1n;
}

function including(bits: bigint, index: number): bigint {
  return bits | (1n << BigInt(index));
}
