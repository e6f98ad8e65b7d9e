import * as fc from "fast-check";
import { expect, test } from "vitest";
import { PageBudget, pageAfter } from "../../../../src/protocol/core/directory/page.ts";
import type { Address } from "../../../../src/protocol/core/model/address.ts";
import { type PeerId, parsePeerId } from "../../../../src/protocol/core/model/identity.ts";
import {
  type DirectoryEntry,
  type DirectoryPage,
  entryKey,
  pageMax,
} from "../../../../src/protocol/core/model/message.ts";
import { encodeNative } from "../../../../src/protocol/wire/native.ts";
import { idOf } from "../../../support/numbered.ts";
import { directoryEntry } from "../../wire/native-messages.ts";

/** What the wire takes. */
const bodyMaxBytes = 65_536;

function entryOf(id: PeerId | undefined, address: string, tags: Readonly<Record<string, string>> = {}): DirectoryEntry {
  return {
    id,
    address: address as Address,
    dialect: id === undefined ? "classic" : "native",
    status: "alive",
    epoch: 1,
    incarnation: 1,
    forMs: 1,
    seenAgoMs: 1,
    rttMs: 1,
    tags,
    secrets: [],
  };
}

/** All pages, as a stranger reads them; each is one that the wire takes. */
function readAll(entries: readonly DirectoryEntry[]): DirectoryPage[] {
  const pages: DirectoryPage[] = [];
  let after = "";
  for (;;) {
    const page = pageAfter(entries, after, (one) => one);
    expect(encodeNative(page).length).toBeLessThanOrEqual(5 + bodyMaxBytes);
    pages.push(page);
    if (page.isLast) return pages;
    expect(page.entries.length).toBeGreaterThan(0);
    after = entryKey(page.entries.at(-1)!);
  }
}

test("pages have at most 128 entries, are sorted, and omit no peer", () => {
  const shuffled = Array.from({ length: 1_000 }, (_, i) => entryOf(idOf((i * 617) % 1_000), "10.0.0.1:5000"));
  const pages = readAll(shuffled);
  expect(pages.map(({ entries }) => entries.length)).toEqual([...Array(7).fill(pageMax), 1_000 - 7 * pageMax]);
  expect(pages.flatMap(({ entries }) => entries.map(({ id }) => id))).toEqual(
    Array.from({ length: 1_000 }, (_, i) => idOf(i)),
  );
});

test("an exactly full page is the last one if no entry follows", () => {
  const entries = Array.from({ length: pageMax }, (_, i) => entryOf(idOf(i), "10.0.0.1:5000"));
  expect(pageAfter(entries, "", (one) => one).isLast).toBe(true);
  expect(pageAfter([...entries, entryOf(idOf(pageMax), "10.0.0.1:5000")], "", (one) => one).isLast).toBe(false);
  expect(pageAfter(entries, idOf(pageMax), (one) => one)).toEqual({
    type: "directory-page",
    isLast: true,
    entries: [],
  });
  expect(pageAfter([], "", (one) => one)).toEqual({ type: "directory-page", isLast: true, entries: [] });
});

test("maximum-size tags shorten pages, so that none exceeds the frame limit", () => {
  for (const letter of ["x", "é", "漢", "💬"]) {
    const value = letter.repeat(Math.floor(250 / Buffer.byteLength(letter)));
    const tags = { a: value, b: value, c: value, d: value };
    const pages = readAll(
      Array.from({ length: 300 }, (_, i) => entryOf(idOf(i), `${"n".repeat(60)}.example:65535`, tags)),
    );
    expect(pages.length).toBeGreaterThan(3);
    expect(pages.length).toBeLessThan(30);
    expect(new Set(pages.flatMap(({ entries }) => entries.map(entryKey))).size).toBe(300);
  }
});

test("classic peers are listed last, sorted by address", () => {
  const entries = [
    entryOf(undefined, "10.0.0.9:1"),
    entryOf(idOf(2 ** 40), "10.0.0.2:1"),
    entryOf(undefined, "10.0.0.10:1"),
    entryOf(parsePeerId("f".repeat(32)), "10.0.0.3:1"),
  ];
  const { entries: told } = pageAfter(entries, "", (one) => one);
  expect(told.map(({ address }) => address)).toEqual(["10.0.0.2:1", "10.0.0.3:1", "10.0.0.10:1", "10.0.0.9:1"]);
});

test("a page starts after the requested key, whether or not that key is in the member list", async () => {
  await fc.assert(
    fc.property(
      fc.uniqueArray(directoryEntry, { selector: entryKey, maxLength: 40 }),
      fc.string(),
      (entries, after) => {
        const { entries: told, isLast } = pageAfter(entries, after, (one) => one);
        const keys = entries
          .map(entryKey)
          .filter((key) => key > after)
          .sort();
        expect(told.map(entryKey)).toEqual(keys.slice(0, told.length));
        expect(isLast).toBe(told.length === keys.length);
        expect(told.length > 0 || isLast).toBe(true);
      },
    ),
  );
});

/** How many of these simultaneous queries are answered. */
function answered(budget: PageBudget, now: number, entries: number): number {
  let count = 0;
  while (count < 10_000 && budget.take(now, entries)) count++;
  return count;
}

test("the rate limit allows all pages of 10,000 peers at once, and refills over time", () => {
  const budget = new PageBudget();
  const now = 1_700_000_000_000;
  expect(answered(budget, now, 10_000)).toBeGreaterThanOrEqual(Math.ceil(10_000 / 128));
  expect(answered(budget, now, 10_000)).toBe(0);
  expect(answered(budget, now + 100, 10_000)).toBeLessThan(12);
  expect(answered(budget, now + 60_000, 10_000)).toBe(answered(new PageBudget(), now, 10_000));
});

test("the rate limit allows paging the largest member list, but stops a query flood against the smallest", () => {
  const now = 1_700_000_000_000;
  expect(answered(new PageBudget(), now, 250_000)).toBeGreaterThan(0);
  expect(answered(new PageBudget(), now, 1)).toBeLessThanOrEqual(500);
});

test("setting the clock back neither fills nor drains the rate limit for pages", () => {
  const budget = new PageBudget();
  expect(answered(budget, 1_000_000, 10_000)).toBeGreaterThan(0);
  expect(answered(budget, 500_000, 10_000)).toBe(0);
  expect(answered(budget, 502_000, 10_000)).toBeGreaterThan(0);
});
