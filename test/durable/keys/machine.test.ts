import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { KeyMachine } from "../../../src/durable/keys/machine/key-machine.ts";
import { pagesOfStore } from "../../../src/durable/keys/machine/pages.ts";
import { bytesOfKey, keyOfBytes } from "../../../src/durable/keys/machine/tables.ts";
import { DamageError } from "../../../src/durable/storage/damage.ts";
import { fuzz } from "../../../tools/checker/key-machine/fuzz.ts";
import { propertyRuns } from "../../support/seeded.ts";
import { ServedStore } from "./served-store.ts";

const large = JSON.stringify("x".repeat(2_000));

test("a short run of the fuzzer breaks no rule", () => fuzz(1, 100));

test("stored keys sort as JavaScript sorts them, and come back unchanged", () => {
  const unit = fc.constantFrom("\0", "a", "ü", "\ud7ff", "\ue000", "\ufeff", "\uffff", "😀", "\u{10ffff}");
  fc.assert(
    fc.property(fc.array(fc.string({ unit, maxLength: 3 })), (keys) => {
      expect(keys.map(bytesOfKey).sort(Buffer.compare).map(keyOfBytes)).toEqual(keys.toSorted());
    }),
    { numRuns: propertyRuns(100) },
  );
});

test("no statement scans a table or sorts", async () => {
  const { sql } = (await ServedStore.open()).replica.storage;
  const prepare = vi.spyOn(sql, "prepare");
  new KeyMachine(sql);
  const texts = prepare.mock.calls.map(([text]) => text);
  expect(texts.length).toBeGreaterThan(15);
  for (const text of texts) {
    const steps = sql.prepare(`explain query plan ${text}`).all();
    expect(steps.map(({ detail }) => detail).join(), text).not.toMatch(/SCAN|TEMP B-TREE/);
  }
});

test.each([
  ["a value", "update keys set value = x'32' where value_id = 0", "getKey", { key: "small" }],
  ["an expiry", "update keys set expires_at = 1", "listKeys", { prefix: "" }],
  ["the top byte of a version", "update keys set version = version + (1 << 60)", "deleteKey", { key: "small" }],
  ["a large value", "update key_values set value = x'32'", "getKey", { key: "large" }],
  ["the absence of a large value", "delete from key_values", "exportKeys", {}],
  ["a token", "update locks set token = 1", "renewLock", { name: "report", token: 1 }],
  ["the highest version", "update key_stores set highest = 1", "deleteKey", { key: "small" }],
  ["a key", "update keys set key = x'736d616c6d' where value_id = 0", "getKey", { key: "small" }],
  ["the store of a key", "update keys set store = 0 where value_id > 0", "deleteKey", { key: "large" }],
  ["the name of a lock", "update locks set name = x'61'", "renewLock", { name: "report", token: 1 }],
  ["the ID of a store", "update key_stores set store = 8", "deleteKey", { key: "small" }],
] as const)("damage to %s is never served", async (_what, damage, name, args) => {
  const store = await ServedStore.open();
  store.set("small", "1");
  store.set("large", large);
  store.take("report", "ann-1-1");
  store.replica.save();
  store.replica.storage.sql.exec(damage);
  expect(() => store.send(name, args as never)).toThrow(DamageError);
});

test("the keys of a damaged database can be read, and each damaged row is reported once", async () => {
  const store = await ServedStore.open();
  store.fill("k", 6, 0, large);
  store.replica.save();
  const { sql } = store.replica.storage;
  sql.exec("update keys set version = 1 where value_id in (2, 3); delete from key_values where id = 5");
  const onDamage = vi.fn();
  const pages = [...pagesOfStore(sql, store.id, { pageBytes: 1, onDamage })];
  expect(pages.flatMap(({ records }) => records.map(({ key }) => key))).toEqual(["k0", "k3", "k5"]);
  expect(pages[0]!.floor).toBe(store.replica.machine.stateOf(store.id).highest);
  expect(onDamage).toHaveBeenCalledTimes(3);
  expect(() => [...pagesOfStore(sql, store.id)]).toThrow(DamageError);
});

test("a large store is erased in steps", async () => {
  const store = await ServedStore.open();
  store.fill("k", 1_200);
  expect([1, 2, 3].map(() => store.send("erase", { evenRunning: false }).value)).toEqual([true, true, false]);
});
