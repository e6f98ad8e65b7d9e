/** What waits for a slow client. */
import { expect } from "vitest";
import { Backlog } from "../../../src/integrations/redis/backlog.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { seededRuns } from "../../support/seeded.ts";

seededRuns("a backlog returns its bytes in order, in little more memory than they need", 1, (randomSeed) => {
  const random = seededRandom(randomSeed);
  const backlog = new Backlog();
  const taken: Buffer[] = [];
  let added = "";
  for (let step = 0; step < 5_000; step++) {
    const text = `${step}\xff`.repeat(random.below(100));
    backlog.add(step % 100 === 0 ? Buffer.alloc(text.length, text, "latin1") : text);
    added += text;
    if (step % 1_000 === 999) taken.push(...backlog.take(random.below(100_000)));
  }
  taken.push(...backlog.take());
  expect([backlog.length, Buffer.concat(taken).toString("latin1") === added]).toEqual([0, true]);
  const held = [...new Set(taken.map(({ buffer }) => buffer))].reduce((sum, { byteLength }) => sum + byteLength, 0);
  expect(held).toBeLessThanOrEqual(added.length + 65_536);
});
