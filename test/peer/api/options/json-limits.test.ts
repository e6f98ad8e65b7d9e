import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type JsonLimits, jsonExcess } from "../../../../src/peer/api/options/json-limits.ts";
import { propertyRuns } from "../../../support/seeded.ts";

/** The lowest limits that admit a parsed value. */
function limitsOf(value: unknown): JsonLimits {
  if (typeof value !== "object" || value === null) return { depthMax: 0, valuesMax: 1, fieldsMax: 0 };
  const inner = Object.values(value).map(limitsOf);
  return {
    depthMax: 1 + Math.max(0, ...inner.map((one) => one.depthMax)),
    valuesMax: inner.reduce((sum, one) => sum + one.valuesMax, 1),
    fieldsMax: Math.max(Array.isArray(value) ? 0 : inner.length, ...inner.map((one) => one.fieldsMax)),
  };
}

test("a text is measured exactly as its parsed value, whatever its strings and spaces contain", async () => {
  const values = fc.jsonValue({ stringUnit: fc.constantFrom(...'[]{},:"\\ a') });
  const property = fc.property(values, fc.constantFrom("", " \t\r"), (value, indent) => {
    const text = JSON.stringify([value, { last: {} }], undefined, indent).replaceAll("{}}", "{ }}");
    const limits = limitsOf(JSON.parse(text));
    expect(jsonExcess(text, limits)).toBeUndefined();
    for (const [name, word] of Object.entries({ depthMax: "deep", valuesMax: "values", fieldsMax: "fields" }))
      expect(jsonExcess(text, { ...limits, [name]: limits[name] - 1 })).toContain(word);
  });
  await fc.assert(property, { numRuns: propertyRuns(1_000) });
});

test("a text that is cut off is measured as far as it goes", () => {
  const limits = { depthMax: 2, valuesMax: 10, fieldsMax: 10 };
  expect(jsonExcess("[[[", limits)).toBe("is nested more than 2 levels deep");
  expect(jsonExcess("]]][[[", limits)).toBe("is nested more than 2 levels deep");
  expect(jsonExcess('["[[[\\', limits)).toBeUndefined();
});
