import { describe, expect, test } from "vitest";
import { Forest } from "../../../support/core/broadcast-peers.ts";
import { seededRuns } from "../../../support/seeded.ts";

describe("the broadcast", () => {
  seededRuns("reaches each peer once, and sends no duplicate once its tree has formed", 2, (randomSeed) => {
    const forest = new Forest(randomSeed, 100);
    for (let i = 0; i < 10; i++) expect(forest.lacking(forest.publish(0), 0)).toBe(0);
    const before = forest.duplicates;
    for (let i = 0; i < 10; i++) expect(forest.lacking(forest.publish(0), 0)).toBe(0);
    expect(forest.duplicates).toBe(before);
  });

  test("a tree shortens until it is nearly as shallow as a flood", () => {
    const forest = new Forest(1, 200);
    const first = forest.lastHop(forest.publish(0));
    for (let i = 0; i < 20; i++) forest.publish(0);
    const settled = forest.lastHop(forest.publish(0));
    expect(settled).toBeLessThan(first);
    expect(settled).toBeLessThanOrEqual(8);
  });

  seededRuns("senders reuse nearby trees, which leaves fewer trees and few duplicates", 1, (randomSeed) => {
    const forest = new Forest(randomSeed, 60);
    for (let i = 0; i < 300; i++) forest.publish(forest.random.below(60));
    const before = forest.duplicates;
    for (let i = 0; i < 50; i++) {
      const origin = forest.random.below(60);
      expect(forest.lacking(forest.publish(origin), origin)).toBe(0);
    }
    expect([...forest.peers[0]!.core.broadcast.trees.all()].length).toBeLessThan(30);
    expect((forest.duplicates - before) / (50 * 59)).toBeLessThan(0.1);
  });

  seededRuns("repairs its tree with grafts when peers crash", 2, (randomSeed) => {
    const forest = new Forest(randomSeed, 80);
    for (let i = 0; i < 5; i++) forest.publish(0);
    for (let i = 0; i < 8; i++) forest.peers[7 + i * 9]!.process.crash();
    const key = forest.publish(0);
    forest.run(5_000);
    // What a crash may cut off altogether is for the overlay to link again: here links are as they are.
    expect(forest.lacking(key, 0)).toBeLessThanOrEqual(3);
  });

  seededRuns("only the first message is flooded, and later trees form without duplicates", 1, (randomSeed) => {
    const forest = new Forest(randomSeed, 150);
    forest.publish(0, { runMs: 10_000 });
    const before = forest.duplicates;
    for (let i = 0; i < 80; i++) {
      const origin = forest.random.below(150);
      // A tree is worth its beacons only for a peer that keeps publishing.
      for (let more = 0; more < 15; more++) forest.publish(origin, { runMs: 1 });
      expect(forest.lacking(forest.publish(origin), origin)).toBe(0);
    }
    expect([...forest.peers[0]!.core.broadcast.trees.all()].length).toBeGreaterThan(5);
    expect(forest.duplicates - before).toBeLessThan(0.0075 * 80 * 149);
  });

  seededRuns("peers that publish rarely do not build their own trees", 1, (randomSeed) => {
    const forest = new Forest(randomSeed, 150);
    forest.publish(0, { runMs: 10_000 });
    const before = forest.sent("beacons");
    for (let origin = 1; origin <= 25; origin++) expect(forest.lacking(forest.publish(origin), origin)).toBe(0);
    expect([[...forest.peers[0]!.core.broadcast.trees.all()].length, forest.sent("beacons")]).toEqual([1, before]);
  });

  seededRuns("keeps its trees intact under load, with no fetches and few duplicates", 1, (randomSeed) => {
    const forest = new Forest(randomSeed, 100);
    forest.publish(0, { runMs: 5_000 });
    const [copies, grafts] = [forest.duplicates, forest.sent("want")];
    const keys = Array.from({ length: 500 }, () => forest.publish(0, { runMs: 5 }));
    forest.run(3_000);
    for (const key of keys) expect(forest.lacking(key, 0)).toBe(0);
    expect(forest.duplicates - copies).toBeLessThan(0.01 * 500 * 99);
    expect(forest.sent("want")).toBe(grafts);
  });

  seededRuns("a large message crosses each link that is needed once, and no other", 2, (randomSeed) => {
    const forest = new Forest(randomSeed, 60);
    // The first message of all is a flood, and the next ones shape the tree.
    for (let i = 0; i < 5; i++) forest.publish(0, { runMs: 3_000 });
    const before = forest.duplicates;
    const key = forest.publish(0, { runMs: 10_000, payloadBytes: 1_048_576 });
    expect(forest.lacking(key, 0)).toBe(0);
    expect(forest.duplicates).toBe(before);
    expect(forest.sentBytes).toBe(59 * 1_048_576);
  });

  seededRuns("sends few announcements in a healthy network", 1, (randomSeed) => {
    const forest = new Forest(randomSeed, 60);
    for (let i = 0; i < 30; i++) forest.publish(0, { runMs: 500 });
    const before = forest.sent("ihave");
    for (let i = 0; i < 100; i++) forest.publish(0, { runMs: 500 });
    expect((forest.sent("ihave") - before) / (100 * 60)).toBeLessThan(0.3);
  });
});
