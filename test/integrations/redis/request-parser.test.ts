import { expect, test } from "vitest";
import { ProtocolError, RequestParser } from "../../../src/integrations/redis/resp/request-parser.ts";
import { seededRuns } from "../../support/seeded.ts";
import { Dice } from "./requests.ts";
import { request } from "./wire-client.ts";

/** The requests in some chunks, and the error that ends them. */
function parse(chunks: readonly string[], isAuthenticated = true): (string[] | string)[] {
  const parser = new RequestParser();
  const found: (string[] | string)[] = [];
  try {
    for (const chunk of chunks) {
      parser.push(Buffer.from(chunk, "latin1"));
      for (let words = parser.next(isAuthenticated); words; words = parser.next(isAuthenticated)) found.push(words);
    }
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    found.push(error.message);
  }
  return found;
}

function chunksOf(bytes: string, dice: Dice): string[] {
  const cuts = [0, ...dice.list(dice.below(20), () => dice.below(bytes.length + 1)), bytes.length].sort(
    (a, b) => a - b,
  );
  return cuts.slice(1).map((end, index) => bytes.slice(cuts[index], end));
}

seededRuns("arguments round-trip, however the stream is split", 1000, (randomSeed) => {
  const dice = new Dice(randomSeed);
  const requests = dice.list(5, () => dice.list(dice.below(5), () => dice.text("a*$1\r\n\0\xff", 12)));
  expect(parse(chunksOf(requests.map((words) => request(...words)).join(""), dice))).toEqual(requests);
});

seededRuns("random bytes give the same requests and errors, however they are split", 3000, (randomSeed) => {
  const dice = new Dice(randomSeed);
  const pieces = [
    "*",
    "$",
    "*2\r\n",
    "$1\r\n",
    "\r\n",
    "\n",
    "\r",
    "-",
    "0",
    "1",
    "9999999999",
    '"',
    "'",
    "\\",
    " ",
    "\0",
    "a",
  ];
  const bytes = dice.list(30, () => dice.pick(pieces)).join("");
  const isAuthenticated = dice.below(2) === 0;
  expect(parse(chunksOf(bytes, dice), isAuthenticated)).toEqual(parse([bytes], isAuthenticated));
});

test.each([
  ["*1\r\n$67108865\r\n", true, "invalid bulk length: the limit is 64 MiB"],
  ["*1048577\r\n", true, "invalid multibulk length: the limit is 1048576"],
  ["*11\r\n", false, "unauthenticated multibulk length"],
  ["*1\r\n$16385\r\n", false, "unauthenticated bulk length"],
])("%j is refused at its header", (header, isAuthenticated, message) => {
  expect(parse([header], isAuthenticated)).toEqual([message]);
});

test("a request of more than 128 MiB is refused at the header that exceeds the limit", () => {
  const largest = [`$${2 ** 26}\r\n`, "x".repeat(2 ** 26), "\r\n"];
  expect(parse(["*3\r\n", ...largest, ...largest, "$70000\r\n"])).toEqual(["too big request: the limit is 128 MiB"]);
});

test("the longest inline lines of quotes, escapes and spaces are read", () => {
  expect(parse([`"${"\\\\".repeat(32_000)}"\n`])).toEqual([["\\".repeat(32_000)]]);
  expect(parse([`${" ".repeat(65_000)}'\n`])).toEqual(["unbalanced quotes in request"]);
  expect(parse([`'${"\\'".repeat(32_000)}\n`])).toEqual(["unbalanced quotes in request"]);
});
