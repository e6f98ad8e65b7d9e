/** `addBulk` stores all of its jobs or none, also if a process crashes between its pages. */
import { expect, test } from "vitest";
import { jobsOf, virtualWorld } from "./virtual-world.ts";

/** Five of these fill a page. */
const large = "x".repeat(50_000);

test.each(["leader", "producer"])("a crash of the %s at any moment leaves all jobs or none", async (victim) => {
  const outcomes = new Set<number>();
  for (let afterMs = 0; afterMs <= 60; afterMs += 4) {
    const { network, until, cluster } = await virtualWorld(afterMs + 1);
    const { replicas, client, queue } = await cluster();
    const adding = queue.addBulk(jobsOf(22, large));
    adding.catch(() => {});
    await network.advance(afterMs);
    network.crash(victim === "leader" ? replicas[0].peer : client.peer);
    if (victim === "leader") expect(new Set((await until(adding)).map(({ id }) => id)).size).toBe(22);
    await network.advance(10_000);
    outcomes.add(await until(replicas[1].queue().getWaitingCount()));
  }
  expect(outcomes).toEqual(new Set(victim === "leader" ? [22] : [0, 22]));
});
