/** A simulated fleet of 1,000 peers. It needs more than Node.js's default heap, so it runs in a process of its own. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { bundle } from "../../../tools/checker/bundle.ts";
import type { FleetReport } from "../../../tools/lab/fleet/fleet.ts";
import { tempFolder } from "../../support/cleanup.ts";

/** As in the command of docs/internals/experiments.md. */
const flags = ["--max-old-space-size=14000", "--max-semi-space-size=64"];

test("1,000 peers carry the load with at most twice the per-peer overhead of 100", async ({ signal }) => {
  const script = join(tempFolder(), "fleet.mjs");
  await bundle("tools/lab/fleet/fleet.ts", script);
  async function run(peers: number): Promise<FleetReport> {
    const program = `import { runFleet } from ${JSON.stringify(pathToFileURL(script))};
        console.log(JSON.stringify(await runFleet({ peers: ${peers}, processors: { cores: "each" } })));`;
    const command = [...flags, "--input-type=module", "--eval", program];
    return JSON.parse((await promisify(execFile)(process.execPath, command, { signal })).stdout);
  }
  const [few, many] = [await run(100), await run(1_000)];
  for (const { joinMs, failed, missing, falseDeaths } of [few, many]) {
    expect(joinMs, "time to join").toBeDefined();
    expect({ failed, missing, falseDeaths }).toEqual({ failed: {}, missing: 0, falseDeaths: 0 });
  }
  expect(many.last.upkeepFramesPerS).toBeLessThanOrEqual(2 * few.last.upkeepFramesPerS);
  expect(many.last.upkeepMsPerS).toBeLessThanOrEqual(2 * few.last.upkeepMsPerS);
}, 3_600_000);
