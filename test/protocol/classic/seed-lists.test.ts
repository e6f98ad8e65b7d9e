/** Which seeds a classic peer asks, when, and what it keeps of their lists. */
import { expect, test } from "vitest";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import { listing, others, own, ScriptedPeer, seeds } from "./scripted-peer.ts";

const [first, second] = others as [Address, Address];
const seed = seeds[0]!;

test.each([
  [1, 1],
  [2, 2],
  [3, 2],
  [4, 3],
  [5, 3],
])("of %i seeds, a peer registers with %i", (count, majority) => {
  const peer = new ScriptedPeer().join(...Array(count).fill(listing()));
  peer.run(60_000);
  expect(new Set(peer.calls.map(({ to }) => to)).size).toBe(majority);
});

test.each([0, 1, 2])("with seed %i of three down, a peer registers with both others at once", (down) => {
  const peer = new ScriptedPeer().join(...[0, 1, 2].map((index) => (index === down ? "refused" : listing())));
  const listed = peer.eventsOf("listed").map((event) => event.seed);
  expect(listed.sort()).toEqual(seeds.slice(0, 3).toSpliced(down, 1));
});

test("a dead neighbor leaves the remembered list of every seed, also of one that can't send a newer list", () => {
  const peer = new ScriptedPeer().join(listing(first, second), listing(first, second));
  for (const address of [...seeds, first]) peer.conduct.set(address, "refused");
  peer.run(40_000);
  expect(peer.eventsOf("dead")).toMatchObject([{ peer: first }]);
  expect(peer.core.candidates()).toEqual([second]);
  // It is asked once more, in case it was only cut off.
  const dialed = peer.dialTimes(first).length;
  peer.run(600_000);
  expect(peer.dialTimes(first).length).toBeLessThanOrEqual(dialed + 1);
});

test("a seed that has answered is retried promptly after its next failure, however long it was down before", () => {
  const peer = new ScriptedPeer().join("refused");
  peer.run(60_000);
  expect(peer.eventsOf("seed-failed").at(-1)!.retryInMs).toBeGreaterThan(5_000);
  peer.conduct.set(seed, listing());
  peer.runTo(80_000);
  peer.conduct.set(seed, "refused");
  peer.runTo(100_000);
  expect(peer.eventsOf("seed-failed").find(({ at }) => at > 80_000)!.retryInMs).toBeLessThanOrEqual(500);
});

test("only the first peer of a network renews within a second, to find those that started with it", () => {
  const [alone, later] = [listing(), listing(first)].map((conduct) => new ScriptedPeer().join(conduct));
  for (const peer of [alone!, later!]) peer.run(5_000);
  expect(alone!.dialTimes(seed)).toEqual([0, expect.toSatisfy((at) => at <= 1_000)]);
  expect(later!.dialTimes(seed)).toEqual([0]);
});

test("a peer does not take the end of a list for its own address if the port differs", () => {
  const peer = new ScriptedPeer().join(() => ({ type: "peer-list", peers: ["10.2.0.1:7000" as Address] }));
  expect(peer.core.own).toBeUndefined();
  peer.conduct.set(seed, listing());
  peer.run(20_000);
  expect(peer.core.own).toBe(own);
});
