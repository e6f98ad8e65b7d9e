/** Copies for peers on the publisher's machine do not use its uplink. */

import { expect, test, vi } from "vitest";
import { isSameHost, parseAddress } from "../../../../src/protocol/core/model/address.ts";
import { settled, upTo } from "./streams.ts";

// Each simulated peer has its own IP, so a test says which of them share a machine.
vi.mock("../../../../src/protocol/core/model/address.ts", async (original) => {
  const real = await original();
  return { ...real, isSameHost: vi.fn(real.isSameHost) };
});

test.each([
  ["10.0.0.1:5000", "10.0.0.1:5001", true],
  ["127.0.0.1:5000", "[::1]:5001", true],
  ["api.example:5000", "api.example:5001", true],
  ["10.0.0.1:5000", "10.0.0.11:5000", false],
  ["127.0.0.1:5000", "10.0.0.1:5000", false],
])("whether %s and %s share a machine: %s", (one, other, wanted) => {
  expect(isSameHost(parseAddress(one), parseAddress(other))).toBe(wanted);
});

test.each([
  { remote: 0, usesTrees: false },
  { remote: 10, usesTrees: false },
  { remote: 11, usesTrees: true },
])("after 15 readers stall together, $remote of them on other machines: trees $usesTrees", async (scene) => {
  const { world, publisher } = await settled(16);
  const readers = world.peers.filter((peer) => peer !== publisher);
  const remote = readers.slice(0, scene.remote).map(({ address }) => address);
  vi.mocked(isSameHost).mockImplementation((_own, other) => !remote.includes(other));
  const reads = readers.map((peer) => world.read(peer));
  await world.run(1_000);
  for (const peer of readers) world.of(peer).process.freeze();
  void world.publish(publisher, "news", { bytes: 40_000 });
  await world.run(700);
  for (const peer of readers) world.of(peer).process.thaw();
  await world.run(100);
  await world.stream(publisher, 5, 100);
  await world.run(2_000);
  expect(world.count(["gossip"]) > 0).toBe(scene.usesTrees);
  for (const { got } of reads) expect(got).toEqual(upTo(6));
});
