import { expect, test } from "vitest";
import { partialHistory, relationOf, unionOf } from "../../../../src/durable/queue/model/history.ts";

/** `1:5/7` is term 1, confirmed up to position 5 of 7. */
const history = (text: string) =>
  text
    .split(" ")
    .filter(Boolean)
    .map((span) => {
      const [term, confirmed, position] = span.split(/[:/]/).map(Number);
      return { term, leader: "a", position, confirmed };
    });

test.each([
  ["lags in the same term", "1:5/7", "1:3/4", "behind"],
  ["has a tail that the next leader did not get", "1:4/5 2:0/1", "1:5/9", "behind"],
  ["has a term in which nothing was confirmed", "1:4/5 3:0/1", "1:5/5 2:0/3", "behind"],
  ["has confirmed more than the next leader got", "1:4/5 2:1/1", "1:6/9", "diverged"],
  ["has confirmed a term of its own", "1:5/5 3:1/1", "1:5/5 2:1/1", "diverged"],
  ["has no history", "1:5/5", "", "diverged"],
])("a copy that %s (histories %j and %j) counts as %s", (_, own, other, relation) => {
  expect(relationOf(history(own), history(other))).toBe(relation);
  expect(relationOf(history(other), history(own))).toBe(relation === "behind" ? "ahead" : relation);
});

test("the union of two histories supersedes both, and a partial history too", () => {
  const [one, other] = [history("1:5/5 3:1/1"), history("1:7/7 2:1/1")];
  const union = unionOf(one, other);
  expect([one, other, partialHistory].map((copy) => relationOf(union, copy))).toEqual(["behind", "behind", "behind"]);
});

test("a history of maximal length supersedes a recent copy, and has diverged from a copy older than all its terms", () => {
  const upTo = (last: number) =>
    Array.from({ length: last }, (_, index) => history(`${index + 1}:1/1`)).reduce((all, span) => unionOf(all, span));
  expect([98, 40].map((term) => relationOf(upTo(100), upTo(term)))).toEqual(["behind", "diverged"]);
});
