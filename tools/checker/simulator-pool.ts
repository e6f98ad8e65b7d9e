/** Spreads runs over several threads. */
import type { Outcome } from "./report.ts";
import { Simulator } from "./simulator.ts";

/** A fixed number of simulators. A run waits for the next free one. */
export class SimulatorPool {
  readonly #all: readonly Simulator[];
  readonly #free: Simulator[];
  readonly #waiting: ((simulator: Simulator) => void)[] = [];

  /** See {@link Simulator} for `script` and `hangMs`. */
  constructor(script: string, threads: number, hangMs?: number) {
    this.#all = Array.from({ length: threads }, () => new Simulator(script, hangMs));
    this.#free = [...this.#all];
  }

  /** See {@link Simulator.run}. */
  async run(...task: Parameters<Simulator["run"]>): Promise<Outcome> {
    const simulator = this.#free.pop() ?? (await new Promise<Simulator>((resolve) => this.#waiting.push(resolve)));
    try {
      return await simulator.run(...task);
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free.push(simulator);
      else next(simulator);
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.#all.map((simulator) => simulator.close()));
  }
}

/** Works on this many items at once. Each item is taken only when its turn has come. */
export async function inParallel<Item>(
  count: number,
  items: Iterable<Item>,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const iterator = items[Symbol.iterator]();
  const loop = async (): Promise<void> => {
    for (let next = iterator.next(); !next.done; next = iterator.next()) await work(next.value);
  };
  await Promise.all(Array.from({ length: count }, loop));
}
