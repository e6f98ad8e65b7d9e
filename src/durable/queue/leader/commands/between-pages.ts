/** What a leader keeps in memory between two pages of one call. */
import type { Schedule } from "../../../../peer/api/scheduling/schedule.ts";

/** The leader can't tell whether a caller has died. So a value is dropped after this time without a request. */
const unusedMs = 30_000;

/** Values by name, each of which expires unless the call's next page takes it. */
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

  /** Removes a value and returns it. Undefined if it has expired, or if another leader had it. */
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
