import { expect, test } from "vitest";
import { lineText, TraceNames } from "../../src/sim/trace/trace-filter.ts";

test("the line for a missing message names a keeper only if there is one", () => {
  const line = { at: 0, peer: 1, event: "lacks", origin: "abc", seq: 2 };
  expect(lineText(line, new TraceNames())).toMatch(/#2 of abc$/);
  expect(lineText({ ...line, keeper: 3 }, new TraceNames())).toMatch(/#2 of abc, which peer 3 keeps$/);
});
