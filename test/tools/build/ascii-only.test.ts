/** The build step that keeps bundles in ASCII. */
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { toAscii } from "../../../tools/build/ascii-only.ts";

test("strings, templates and patterns keep their values, and comments stay readable", () => {
  const code = '["……😀 /* ± */", /* ±1 */"±", `≤`, /^[“„]😀$/u.test("„😀")].join()';
  const ascii = toAscii("a.js", code);
  expect(ascii).toMatch(/^[ -~]*$/);
  expect(ascii).toContain("/* +/-1 */");
  expect(runInNewContext(ascii)).toBe(runInNewContext(code));
});
