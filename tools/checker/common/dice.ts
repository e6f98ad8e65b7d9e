import { type Random, seededRandom } from "../../../src/protocol/core/random.ts";

/** Draws the random choices of a plan from one random seed. */
export class Dice {
  readonly #random: Random;

  constructor(randomSeed: number) {
    this.#random = seededRandom(randomSeed);
  }

  /** An integer from `min` to `max`, inclusive. */
  between(min: number, max: number): number {
    return min + this.#random.below(max - min + 1);
  }

  oneIn(count: number): boolean {
    return this.#random.below(count) === 0;
  }

  pick<const Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)]!;
  }

  /** Makes between `min` and `max` items. */
  repeat<Item>(min: number, max: number, make: (index: number) => Item): Item[] {
    return Array.from({ length: this.between(min, max) }, (_none, index) => make(index));
  }
}
