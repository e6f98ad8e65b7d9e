/** Random numbers for real networks: the generator of the simulator, with a seed from the operating system. */
import { randomInt } from "node:crypto";
import { type Random, seededRandom } from "../../../protocol/core/random.ts";

/** A new generator, different in each process. With a given number, its results are repeatable. */
export function systemRandom(randomSeed: number = randomInt(2 ** 32)): Random {
  return seededRandom(randomSeed);
}
