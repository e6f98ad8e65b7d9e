import { expect, test } from "vitest";
import { madeNetwork } from "./made-network.ts";

test.each([
  { links: 20, expected: 20 },
  { links: 100, expected: 45 },
])("ten generated peers that are asked for $links links have $expected", ({ links, expected }) => {
  expect(madeNetwork({ peers: 10, links, messageEveryMs: 1_000 }).counters()).toMatchObject({ links: expected });
});
