/** Draws the calls of the workloads `keys` and `locks`. */
import { defaultMaxPauseMs } from "../../../src/sim/data-directory/virtual-directory.ts";
import type { Dice } from "../common/dice.ts";
import type { ProcessRecord } from "../common/history.ts";
import type { Load } from "../machines/load.ts";
import type { KeyCall, StorePlan } from "./plan.ts";

/** Each write that times out doubles the orders that the model must try, and each `set` hides the loss of the last. */
const writesPerPair = 8;
const callTimeoutMs = 6_000;

/** The documented default of a lock's `ttlMs`: the holder's `maxPauseMs`, and at least 8 s. */
export function defaultLockTtlMsOf({ slot }: ProcessRecord): number {
  const hasDirectory = slot.store === "directory" || "directory" in slot;
  return Math.max(8_000, slot.maxPauseMs ?? (hasDirectory ? defaultMaxPauseMs : 0));
}

/** The locks for which all processes compete, with their option `ttlMs`. */
export const lockTtlsMs: Readonly<Record<string, number | undefined>> = { usual: undefined, short: 1_500 };

/** The part of a key that it shares with the other of its pair. A single key has it to itself. */
export function pairOf(key: string): string {
  return key.startsWith("pair-") ? key.slice(0, -1) : key;
}

/** The keys that a write changes. */
export function keysOf({ key = "", group }: KeyCall): string[] {
  return group === undefined ? [key] : [`${pairOf(key)}a`, `${pairOf(key)}b`];
}

/**
 * All processes compete for one pair of keys at a time, and read the earlier keys too. Each write to a pair has a bit
 * of its own as its value, so a value says which writes it is the sum of, and belongs to one version.
 */
export class KeyLoad implements Load {
  readonly keys: string[] = [];
  readonly gapMaxMs: number = 800;
  readonly #dice: Dice;
  #pair = "";
  #writes = writesPerPair;

  constructor(dice: Dice) {
    this.#dice = dice;
  }

  uncontended(): KeyCall {
    this.keys.push(`single-${this.keys.length}`);
    return { kind: "set", key: this.keys.at(-1)!, value: 1 };
  }

  next(): KeyCall {
    return { ...this.#draw(), callTimeoutMs };
  }

  #draw(): KeyCall {
    const dice = this.#dice;
    if (this.#writes === writesPerPair) {
      [this.#pair, this.#writes] = [`pair-${this.keys.length}/`, 0];
      this.keys.push(`${this.#pair}a`, `${this.#pair}b`);
    }
    const key = this.#pair + dice.pick(["a", "a", "b"]);
    const earlier = dice.pick(dice.oneIn(3) ? this.keys : this.keys.slice(-8));
    // Large values cause compactions, and give lists and transfers several pages.
    if (dice.oneIn(10)) return { ...this.uncontended(), bytes: dice.pick([0, 0, 3_000, 60_000]), ttlMs: this.#ttlMs() };
    if (dice.oneIn(15)) return { kind: "delete", key: earlier };
    if (dice.oneIn(50)) return { kind: "list", prefix: "single-", ...(dice.oneIn(2) && { after: earlier }) };
    if (dice.oneIn(8)) return { kind: "list", prefix: dice.oneIn(2) ? this.#pair : pairOf(earlier) };
    if (dice.oneIn(2)) return { kind: "get", key: dice.oneIn(2) ? key : earlier };
    const condition = dice.oneIn(3) && ({ expects: dice.pick(["read", "seen"]) } as const);
    const kind = dice.pick(["set", "set", "increment", "increment", "increment", "delete"]);
    const value = 2 ** this.#writes++;
    return { kind, key, ...(kind !== "delete" && { value, ttlMs: this.#ttlMs() }), ...condition };
  }

  #ttlMs(): number | undefined {
    return this.#dice.oneIn(3) ? this.#dice.pick([100, 1_000, 4_000, 15_000, 60_000]) : undefined;
  }
}

/** All processes compete for two locks. Their calls on keys show when the store works, and share versions with tokens. */
export class LockLoad extends KeyLoad {
  readonly #dice: Dice;

  constructor(dice: Dice) {
    super(dice);
    this.#dice = dice;
  }

  override next(): KeyCall {
    const dice = this.#dice;
    if (dice.oneIn(2)) return super.next();
    return {
      kind: "lock",
      key: dice.pick(Object.keys(lockTtlsMs)),
      waitMs: dice.pick([0, 0, 50, 50, 500, 3_000, 20_000]),
      callTimeoutMs: dice.pick([0, 0, 2_000, 30_000]),
      ...(dice.oneIn(6) && { abortsAfterMs: dice.pick([0, 3, 1_500]) }),
    };
  }
}

/** Most writes to a pair are transactions. Their jobs share two groups, and often wait for a retry of an earlier one. */
export class TransactionLoad extends KeyLoad {
  readonly #dice: Dice;

  constructor(dice: Dice) {
    super(dice);
    this.#dice = dice;
  }

  override next(): KeyCall {
    const dice = this.#dice;
    const call = super.next();
    if (call.value === undefined || pairOf(call.key!) === call.key || dice.oneIn(4)) return call;
    const script = { waitMs: dice.pick([0, 20, 300]), throws: dice.pick([0, 0, 1]), refuses: dice.oneIn(8) };
    return { ...call, kind: "set", group: dice.pick(["ann", "ann", "bob"]), ...script };
  }
}

/** The load of a plan. */
export function loadOf({ store, hasTransactions }: Pick<StorePlan, "store" | "hasTransactions">, dice: Dice): KeyLoad {
  return store === "locks" ? new LockLoad(dice) : hasTransactions ? new TransactionLoad(dice) : new KeyLoad(dice);
}
