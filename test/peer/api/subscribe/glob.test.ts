import { expect, test } from "vitest";
import { globMatcher, globPrefix } from "../../../../src/peer/api/subscribe/glob.ts";

test.each([
  ["news.*", ["news.", "news.a.b"], ["news", "anews.a"]],
  ["h?llo", ["hello", "h*llo"], ["hllo", "héllo"]],
  ["*a*b", ["ab", "xaxbab"], ["aba", "b"]],
  ["[ab]x", ["ax", "bx"], ["cx", "x"]],
  ["[^a]", ["b", "^"], ["a", "bb"]],
  ["[c-a]", ["a", "b", "c"], ["d", "-"]],
  ["[\\]]", ["]"], ["\\"]],
  ["[ab", ["a"], ["[ab"]],
  ["a\\*", ["a*"], ["ab"]],
  ["a\\", ["a\\"], ["a"]],
  ["*", ["a"], [""]],
  ["", [""], ["a"]],
])("the pattern %j matches %j, and not %j", (pattern, matching, others) => {
  expect([...matching, ...others].filter(globMatcher(pattern))).toEqual(matching);
});

test("a pattern with many stars is matched without hanging or recursion", () => {
  expect(globMatcher(`${"a*".repeat(50_000)}b`)("a".repeat(100_000))).toBe(false);
});

test.each([
  ["news.*", "news."],
  ["a\\*b?c", "a*b"],
  ["[ab]c", ""],
  ["é\\", "é\\"],
])("all matches of %j begin with %j", (pattern, prefix) => {
  expect(globPrefix(pattern)).toBe(prefix);
});
