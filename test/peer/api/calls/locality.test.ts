import { expect, test } from "vitest";
import { ApiWorld } from "../../../support/api/api-world.ts";

/** A caller, and replicas of which every second one is `farMs` away in each direction. Each answers one request at a time. */
async function regions(count, farMs, workMs) {
  const world = new ApiWorld({ bandwidth: "unlimited" });
  const caller = world.add();
  const replicas = Array.from({ length: count }, () => world.add());
  const far = new Set(replicas.filter((_peer, index) => index % 2 === 1).map(({ address }) => address));
  world.network.setLatencyDraw((_random, from, to) => (far.has(from) === far.has(to) ? 1 : farMs));
  for (const peer of replicas) {
    let previous = Promise.resolve();
    peer.answer("price", () => (previous = previous.then(async () => void (await world.sleep(workMs)))));
  }
  await world.run(5_000);
  const ask = () => caller.request("price").then(({ peer }) => peer.address);
  const farCount = (addresses) => addresses.filter((address) => far.has(address)).length;
  const inTurn = async (times) => {
    const addresses = [];
    while (addresses.length < times) addresses.push(await world.until(ask()));
    return addresses;
  };
  return { world, ask, farCount, inTurn };
}

test.each([4, 10])("requests are spread over only the nearer half of %i replicas", async (count) => {
  const { inTurn, farCount } = await regions(count, 75, 60);
  const addresses = await inTurn(100);
  expect(farCount(addresses)).toBeLessThanOrEqual(20);
  expect(new Set(addresses.filter((address) => farCount([address]) === 0)).size).toBe(count / 2);
});

test("distant replicas get requests once the nearby ones are at capacity", async () => {
  const { world, ask, inTurn, farCount } = await regions(4, 75, 100);
  await inTurn(10);
  expect(farCount(await world.until(Promise.all(Array.from({ length: 40 }, ask))))).toBeGreaterThan(15);
});

test("replicas in one region share the requests", async () => {
  const { inTurn, farCount } = await regions(4, 4, 1);
  expect(farCount(await inTurn(100))).toBeGreaterThan(35);
});
