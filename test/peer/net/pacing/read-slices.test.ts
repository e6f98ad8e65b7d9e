import { setImmediate as turn } from "node:timers/promises";
import { afterEach, expect, test, vi } from "vitest";
import { ReadSlices } from "../../../../src/peer/net/pacing/read-slices.ts";

afterEach(() => vi.restoreAllMocks());

/** Sockets with pending reads, each of which takes `readMs`. */
function flooded(names, reads, readMs, { lastStallMs = 0, betweenMs = 0 } = {}) {
  let nowMs = 0;
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  const slices = new ReadSlices({ lastStallMs });
  const handled = [];
  for (const name of names) {
    let [left, isPaused] = [reads, false];
    const connection = {
      pauseReading: () => (isPaused = true),
      resumeReading() {
        for (isPaused = false; left > 0 && !isPaused; left--) {
          nowMs += betweenMs + readMs;
          handled.push(name);
          slices.handled(connection, nowMs - readMs);
        }
      },
    };
    connection.resumeReading();
  }
  return handled;
}

test("bulk reads yield after a time slice, and their sockets take turns", async () => {
  const handled = flooded("abc", 4, 6);
  const turns = [];
  for (let count = 0; count < 7; count++) {
    turns.push(handled.splice(0).join(""));
    await turn();
  }
  expect(turns).toEqual(["aabc", "aa", "bb", "cc", "", "b", "c"]);
});

test("a single bulk read costs no turn of the event loop", () => {
  const immediates = vi.spyOn(globalThis, "setImmediate");
  expect(flooded("a", 1, 0.5)).toEqual(["a"]);
  expect(immediates).not.toHaveBeenCalled();
});

test("quick reads are never paused", () => {
  expect(flooded("ab", 4, 1).join("")).toBe("aaaabbbb");
});

test("the application's work between two reads does not use their slice up", () => {
  expect(flooded("ab", 4, 1, { betweenMs: 1_000 }).join("")).toBe("aaaabbbb");
});

test("a process with long turns spends a tenth of each on reads, and resumes several sockets per turn", async () => {
  const handled = flooded("abc", 6, 6, { lastStallMs: 300 });
  expect(handled.splice(0).join("")).toBe("aaaaabc");
  await turn();
  expect(handled.join("")).toBe("abbbbc");
});
