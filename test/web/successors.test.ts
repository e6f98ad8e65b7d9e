/** Which dead peers the dashboard counts as replaced. */
import { expect, test } from "vitest";
import type { DirectoryEntryAnswer, OverviewAnswer } from "../../src/operate/http/schemas.ts";
import { successorsOf } from "../../web/dashboard/successors.ts";

type Traits = Partial<DirectoryEntryAnswer>;

let port = 1;
const alive = (id: string, epoch: number, traits: Traits = {}) =>
  ({
    id,
    name: null,
    address: `10.0.0.1:${port++}`,
    status: "alive",
    epoch,
    since: epoch,
    tags: {},
    ...traits,
  }) as DirectoryEntryAnswer;
const dead = (id: string, epoch: number, since: number, traits: Traits = {}) =>
  alive(id, epoch, { status: "dead", since, ...traits });
const replaced = (entries: DirectoryEntryAnswer[], overview?: object) =>
  Object.fromEntries(
    [...successorsOf(entries, { peers: [], changes: [], ...overview } as unknown as OverviewAnswer)].map(
      ([id, next]) => [id, next.id],
    ),
  );
const elsewhere = { address: "10.0.0.2:1" };

test.each<[string, Traits, Traits, boolean]>([
  ["its address", { ...elsewhere, tags: { build: "1" } }, elsewhere, true],
  ["its stable name", { stableName: "a" }, { ...elsewhere, stableName: "a" }, true],
  ["its name", { tags: { name: "a", pod: "1" } }, { ...elsewhere, tags: { name: "a" } }, true],
  ["its machine and tags", { tags: { a: "1", b: "2" } }, { tags: { b: "2", a: "1" } }, true],
  ["another name", { tags: { name: "a" } }, { tags: { name: "b" } }, false],
  ["another machine, and no name", {}, elsewhere, false],
  ["other tags", { tags: { role: "web" } }, {}, false],
  ["the role of an observer", {}, { isObserver: true }, false],
  ["a place in a local network", { name: "p1" }, { name: "p2" }, false],
])("a dead peer and a later process with %s", (_what, before, after, isReplaced) => {
  expect(replaced([dead("old", 1, 100, before), alive("new", 200, after)])).toEqual(isReplaced ? { old: "new" } : {});
});

test("a process that ran beside the dead one does not replace it, and a new one replaces only one", () => {
  expect(replaced([dead("a", 1, 100), alive("sibling", 2)])).toEqual({});
  expect(Object.values(replaced([dead("a", 1, 100), dead("b", 2, 101), alive("new", 200)]))).toEqual(["new"]);
});

test("of a process that keeps crashing, only the last one is not replaced", () => {
  expect(replaced([dead("a", 1, 100), dead("b", 110, 200), dead("c", 210, 300)])).toEqual({ a: "b", b: "c" });
});

test("a successor may start before the death is declared, but does not replace a frozen process", () => {
  const entries = [dead("old", 1, 500), alive("new", 200)];
  const changes = [{ type: "suspect", peer: "old", at: 100 }];
  expect(replaced(entries, { changes })).toEqual({ old: "new" });
  expect(replaced(entries, { changes, peers: [{ id: "old", port: "open" }] })).toEqual({});
});
