/**
 * Processes start together under load. On a busy host, late probes cause further dials and even false deaths, so
 * `bench fleet` and test/tools/lab/fleet-guarantees.sim.test.ts check those with the default timeouts.
 */
import { expect } from "vitest";
import { defaultRates } from "../../../bench/fleet/load.ts";
import { hearsaySetup } from "../../../bench/fleet/systems.ts";
import { runTurn } from "../../../bench/fleet/turn.ts";
import { ownBuild } from "../../../bench/systems/setup.ts";
import { patienceMs } from "../../support/patience.ts";
import { mayStall } from "./played.ts";

/** Checks that the processes lose nothing. Needs a build, and Linux for /proc. */
export async function checkFleet(peers: number, signal: AbortSignal): Promise<void> {
  const { figures, failures, gaveUp } = await runTurn({
    setup: hearsaySetup(ownBuild, mayStall),
    peers,
    contacts: 3,
    rates: defaultRates,
    timeoutMs: patienceMs,
    randomSeed: 1,
    scenario: "steady",
    script: { measureMs: 10_000, warmUpMs: 0, burstMs: 0, burstWindow: 0, batch: 0 },
    signal,
  });
  const { calls, missing, falselyDead } = figures;
  expect.soft({ gaveUp, failures, missing, falselyDead }).toEqual({ failures: {}, missing: 0, falselyDead: 0 });
  // 900 ± 30 calls are expected, and a slow process skips none. So the counts above are those of the whole load.
  expect.soft(calls).toBeGreaterThan(800);
  const dials = figures["join.dials"]! + figures["load.dials"]!;
  expect.soft(dials).toBeGreaterThanOrEqual(peers - 1);
}
