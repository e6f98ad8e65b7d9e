import { expect, test } from "vitest";
import { indentedJson } from "../../web/dashboard/queues/indented-json.ts";

test("JSON is indented as usual, whatever its strings contain", () => {
  const value = { "a,b": [1, {}, [], { c: ' {"x": [\\ ' }], d: null };
  expect(indentedJson(JSON.stringify(value, undefined, "\t"))).toBe(JSON.stringify(value, undefined, 2));
});

test("numbers keep their digits, and other text stays as it is", () => {
  expect(indentedJson("[12345678901234567890,1.50]")).toBe("[\n  12345678901234567890,\n  1.50\n]");
  expect(indentedJson("to: {ann, bob}")).toBe("to: {ann, bob}");
});
