import { expect } from "vitest";
import { Queue } from "../../../../src/protocol/core/collections/queue.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { seededRuns } from "../../../support/seeded.ts";

seededRuns("a queue behaves like an array while it grows, wraps around and shrinks", 3, (randomSeed) => {
  const random = seededRandom(randomSeed);
  const queue = new Queue<number>();
  const model: number[] = [];
  let next = 0;
  for (let round = 0; round < 100; round++) {
    const most = 2 ** random.below(14);
    for (let count = random.below(most + 1); count > 0; count--) {
      queue.push(next);
      model.push(next++);
    }
    const shifted = Array.from({ length: random.below(2 * most) }, () => queue.shift());
    expect(shifted.join()).toBe(shifted.map(() => model.shift()).join());
    const index = random.below(model.length + 3) - 1;
    expect([queue.size, queue.first, queue.at(index)]).toEqual([model.length, model[0], model[index]]);
    expect(queue.toArray().join()).toBe(model.join());
    if (random.below(20) === 0) expect(queue.takeAll()).toEqual(model.splice(0));
  }
});
