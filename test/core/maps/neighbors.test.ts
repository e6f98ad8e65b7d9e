import { describe, expect, test, vi } from "vitest";
import {
  badProof,
  current,
  entryOf,
  goodProof,
  idOf,
  legacy,
  markedSignatures,
  stateScene,
} from "./played-neighbors.js";

const signed = { signatures: markedSignatures };

describe("a forged entry", () => {
  test.each([
    ["this release, which may not have checked it, stays", current, []],
    ["0.2, which checks all, is blamed", legacy, [{ type: "misbehaved", neighbor: legacy }]],
  ])("a forged entry is neither stored nor forwarded; a neighbor of %s", (_what, from, blamed) => {
    const { hear, pass, keys, events, sentTo } = stateScene([current, legacy], signed);
    hear(from, [entryOf("forged", { proof: badProof }), entryOf("true", { proof: goodProof })]);
    expect(keys()).toEqual([]);
    pass(100);
    expect(keys()).toEqual(["true"]);
    expect([...sentTo(current), ...sentTo(legacy)]).toMatchObject([{ key: "true" }]);
    expect(events.filter(({ type }) => type === "misbehaved")).toEqual(blamed);
  });

  test("a forged entry in its sender's own name does not reach 0.2, which would hang up", () => {
    const { hear, pass, sentTo } = stateScene([current, legacy], signed);
    const origin = current.contact.id;
    hear(current, [entryOf("forged", { origin, proof: badProof }), entryOf("true", { origin, proof: goodProof })]);
    pass(100);
    expect(sentTo(legacy)).toMatchObject([{ key: "true" }]);
  });

  test("a forged entry that poses as a roster removes nobody", () => {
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

test("maps that differ only in a key have different digests, except towards 0.2", () => {
  const sums = (key: string) => {
    const { state, hear } = stateScene([current, legacy]);
    hear(current, [entryOf(key)]);
    return [current, legacy].map((neighbor) => state.digestsFor(neighbor)!.lower);
  };
  expect(sums("one")[0]).not.toBe(sums("other")[0]);
  expect(sums("one")[1]).toBe(sums("other")[1]);
});

describe("an untracked key", () => {
  const ann = entryOf("ann", { kind: "presence", origin: idOf(1) });
  function untracked(...neighbors: (typeof current)[]) {
    const scene = stateScene(neighbors);
    scene.state.set(scene.now, ann);
    scene.state.set(scene.now, { ...ann, value: undefined });
    scene.pass(61_000);
    return scene;
  }

  test("an untracked key keeps its tombstone until an hour after the last neighbor of 0.2", () => {
    const { state, now, pass, keys } = untracked(legacy);
    state.neighborDown(now, legacy);
    pass(3_500_000);
    expect(keys()).toEqual(["ann"]);
    pass(200_000);
    expect(keys()).toEqual([]);
  });

  test("an untracked key gets a new tombstone only if 0.2 still has it, which gets no roster", () => {
    const { state, now, hear, pass, keys, sentTo } = untracked(current);
    hear(current, [ann]);
    expect(keys()).toEqual([]);
    state.neighborUp(now, legacy);
    hear(legacy, [ann]);
    pass(100);
    expect(sentTo(legacy)).toMatchObject([{ key: "ann", value: undefined }]);
  });
});
