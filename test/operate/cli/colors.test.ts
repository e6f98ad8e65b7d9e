import { expect, test, vi } from "vitest";
import { createColors } from "../../../src/operate/cli/terminal/colors.ts";
import { wantsColor } from "../../../src/operate/cli/terminal/output.ts";
import { durationText } from "../../../src/operate/cli/terminal/terminal.ts";
import { atEnd } from "../../support/cleanup.ts";

test.each([
  [{}, true, "\u001b[31mdead\u001b[39m"],
  [{ NO_COLOR: "1" }, true, "dead"],
  [{ TERM: "dumb" }, true, "dead"],
  [{}, false, "dead"],
  [{ FORCE_COLOR: "1" }, false, "dead"],
])("only a terminal that wants colors gets them (%j, terminal: %s)", (variables, isTTY, text) => {
  atEnd(() => void vi.unstubAllEnvs());
  for (const [name, value] of Object.entries({ NO_COLOR: "", TERM: "foot", ...variables })) vi.stubEnv(name, value);
  expect(createColors(wantsColor({ isTTY }, {})).red("dead")).toBe(text);
});

test("a duration shows its two largest units, and no time makes it throw", () => {
  const times = [-5, Number.NaN, 59_999.9, 65_000, 3_600_000, 100 * 3_600_000 + 420_000];
  expect(times.map((ms) => durationText(ms))).toEqual(["0s", "0s", "59s", "1m05s", "1h00m", "100h07m"]);
  expect(durationText(1e300)).toMatch(/^\d+h\d\dm$/);
});
