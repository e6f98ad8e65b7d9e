import { expect, test } from "vitest";
import { deployment, threeMachines } from "./support.ts";

test("a replica that was away answers with the large keys that it has missed, once a second one is back", async () => {
  const { network, peers, open, until, start, contentOf } = await deployment(threeMachines);
  const keys = await open(peers[0]!);
  await until(keys.set("early", 1));
  await network.advance(1_000);
  network.crash(peers[2]!);
  await until(Promise.all(Array.from({ length: 8 }, (_, index) => keys.set(`k${index}`, "x".repeat(100_000)))));
  for (const peer of peers.slice(0, 2)) network.crash(peer);
  const again = await open(start("c"));
  await network.advance(10_000);
  start("a");
  expect(Object.keys(await contentOf(again, { waitMs: 10_000 }))).toHaveLength(9);
});
