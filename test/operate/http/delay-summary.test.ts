import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { DelaySummary } from "../../../src/operate/http/delay-summary.ts";

test.each([
  ["some timers later", 50],
  ["before any timer has run", 0],
])("a stall right after the start or a scrape shows in a scrape %s", async (_when, pauseMs) => {
  const summary = new DelaySummary("delay_seconds");
  onTestFinished(() => summary.close());
  for (let scrape = 0; scrape < 2; scrape++) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 150);
    if (pauseMs > 0) await sleep(pauseMs);
    const { values } = await summary.get();
    expect(values.find(({ labels }) => labels.quantile === 1)!.value).toBeGreaterThan(0.12);
  }
});
