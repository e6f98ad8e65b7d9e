import { describe, expect, test } from "vitest";
import type { DirectoryEntryAnswer } from "../../src/operate/http/schemas.ts";
import { rowsOf, type SortKey, type TableSettings } from "../../web/dashboard/directory-rows.ts";

const entry = (name: string, change: Partial<DirectoryEntryAnswer> = {}): DirectoryEntryAnswer => ({
  id: null,
  name,
  address: "10.0.0.1:9000",
  dialect: "native",
  status: "alive",
  epoch: 1,
  incarnation: 0,
  tags: {},
  since: 0,
  seenAt: null,
  rttMs: null,
  isSelf: false,
  ...change,
});
const all = [
  entry("p10", { tags: { zone: "eu" }, rttMs: 3, since: 5 }),
  entry("p2", { status: "dead", address: "10.0.0.2:9000", tags: { zone: "us" }, since: 9 }),
  entry("p1", { status: "suspect", rttMs: 1, since: 7, tags: { leader: "" } }),
];
const everything: TableSettings = {
  text: "",
  statuses: new Set(["alive", "suspect", "dead", "left"]),
  sort: "name",
  isDescending: false,
};
const names = (change: Partial<TableSettings>) => rowsOf(all, { ...everything, ...change }).map(({ name }) => name);

describe("the rows of the member list", () => {
  test("can be searched by name, address and tag, and must match all words", () => {
    expect(names({ text: "p1" })).toEqual(["p1", "p10"]);
    expect(names({ text: "10.0.0.2" })).toEqual(["p2"]);
    expect(names({ text: "ZONE=e" })).toEqual(["p10"]);
    expect(names({ text: "zone p2" })).toEqual(["p2"]);
    expect(names({ text: "leader" })).toEqual(["p1"]);
    expect(names({ text: "nobody" })).toEqual([]);
  });

  test("can be searched by zone", () => {
    const zoned = [entry("p1", { zone: "EU-1a" }), entry("p2", { zone: "us-1a" }), entry("p3")];
    expect(rowsOf(zoned, { ...everything, text: "eu-1" }).map(({ name }) => name)).toEqual(["p1"]);
  });

  test("can be searched by elected task", () => {
    const rows = rowsOf([entry("p1"), entry("p2", { tasks: ["Backup"] })], { ...everything, text: "backup" });
    expect(rows.map(({ name }) => name)).toEqual(["p2"]);
  });

  test("can be filtered by status", () => {
    expect(names({ statuses: new Set(["dead", "left"]) })).toEqual(["p2"]);
    expect(names({ statuses: new Set() })).toEqual([]);
  });

  test("list live peers first when sorted by name, in either direction", () => {
    expect(names({})).toEqual(["p1", "p10", "p2"]);
    expect(names({ isDescending: true })).toEqual(["p10", "p1", "p2"]);
    expect(rowsOf([entry("p10"), entry("p2")], everything).map(({ name }) => name)).toEqual(["p2", "p10"]);
  });

  test.each<[SortKey, string[]]>([
    ["status", ["p1", "p2", "p10"]],
    ["since", ["p2", "p1", "p10"]],
    ["rtt", ["p1", "p10", "p2"]],
    ["tags", ["p1", "p10", "p2"]],
  ])("sort by %s in both directions, with numbers in numeric order", (sort, expected) => {
    expect(names({ sort })).toEqual(expected);
    expect(names({ sort, isDescending: true })).toEqual([...expected].reverse());
  });
});
