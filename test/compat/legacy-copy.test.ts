import { expect, test } from "vitest";
import type { VersionsOf } from "../../src/core/model/message.js";
import { entryOf, legacy, stateScene } from "../core/maps/played-neighbors.js";

const value = new Uint8Array(16_384);

/** A newcomer whose neighbor of 0.2 has so many entries under each prefix. */
function newcomer(perPrefix: number) {
  const scene = stateScene([legacy], { isNew: true });
  /** Answers the last request as 0.2 does. @returns the size of the answer */
  const answer = (): number => {
    const { prefixes, versions } = scene.sent.splice(0).at(-1)![1] as VersionsOf;
    const keys = prefixes.flatMap((prefix) => Array.from({ length: perPrefix }, (_, index) => `${prefix} ${index}`));
    scene.hear(
      legacy,
      keys.map((key) => entryOf(key, { value })),
    );
    scene.state.sendItems(scene.now, legacy, [versions[0]!.id], false);
    return keys.length * value.length;
  };
  return { ...scene, answer };
}

test("a large map of 0.2 is fetched in parts, and an ignored request is repeated", () => {
  const { state, sent, pass, answer } = newcomer(8);
  while (!state.isKnown) {
    expect(state.digestsFor(legacy)!.count).toBeGreaterThan(2_048);
    sent.length = 0;
    pass(1_000);
    expect(answer()).toBeLessThan(5_000_000);
  }
  expect(state.size).toBe(2_048);
});

test("a small map of 0.2 is requested whole, and only its last page ends the wait", () => {
  const { state, sent, now, answer } = newcomer(0);
  answer();
  expect([sent, state.isKnown]).toMatchObject([[[legacy.link, { type: "summary", count: 0 }]], false]);
  state.receive(now, legacy, { type: "entries", isAll: true, entries: [] });
  expect(state.isKnown).toBe(true);
});
