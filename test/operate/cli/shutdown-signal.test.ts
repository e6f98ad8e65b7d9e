/** Which repeated signals end a command at once. */
import { afterEach, expect, test, vi } from "vitest";
import { ShutdownSignal } from "../../../src/operate/cli/terminal/shutdown-signal.ts";

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

/** Sends SIGINT, and again after each pause. @returns how many signals it took to force the exit, or 0 */
function forcingSignal(npmEvent: string | undefined, pausesMs: number[]): number {
  vi.useFakeTimers();
  vi.stubEnv("npm_lifecycle_event", npmEvent);
  const on = vi.spyOn(process, "on").mockReturnValue(process);
  const exit = vi.spyOn(process, "exit").mockReturnValue(undefined as never);
  const shutdown = new ShutdownSignal();
  const [, interrupt] = on.mock.calls.find(([signal]) => signal === "SIGINT")!;
  on.mockRestore();
  const index = [0, ...pausesMs].findIndex((pauseMs) => {
    vi.advanceTimersByTime(pauseMs);
    interrupt();
    return exit.mock.calls.length > 0;
  });
  expect(shutdown.isRequested).toBe(true);
  return index + 1;
}

test.each([
  ["an immediate repetition is ignored", undefined, [10], 0],
  ["a second Ctrl-C ends the command", undefined, [1_000], 2],
  ["a late copy from npm start is ignored", "start", [1_000], 0],
  ["a late copy from npx is ignored", "npx", [1_000], 0],
  ["a second Ctrl-C after npm's copy ends the command", "start", [10, 500], 3],
  ["a second Ctrl-C ends the command if npm's copy never came", "start", [3_000], 2],
])("%s", (_title, npmEvent, pausesMs, expected) => {
  expect(forcingSignal(npmEvent, pausesMs)).toBe(expected);
});
