/** Many peers that name one address, and the restart of the peer there. */
import { expect } from "vitest";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { seededRuns } from "../../../support/seeded.ts";

/** A first peer without contacts, and others that all join through it. */
async function star(size: number, randomSeed: number) {
  const world = new ApiWorld({ randomSeed, bandwidth: "unlimited" });
  const first = world.start(0, []).peer;
  let links = 0;
  first.on("link", () => links++);
  for (let place = 1; place < size; place++) world.start(place, [0]);
  await world.until(Promise.all(world.peers.map((peer) => peer.ready({ atLeast: size }))));
  return { world, first, links };
}

seededRuns("the only contact of 59 joining peers redirects most of them", 2, async (randomSeed) => {
  const { world, first, links } = await star(60, randomSeed);
  expect(links).toBeLessThan(15);
  expect(world.count(["hello"], first)).toBeLessThan(2 * 59);
});

for (const [size, end] of [
  [3, "leaves"],
  [3, "is killed"],
  [30, "leaves"],
] as const) {
  seededRuns(`the first of ${size} peers ${end}, and is back within 5 s of its restart`, 2, async (randomSeed) => {
    const { world, first } = await star(size, randomSeed);
    await world.run(25_000);
    if (end === "leaves") await first.close();
    else world.of(first).crash();
    await world.run(randomSeed % 2 === 0 ? 1_000 : 120_000);
    const { peer } = world.start(0, []);
    await world.run(5_000);
    expect(peer.peers({ where: { status: "alive" } })).toHaveLength(size);
  });
}

seededRuns("the last survivor dials dead peers about once a second", 1, async (randomSeed) => {
  const { world } = await star(20, randomSeed);
  const [survivor, ...others] = world.peers;
  for (const peer of others) world.of(peer).crash();
  await world.run(180_000);
  const before = survivor!.counters().dials!;
  await world.run(60_000);
  expect(survivor!.counters().dials! - before).toBeLessThan(60);
});
