import { describe, expect, test, vi } from "vitest";
import {
  badProof,
  current,
  entryOf,
  goodProof,
  idOf,
  markedSignatures,
  other,
  stateScene,
} from "./played-neighbors.ts";

const signed = { signatures: markedSignatures };

describe("a forged entry", () => {
  test("a forged entry is neither stored nor forwarded, and the neighbor that passed it on is not blamed", () => {
    const { hear, pass, keys, events, sentTo } = stateScene([current, other], signed);
    hear(current, [entryOf("forged", { proof: badProof }), entryOf("true", { proof: goodProof })]);
    expect(keys()).toEqual([]);
    pass(100);
    expect(keys()).toEqual(["true"]);
    expect(sentTo(other)).toMatchObject([{ key: "true" }]);
    expect(events.filter(({ type }) => type !== "state-known")).toMatchObject([{ entry: { key: "true" } }]);
  });

  test("a forged entry that poses as a roster removes no entry", () => {
    const { hear, pass, keys } = stateScene([current], signed);
    const roster = entryOf("", { kind: "presence", map: "", time: 3_000, value: new Uint8Array() });
    hear(current, [entryOf("ann", { kind: "presence", proof: goodProof }), { ...roster, proof: badProof }]);
    pass(100);
    expect(keys()).toEqual(["ann"]);
    hear(current, [{ ...roster, proof: goodProof }]);
    pass(100);
    expect(keys()).toEqual([]);
  });
});

test("writes are signed later, a few in each turn", () => {
  const signatures = { ...markedSignatures };
  const sign = vi.spyOn(signatures, "sign");
  const { state, now, pass } = stateScene([], { signatures });
  for (let index = 0; index < 1_000; index++) state.set(now, entryOf(`${index}`));
  pass(1);
  expect(sign.mock.calls.length).toBeLessThan(100);
  pass(100);
  expect(sign).toHaveBeenCalledTimes(1_000);
});

test("signing and copies wait until a file is read", () => {
  const signatures = { ...markedSignatures };
  const sign = vi.spyOn(signatures, "sign");
  const scene = stateScene([], { signatures });
  const { state, pass } = scene;
  const copies = () => scene.sent.map(([, message]) => message).filter(({ type }) => type === "copy");
  state.reading(scene.now, true);
  state.restore(scene.now, [entryOf("saved")], true);
  state.neighborUp(scene.now, current);
  state.receive(scene.now, current, { type: "copy-request", scope: "all" });
  pass(100);
  expect([sign.mock.calls, copies()]).toEqual([[], []]);
  state.reading(scene.now, false);
  pass(100);
  expect(copies()).toMatchObject([{ isAll: true, entries: [{ key: "saved", proof: goodProof }] }]);
});

test("maps that differ only in a key have different digests", () => {
  const digestOf = (key: string) => {
    const { state, hear } = stateScene([current]);
    hear(current, [entryOf(key)]);
    return state.digestsFor(current)!.lower;
  };
  expect(digestOf("one")).not.toBe(digestOf("other"));
});

test("a compacted key that a neighbor sends again gets no new tombstone", () => {
  const ann = entryOf("ann", { kind: "presence", origin: idOf(1) });
  const { state, now, hear, pass, keys } = stateScene([current]);
  state.set(now, ann);
  state.set(now, { ...ann, value: undefined });
  expect(keys()).toEqual(["ann"]);
  pass(61_000);
  hear(current, [ann]);
  expect(keys()).toEqual([]);
});
