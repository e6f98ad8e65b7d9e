import { describe, expect, test } from "vitest";
import type { MapWorkload } from "../../../src/sim/scenario/map-workload.ts";
import { ScenarioRun } from "../../../src/sim/scenario/run.ts";
import { scenario } from "../../../src/sim/scenario/scenario.ts";
import type { SimulatedPeer } from "../../../src/sim/scenario/simulated-peer.ts";
import type { TraceLine } from "../../../src/sim/trace/trace-lines.ts";

const shared = scenario({ peers: 5, forMs: 15_000, workload: { everyMs: 0, shareEveryMs: 50 } });

describe("shared maps and requests in a scenario", () => {
  test("maps and requests keep their guarantees, and appear in the trace", () => {
    const lines: TraceLine[] = [];
    const run = new ScenarioRun(shared, { trace: (line) => lines.push(line) });
    run.toEnd();
    expect(run.violations).toEqual([]);
    const events = new Set(lines.map(({ event }) => event));
    for (const event of ["set", "entry", "asked", "answered"]) expect(events).toContain(event);
    expect(JSON.parse(JSON.stringify(lines.find(({ event }) => event === "answered")))).toMatchObject({
      kind: "answer",
    });
  });

  test("the checks find a diverged value, a stale presence entry and a request that never settles", () => {
    const found = (spoil: (one: SimulatedPeer, sharing: MapWorkload) => void) => {
      const run = new ScenarioRun({ ...shared, workload: { ...shared.workload, shareEveryMs: 0 } });
      run.to(5_000);
      spoil(run.processes[0]!, run.mapWorkload);
      return run.mapWorkload.violation(run.at + 20_000, run.processes, 0)?.promise;
    };
    const entry = { map: "shared", key: "a", value: new Uint8Array(1) };
    expect(found(() => {})).toBeUndefined();
    expect(found((one) => one.call((core, now) => core.setEntry(now, { kind: "latest", ...entry })))).toBe(
      "latest is the same",
    );
    expect(found((one) => one.call((core, now) => core.setEntry(now, { kind: "presence", ...entry })))).toBe(
      "presence is true",
    );
    expect(found((one, sharing) => sharing.requests.ask(5_000, one, one))).toBe("questions are answered");
  });
});
