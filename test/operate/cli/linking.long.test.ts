import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { allLinked } from "../../../src/operate/cli/commands/up/run-up.ts";

vi.mock("node:timers/promises", async (original) => ({
  ...(await original<typeof import("node:timers/promises")>()),
  setTimeout: (ms: number) => vi.advanceTimersByTimeAsync(ms),
}));
beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Waits for a network of three peers, of which the last joins after `joinMs`. */
function waitFor(joinMs: number) {
  const startedAt = performance.now();
  const isJoined = () => performance.now() - startedAt >= joinMs;
  const network = {
    get connected() {
      return isJoined();
    },
    living: () => ["p1", "p2", "p3"],
    joined: (name: string) => name !== "p3" || isJoined(),
    reachable: () => 2,
  };
  const warnings: string[] = [];
  const output = { warning: (text: string) => void warnings.push(text) };
  return { warnings, linked: allLinked(network, { linking() {} }, output, { isRequested: false }) };
}

test("hearsay up waits for a slow network, and names the missing peers every ten seconds", async () => {
  const { warnings, linked } = waitFor(25_000);
  expect(await linked).toBe(true);
  expect(warnings).toEqual([
    "still waiting after 10 s: 2 of 3 peers have joined, not yet p3",
    "still waiting after 20 s: 2 of 3 peers have joined, not yet p3",
  ]);
});

test("hearsay up fails after five minutes if a peer never joins", async () => {
  await expect(waitFor(Number.POSITIVE_INFINITY).linked).rejects.toMatchObject({
    message: "no network after 300 s: 2 of 3 peers have joined, not yet p3",
    exitCode: 1,
  });
});
