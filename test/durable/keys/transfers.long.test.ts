import { expect, test } from "vitest";
import { deployment, threeMachines } from "./support.ts";

test("a replica that leads after an absence fetches several pages of the keys that it has missed", async () => {
  const { network, peers, open, until, start, leader, contentOf } = await deployment(threeMachines);
  const keys = await open(peers[0]!);
  await until(keys.set("early", 1));
  await network.advance(1_000);
  network.crash(peers[2]!);
  await until(Promise.all(Array.from({ length: 8 }, (_, index) => keys.set(`k${index}`, "x".repeat(100_000)))));
  for (const peer of peers.slice(0, 2)) network.crash(peer);
  const outdated = start("c");
  const again = await open(outdated);
  await network.advance(10_000);
  start("a");
  expect(Object.keys(await contentOf(again, { waitMs: 10_000 }))).toHaveLength(9);
  expect(leader()).toBe(outdated);
});
