import { afterEach, beforeEach, expect, test, vi } from "vitest";

const start = 1_700_000_000_000;
const hour = 3_600_000;
/** What the machine's two clocks show. */
let wall = start;
let elapsed = 0;

beforeEach(() => {
  [wall, elapsed] = [start, 0];
  vi.spyOn(Date, "now").mockImplementation(() => Math.floor(wall));
  vi.spyOn(performance, "now").mockImplementation(() => elapsed);
  vi.resetModules();
});
afterEach(() => {
  vi.restoreAllMocks();
});

/** Advances both clocks, as while the process runs. */
function run(ms: number): void {
  wall += ms;
  elapsed += ms;
}

test("the clock knows how long the machine has slept, also after it was set back", async () => {
  const { now } = await import("../../../../src/peer/net/platform/clock.ts");
  run(1_000.5);
  expect(now()).toBe(start + 1_000);
  wall += hour;
  expect(now()).toBe(start + hour + 1_000);
  wall -= 2 * hour;
  run(1_000);
  expect(now()).toBe(start + hour + 2_000);
  wall += hour;
  expect(now()).toBe(start + 2 * hour + 2_000);
});

test("the clock never goes back, and does not run ahead of the machine's", async () => {
  const { now } = await import("../../../../src/peer/net/platform/clock.ts");
  let last = now();
  for (let i = 0; i < 10_000; i++) {
    run(0.3);
    expect(now()).toBeGreaterThanOrEqual(last);
    last = now();
  }
  expect(last).toBeGreaterThan(wall - 2);
  expect(last).toBeLessThanOrEqual(wall);
});

test.each(["before", "after"])("a preemption %s a reading of the system's clock is not a step", async (when) => {
  const preemptOnce = () =>
    vi.mocked(Date.now).mockImplementationOnce(() => {
      run(200);
      return when === "before" ? wall : wall - 200;
    });
  const { now } = await import("../../../../src/peer/net/platform/clock.ts");
  for (const preemptions of [1, 2, 3]) {
    for (let i = 0; i < preemptions; i++) preemptOnce();
    for (let i = 0; i < preemptions; i++) now();
    expect(now()).toBe(wall);
  }
});
