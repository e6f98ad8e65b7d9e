import { expect, test } from "vitest";
import { keysMax } from "../../src/protocol/core/maps/store.ts";
import { entryOf, stateScene } from "../protocol/core/maps/played-neighbors.ts";

test("a peer with the maximum number of keys refuses a new key until one is deleted", () => {
  const { state, now } = stateScene([]);
  for (let index = 0; index < keysMax; index++) state.set(now, entryOf(`${index}`));
  expect(state.set(now, entryOf("new"))).toBe("keys");
  state.set(now, entryOf("0", { value: undefined }));
  expect(state.set(now, entryOf("new"))).toBeUndefined();
});
