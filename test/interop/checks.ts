/** What the tests of mixed networks have in common. */
import { expect } from "vitest";
import { sample, seededRandom } from "../../src/protocol/core/random.ts";
import { until } from "../support/patience.ts";
import type { Pace, Program } from "./programs.ts";

/** The originals' pace, many times faster. Peers publish until the test ends, however long the others take to start. */
export const pace: Pace = { messages: 10_000, everyMs: 250, livenessMs: 2_000 };

/** Checks that the next `count` messages of each generator reach all receivers, once. */
export async function everyMessageReachesAll(
  generators: readonly Program[],
  receivers: readonly Program[],
  count = 10,
): Promise<void> {
  const allUpAt = Date.now() + 100;
  for (const generator of generators) {
    const numbersAt = (peer: Program) =>
      peer
        .heard()
        .filter(({ origin, publishedAt }) => origin === generator.address && publishedAt > allUpAt)
        .map(({ text }) => Number(/GOSSIP(\d+)$/.exec(text)![1]));
    // An original does not log its own messages, so they are known from the peers that have heard them.
    await until(() => generators.flatMap(numbersAt).length > 0, `${generator.address} is heard`);
    const first = Math.min(...generators.flatMap(numbersAt));
    const due = Array.from({ length: count }, (_, index) => first + index);
    for (const receiver of receivers.filter((one) => one !== generator || one.make === "ours")) {
      const missing = () => {
        const heard = numbersAt(receiver);
        return due.filter((number) => !heard.includes(number));
      };
      await until(
        () => missing().length === 0,
        () => `${receiver.address} misses ${missing()} of ${generator.address}`,
      );
    }
  }
  for (const receiver of receivers) {
    const texts = receiver.heard().map(({ text }) => text);
    expect(new Set(texts).size, `${receiver.address} has heard each once`).toBe(texts.length);
  }
}

/** Waits until no seed lists the victim. */
export async function leavesEveryList(victim: Program, seeds: readonly Program[], limitMs?: number): Promise<void> {
  await until(
    () => seeds.every((seed) => !seed.listed().includes(victim.address)),
    () => `${victim.address} is off every list:\n${seeds.map((seed) => seed.log().join("\n")).join("\n\n")}`,
    limitMs,
  );
}

/**
 * A program's error lines, except the expected ones. An original asks for links before it listens, so other originals
 * log that they can't reach it. They log the same line for a killed peer.
 */
export function complaintsOf(program: Program, originals: readonly Program[]): string[] {
  const expected = originals.map(({ address }) => `Down: ${address}: connect ECONNREFUSED ${address}`);
  return program.complaints().filter((line) => program.make === "ours" || !expected.includes(line));
}

/** Whether an original has printed the reply to a liveness request. */
export function isReply(line: string): boolean {
  return line.startsWith("Liveness Reply:");
}

const random = seededRandom(1);

/** The order of addresses decides which peers link, so it must differ from the order in which they start. */
export function shuffled<T>(list: readonly T[]): T[] {
  return sample(random, list, list.length);
}
