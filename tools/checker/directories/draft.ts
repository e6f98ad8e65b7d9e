/** A plan of the workload `directories` while it is being drawn, with the calls that its parts share. */
import type { Dice } from "../common/dice.ts";
import type { Call, Step } from "../common/plan.ts";
import { type DirectorySlot, directoryOf } from "./plan.ts";

/** Collects the slots and steps of one plan. */
export class Draft {
  readonly dice: Dice;
  readonly slots: DirectorySlot[] = [];
  readonly steps: Step[] = [];
  /** The slots of the *services*: long-running processes that have not retired. */
  readonly services: number[] = [];
  /** The queues that all services open. A service may also have one of its own, and scripts use `chores`. */
  readonly #queues: readonly string[];

  constructor(dice: Dice) {
    this.dice = dice;
    this.#queues = dice.oneIn(3) ? ["mail", "reports"] : ["mail"];
  }

  /** The slots of the services that use a directory. */
  servicesIn(directory: number): number[] {
    return this.services.filter((slot) => directoryOf(this.slots[slot]!) === directory);
  }

  /** Adds a producer or a worker. */
  addService(directory: number, startMs: number): void {
    const { dice } = this;
    const own = dice.oneIn(3) ? [`own-${this.slots.length}`] : [];
    const pause = dice.oneIn(3) ? { maxPauseMs: 8_000 } : {};
    const role = { concurrency: dice.pick([0, 0, 1, 4]), queues: [...this.#queues, ...own] };
    this.services.push(this.slots.push({ directory, startMs, changesAddress: true, ...role, ...pause }) - 1);
  }

  /** Adds a process that makes a few calls, and then drains. */
  addScript(directory: number, startMs: number): void {
    const { dice } = this;
    const script = dice.repeat(1, 3, () => this.#job(dice.pick(["mail", "chores"])));
    const slot = this.slots.push({ directory, startMs, changesAddress: true, concurrency: 0, script }) - 1;
    this.steps.push({ atMs: startMs, slot, do: "retire" });
  }

  /** Adds calls of the services at random times. With `usesKeys`, they also compete for two keys. */
  addCalls(count: number, fromMs: number, toMs: number, usesKeys = true): void {
    const { dice } = this;
    for (let left = count; left > 0; left--) {
      const slot = dice.pick(this.services);
      const onKey = (): Call => ({ kind: dice.pick(["add", "add", "remove", "get"]), key: dice.pick(["a", "b"]) });
      const call = (): Call => (usesKeys && dice.oneIn(3) ? onKey() : this.#job(dice.pick(this.slots[slot]!.queues!)));
      this.steps.push({
        atMs: dice.between(fromMs, toMs),
        slot,
        do: "calls",
        stages: dice.repeat(1, 2, () => [call()]),
      });
    }
  }

  #job(topic: string): Call {
    const { dice } = this;
    return {
      kind: "add",
      topic,
      waitMs: dice.pick([0, 0, 50, 500, 2_000]),
      delayMs: dice.pick([0, 0, 0, 3_000, 15_000]),
    };
  }
}
