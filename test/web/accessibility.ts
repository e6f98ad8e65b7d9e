/** The checks that every view of the dashboard must pass. */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import type { Page } from "playwright-core";
import { expect } from "vitest";

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** Nothing is cut off at the side of the page or of the element that scrolls, and axe finds nothing. */
export async function expectAccessible(page: Page, scrolling: string): Promise<void> {
  const overflows = `["html", "${scrolling}"].map((s) => document.querySelector(s)).map((e) => e.scrollWidth - e.clientWidth)`;
  expect(await page.evaluate(overflows), page.url()).toEqual([0, 0]);
  if (!(await page.evaluate("'axe' in window"))) await page.evaluate(axe);
  const violations = await page.evaluate<string[]>(
    "axe.run({ resultTypes: ['violations'] }).then(({ violations }) => violations.map(({ id, nodes }) => id + ': ' + nodes.map(({ html }) => html).join(' ')))",
  );
  expect(violations, page.url()).toEqual([]);
}
