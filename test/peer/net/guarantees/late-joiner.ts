/** A peer joins 20 others after three of them have published. The tests and bench/recovery.ts share this scene. */
import { expect } from "vitest";
import type { Actors } from "../actors.ts";
import { lackingOf, started, untilAll } from "../played.ts";

/**
 * Rejects unless the newcomer gets all `count` messages of each publisher, once and in order.
 *
 * @returns the milliseconds that this took
 */
export async function playLateJoiner(actors: Actors, count: number): Promise<number> {
  const played = await started(actors, 20);
  const publishers = [played[0]!, played[7]!, played[19]!];
  const streamed = await Promise.all(
    publishers.map((one) => one.stream({ rate: 500, forMs: count * 2, payloadBytes: 100 })),
  );
  for (const one of streamed) expect(one).toEqual({ published: count, failed: {} });
  const due = new Map(publishers.map(({ id }) => [id, count]));
  await untilAll(played, (report) => lackingOf(report, due) === 0, "the others have it");
  // Starting the process does not count.
  const late = await actors.start([played[3]!.address]);
  const cameAt = performance.now();
  await late.join();
  await untilAll([late], (report) => lackingOf(report, due) === 0, "the newcomer has it");
  const tookMs = performance.now() - cameAt;
  const { faults, gaps, heard } = await late.report();
  expect({ faults, gaps, heard }).toEqual({ faults: [], gaps: [], heard: 3 * count });
  return tookMs;
}
