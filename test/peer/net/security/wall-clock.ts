import { vi } from "vitest";
import { atEnd } from "../../../support/cleanup.ts";

/**
 * Sets `Date.now()` forward until the test ends. A certificate that expired within seconds of real time could do so
 * before a busy host has connected the peers.
 */
export function setClockTo(time: number): void {
  const { now } = Date;
  const aheadMs = time - now();
  const clock = vi.spyOn(Date, "now").mockImplementation(() => now() + aheadMs);
  atEnd(() => clock.mockRestore());
}
