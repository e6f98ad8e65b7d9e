/** The simulated fleet counts truly. `fleet-guarantees.sim.test.ts` judges the protocol with it. */
import { expect, test } from "vitest";
import { runFleet } from "../../../tools/lab/fleet/fleet.ts";

const small = { peers: 6, processors: { cores: 2 }, forMs: 3_000 };

test("a small fleet carries its load, the same way each time", async () => {
  const report = await runFleet(small);
  expect(report).toMatchObject({ failed: {}, missing: 0, falseDeaths: 0 });
  expect(report.calls).toBeGreaterThan(200);
  expect(Object.keys(report.last.delays)).toEqual(["live", "publish", "request"]);
  expect(report.whole.handshakes).toBeGreaterThanOrEqual(small.peers - 1);
  expect((report.last.upkeepMsPerS * small.peers) / 10).toBeLessThan(report.last.corePercent);
  expect(await runFleet(small)).toEqual(report);
});

test("other programs delay the messages of a fleet", async () => {
  const report = await runFleet({ ...small, overload: { programs: 1e6, atMs: 0, forMs: 3_000 } });
  expect(report.first.delays.publish!.p50Ms).toBeGreaterThan(500);
});

test("a fleet that can't join gets no load", async () => {
  const report = await runFleet({
    ...small,
    processors: { cores: 1, costs: { handshakeMs: 5_000 } },
    joinLimitMs: 2_000,
  });
  expect(report).toMatchObject({ joinMs: undefined, calls: 0 });
});
