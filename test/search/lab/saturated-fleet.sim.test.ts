import { join } from "node:path";
import { expect } from "vitest";
import { bundle } from "../../../tools/checker/bundle.ts";
import { runFleet } from "../../../tools/lab/fleet/fleet.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { seededRuns } from "../../support/seeded.ts";
import { twoSlowCores } from "../../tools/lab/slow-cores.ts";

// In a saturated fleet, the delays of two random seeds differ by more than this rule saves. No fixed bound can tell
// whether it works, so each run is compared with the same run without the rule.
seededRuns(
  "a saturated fleet delivers its queued broadcasts before it builds links",
  3,
  async (randomSeed) => {
    const script = join(tempFolder(), "eager-fleet.mjs");
    await bundle("tools/lab/fleet/fleet.ts", script, [
      {
        file: "src/protocol/core/timing/dial-queue.ts",
        from: "dialTrips * this.#delays.queueingMs > yieldMs",
        to: "false",
      },
    ]);
    const options = { peers: 128, processors: twoSlowCores, randomSeed };
    const { last, failed, falseDeaths } = await runFleet(options);
    const eager = await (await import(script)).runFleet(options);
    expect({ failed, falseDeaths }).toEqual({ failed: {}, falseDeaths: 0 });
    expect(last.dials, "dials in the last 10 s").toBeLessThan(eager.last.dials);
    expect(last.delays.publish!.p99Ms, "p99 in the last 10 s").toBeLessThan(eager.last.delays.publish.p99Ms);
  },
  { timeoutMs: 300_000 },
);
