import * as fc from "fast-check";
import { expect, test } from "vitest";
import configOf from "../../vitest.config.ts";

// An arbitrary takes its size when it is created, which most files do before their first test.
const arbitraries = {
  arrays: fc.array(fc.nat(), { maxLength: 500 }),
  strings: fc.string({ maxLength: 500 }),
  bytes: fc.uint8Array({ maxLength: 500 }),
};

test.each(Object.entries(arbitraries))("generated %s reach their maxLength", async (_name, arbitrary) => {
  expect(Math.max(...(await fc.sample(arbitrary, 200)).map(({ length }) => length))).toBeGreaterThan(450);
});

test.each(["quick", "long", "sim", "system", "search", "test"])("the mode %s configures fast-check", (mode) => {
  const { projects } = configOf({ mode }).test;
  expect(projects.length).toBeGreaterThan(0);
  for (const project of projects) expect(project.test.setupFiles).toContain("test/support/property-settings.ts");
});
