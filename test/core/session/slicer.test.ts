import { expect, test } from "vitest";
import { SliceWindow } from "../../../src/core/session/slicer.js";

test("a long path gets the whole window, also after a moment in which this process was late", () => {
  const window = new SliceWindow(1_000_000);
  for (let ack = 0; ack < 100; ack++) {
    window.usedBytes = 4 * window.sliceBytes;
    window.measured(75 * ack, window.sliceBytes, 300, ack === 0 ? 100 : 0);
  }
  expect(window.sliceBytes).toBe(250_000);
});
