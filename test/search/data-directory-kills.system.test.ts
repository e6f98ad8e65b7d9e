import { test } from "vitest";
import { containers, hasContainers, killAtRandom } from "../data-directory/random-kills.ts";

test("100 rounds of kills among processes lose no accepted job", () => killAtRandom(1, 100));

test.runIf(hasContainers)("100 rounds of kills among containers lose no accepted job", () =>
  killAtRandom(2, 100, containers()),
);
