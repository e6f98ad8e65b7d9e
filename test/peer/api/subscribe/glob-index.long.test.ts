/** A name costs the globs that it matches. These tests count comparisons, not time. */
import { expect, test, vi } from "vitest";
import * as glob from "../../../../src/peer/api/subscribe/glob.ts";
import { GlobIndex } from "../../../../src/peer/api/subscribe/glob-index.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { envelopeOf, scene, settled } from "../../../support/api/stand-in-core.ts";
import { seededRuns } from "../../../support/seeded.ts";

const work = vi.hoisted(() => ({ comparisons: 0 }));
vi.mock("../../../../src/peer/api/subscribe/glob.ts", async (original) => {
  const real = await original<typeof glob>();
  const globMatcher: typeof real.globMatcher = (pattern) => {
    const matches = real.globMatcher(pattern);
    return (name) => ++work.comparisons > 0 && matches(name);
  };
  return { ...real, globMatcher };
});

seededRuns("the index finds the same matches as testing every pattern", 1, (randomSeed) => {
  const random = seededRandom(randomSeed);
  const word = (letters: string[], lengthMax: number) =>
    Array.from({ length: random.below(lengthMax + 1) }, () => letters[random.below(letters.length)]).join("");
  const long = "a".repeat(79);
  const index = new GlobIndex<string>();
  const patterns = new Set<string>();
  for (let step = 0; step < 1_500; step++) {
    const pattern = word([..."aab**?[]^-\\é", long], 7);
    if (patterns.size > 150) {
      const old = [...patterns][random.below(patterns.size)]!;
      patterns.delete(old);
      index.delete(old, old);
    }
    patterns.add(pattern);
    index.add(pattern, pattern);
    const name = word([..."aaabb]-\\é", long], 4);
    expect(index.find(name), name).toEqual([...patterns].filter((one) => glob.globMatcher(one)(name)));
  }
});

const shapes = ["room:N:*", "*:room:N", "*:room:N:*", "user:*:N", "user:*:N:*:seen", `${"x".repeat(100)}:N:*`];

test.each(shapes)("a message is tested against only a few of 2,000 globs like %s", async (shape) => {
  const { peer, hear } = scene();
  const patterns = Array.from({ length: 2_000 }, (_, i) => shape.replace("N", `${i}`));
  let calls = 0;
  for (const pattern of patterns) peer.listen(pattern, () => calls++, { match: "glob" });
  peer.listen(patterns, () => calls++, { match: "glob" });
  work.comparisons = 0;
  hear(envelopeOf(1, { topic: patterns[1_234]!.replaceAll("*", "chat") }));
  await settled();
  expect(calls).toBe(2);
  expect(work.comparisons).toBeLessThan(10);
});
