/** What a leader keeps in memory between two pages of one call. */
import type { Schedule } from "../../../api/scheduling/schedule.js";

/** The caller may have died, and nothing would tell. So its value is dropped after this time without a request. */
const unusedMs = 30_000;

/** Such values by name. */
export class BetweenPages<Value> {
  readonly #schedule: Schedule;
  readonly #onExpiry: ((value: Value) => void) | undefined;
  readonly #kept = new Map<string, { readonly value: Value; cancelExpiry(): void }>();

  constructor(schedule: Schedule, onExpiry?: (value: Value) => void) {
    this.#schedule = schedule;
    this.#onExpiry = onExpiry;
  }

  keep(name: string, value: Value): void {
    this.take(name);
    const cancelExpiry = this.#schedule.after(unusedMs, () => {
      this.take(name);
      this.#onExpiry?.(value);
    });
    this.#kept.set(name, { value, cancelExpiry });
  }

  /** Returns a value, and no longer keeps it. */
  take(name: string): Value | undefined {
    const kept = this.#kept.get(name);
    kept?.cancelExpiry();
    this.#kept.delete(name);
    return kept?.value;
  }

  end(): void {
    for (const name of this.#kept.keys()) this.take(name);
  }
}
