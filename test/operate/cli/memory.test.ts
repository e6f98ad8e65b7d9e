import { describe, expect, test } from "vitest";
import { checkMemory } from "../../../src/operate/cli/commands/sim/memory.ts";
import { scenario } from "../../../src/sim/scenario/scenario.ts";

const limits = { node: 4e9, machine: 16e9 };
const neighbors = { directory: { directory: "neighbors" } } as const;

describe("the memory check of hearsay sim", () => {
  test.each([[{ peers: 5_000 }], [{ peers: 60_000, config: neighbors }]])(
    "accepts a scenario that fits: %j",
    (parts) => {
      expect(() => checkMemory(scenario(parts), limits)).not.toThrow();
    },
  );

  test.each([
    [
      { peers: 100_000, config: neighbors },
      /^100,000 peers need some 6 GB .* set NODE_OPTIONS=--max-old-space-size=7168$/,
    ],
    [{ peers: 9_000 }, /^9,000 peers need some 9 GB .* NODE_OPTIONS=--max-old-space-size=10240$/],
    [
      { peers: 20_000 },
      /^20,000 peers need some 42 GB of memory, and this machine has 16 GB: use fewer peers, or --directory neighbors \(config\.directory\.directory in a scenario\)$/,
    ],
    [
      { peers: 1_000_000, config: neighbors },
      /need some 60 GB of memory, and this machine has 16 GB: use fewer peers$/,
    ],
    [{ peers: 10, steps: [{ do: "join", atMs: 1, count: 20_000 } as const] }, /^20,010 peers need/],
  ])("refuses a scenario that is too large, and says what to do: %j", (parts, message) => {
    expect(() => checkMemory(scenario(parts), limits)).toThrow(message);
  });
});
