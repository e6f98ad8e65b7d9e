/** Another peer gets the address of a dead one. */
import { expect, test } from "vitest";
import { PeerWorld, type TestPeer } from "../../../support/core/peer-world.ts";

const livingAt = ({ core }: TestPeer) => core.peers().filter(({ status }) => status === "alive").length;

test.each([1, 2, 3, 4, 5])("two deployments with one name stay apart (random seed %i)", (randomSeed) => {
  const world = new PeerWorld(randomSeed);
  const deployment = (count: number) => {
    const first = world.start({ peers: [] });
    return [first, ...Array.from({ length: count - 1 }, () => world.start({ peers: [first.address] }))];
  };
  const [blue, green] = [deployment(8), deployment(2)];
  world.run(20_000);
  const gone = blue.pop()!;
  world.kill(gone);
  world.run(100 * randomSeed ** 2);
  green.push(world.start({ address: gone.address, peers: [green[0]!.address] }));
  world.run(120_000);
  expect([blue.map(livingAt), green.map(livingAt)]).toEqual([blue.map(() => 7), [3, 3, 3]]);
});

test("a new peer is accepted at an address that the user has configured", () => {
  const world = new PeerWorld(1);
  const first = world.start({ peers: [] });
  for (let i = 0; i < 7; i++) world.start({ peers: [first.address] });
  world.run(20_000);
  world.kill(first);
  world.run(3_000);
  world.start({ address: first.address, peers: [] });
  expect(world.agreesWithin(30_000)).toBe(true);
});
