/** Builds histories line by line, for tests of the checker's rules. */
import type { Check } from "../../../../tools/checker/common/checks/violation.ts";
import { History } from "../../../../tools/checker/common/history.ts";
import type { Entry, Line, Reader } from "../../../../tools/checker/common/lines.ts";
import type { Call, Outage, Plan, Slot } from "../../../../tools/checker/common/plan.ts";

/** Process `n` runs in slot `n - 1`, and is named `pn`. All start at 0 ms, know each other, and have no pause. */
export class Story {
  readonly #plan: Plan;
  readonly #lines: Line[] = [];
  #count = 0;

  constructor(slots: readonly Partial<Slot>[], plan: Partial<Plan> = {}) {
    const full = slots.map((slot) => ({ concurrency: 1, maxPauseMs: 0, ...slot }));
    this.#plan = { randomSeed: 1, latencyMaxMs: 1, seeds: 0, contacts: 1, slots: full, steps: [], ...plan };
    for (const slot of slots.keys()) {
      this.add(0, slot + 1, { event: "spawned", slot, release: undefined });
      this.add(0, slot + 1, { event: "started", name: `p${slot + 1}`, address: "" });
      this.add(0, slot + 1, { event: "ready" });
      for (const other of slots.keys())
        if (other !== slot) this.add(1, slot + 1, { event: "join", subject: `p${other + 1}` });
    }
  }

  /** Lines may be added in any order. */
  add(at: number, peer: number, entry: Entry): this {
    this.#lines.push({ at, peer, ...entry });
    return this;
  }

  outage(at: number, outage: Outage): this {
    return this.add(at, 0, { event: "outage", outage });
  }

  /** @returns the id of the call */
  call(at: number, peer: number, plan: Call, settled?: { at: number; code: string; seq?: number }): string {
    const call = `${peer}.${++this.#count}`;
    this.add(at, peer, { event: "called", call, plan, to: plan.to === undefined ? undefined : `p${plan.to + 1}` });
    if (settled) this.add(settled.at, peer, { event: "settled", call, ...settled });
    return call;
  }

  run(at: number, peer: number, call: string, reader: Reader): this {
    return this.add(at, peer, { event: "began", call, run: `${peer}/${++this.#count}`, reader });
  }

  /** The history, which lasts for five minutes. */
  get history(): History {
    const history = new History(this.#plan);
    for (const line of this.#lines.toSorted((one, other) => one.at - other.at)) history.add({ ...line });
    history.add({ at: 300_000, peer: 0, event: "phase", phase: "shutdown" });
    return history;
  }

  violates(check: Check): boolean {
    return [...check(this.history)].length > 0;
  }
}
