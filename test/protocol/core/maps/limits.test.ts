import { describe, expect, test } from "vitest";
import { keysMax } from "../../../../src/protocol/core/maps/store.ts";
import { tombstoneAgeMs } from "../../../../src/protocol/core/maps/tombstones.ts";
import type { Entry } from "../../../../src/protocol/core/model/message.ts";
import { current, entryOf, stateScene } from "./played-neighbors.ts";

const many = (count: number, fields: Partial<Entry>) =>
  Array.from({ length: count }, (_, index) => entryOf(`${index}`, fields));

test("at 512 MiB a peer refuses its own writes, but not deletes, files or the last writes of others", () => {
  const { state, now, hear } = stateScene([current]);
  // The core leaves the size of one value to its callers.
  const value = new Uint8Array(2 ** 20);
  expect(
    many(513, { value })
      .map((entry) => state.set(now, entry))
      .indexOf("bytes"),
  ).toBe(512);
  expect(state.set(now, entryOf("0", { value }))).toBeUndefined();
  expect(state.set(now, entryOf("1", { value: undefined }))).toBeUndefined();
  expect(state.set(now, entryOf("new", { value }))).toBeUndefined();
  hear(current, many(600, { map: "theirs", value }));
  expect([...state.replica.store.of("latest", "theirs")]).toHaveLength(512);
  state.restore(now, [entryOf("saved")], true);
  expect(state.replica.store.latest("map", "saved")).toBeDefined();
});

test("only keys with a value count towards the limit of keys", () => {
  const { state, now } = stateScene([]);
  const count = keysMax / 1_000;
  const refusal = () => state.replica.store.exceeded(new Uint8Array(), undefined, count / keysMax);
  for (const entry of many(count, {})) state.set(now, entry);
  expect(refusal()).toBe("keys");
  state.set(now, entryOf("0", { value: undefined }));
  expect(refusal()).toBeUndefined();
});

describe("an old delete", () => {
  const deleted = entryOf("old", { value: undefined });
  function crowdedOut(kind: Entry["kind"]) {
    const scene = stateScene([current]);
    scene.hear(current, [deleted]);
    scene.now += 2 * tombstoneAgeMs;
    scene.hear(current, many(10_000, { kind, time: scene.now, value: undefined }));
    scene.pass(61_000);
    return { ...scene, isKept: () => scene.state.replica.store.get(deleted) !== undefined };
  }

  test("an old tombstone is not pushed out by users who come and go", () => {
    expect(crowdedOut("presence").isKept()).toBe(true);
  });

  test("a dropped tombstone is accepted again once there is capacity, so that neighbors converge", () => {
    const { hear, pass, now, isKept } = crowdedOut("latest");
    hear(current, [deleted]);
    expect(isKept()).toBe(false);
    hear(current, many(10, { time: now }));
    pass(61_000);
    hear(current, [deleted]);
    expect(isKept()).toBe(true);
  });
});
