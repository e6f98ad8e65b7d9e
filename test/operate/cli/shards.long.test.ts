/** `hearsay shards` of the built command line. */
import { expect, test } from "vitest";
import { openShards } from "../../../src/durable/shards/index.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { Workshop } from "./running.ts";

const listen = { host: "127.0.0.1" };

test("hearsay shards lists the hosts, and names the one that answers the calls of a key", async () => {
  const first = await startTestPeer({ listen, tags: { name: "odd\x1b[2J" } });
  const second = await startTestPeer({ listen, peers: [first.address] });
  const workshop = new Workshop();
  const run = (...words: string[]) => workshop.run(["shards", ...words, "--peer", first.address]).result();
  const [rooms] = [first, second].map((peer) => {
    const shards = openShards(peer, "rooms", { count: 4 });
    shards.host(() => ({ answer: () => peer.address }));
    return shards;
  });
  const broken = openShards(second, "broken", { count: 1 });
  broken.host(() => Promise.reject(new Error("no database")), { onError() {} });
  await expect.poll(() => rooms!.placement().map(({ shards }) => shards.length)).toEqual([2, 2]);
  const [shard, address] = [rooms!.shardOf("room-7"), (await rooms!.request("room-7")).text()];

  const table = await run();
  expect(table.stdout).toMatch(/^ *name +count +host +state +shards\n *broken +1 .*\n *rooms +4 .*\n *rooms +4 .*\n$/);
  expect(table.stdout).toContain(`odd\\x1b[2J (${first.address})`);
  expect([table.code, table.stderr]).toEqual([0, expect.stringContaining("no database")]);
  expect((await run("rooms", "room-7")).stdout).toMatch(
    new RegExp(`^"room-7" is in shard ${shard} of 4, on .*${address}\\)?\n$`),
  );
  expect(JSON.parse((await run("rooms", "room-7", "--json")).stdout)).toMatchObject({
    name: "rooms",
    key: "room-7",
    shard,
    peer: address,
    state: "answering",
  });
  expect(await run("halls")).toMatchObject({ code: 7, stderr: expect.stringContaining('"broken", "rooms"') });
  expect(await run("rooms", "k".repeat(1_025))).toMatchObject({ code: 2, stderr: expect.stringContaining("1024") });
});

test("hearsay shards says why the shard of a key has no host", async () => {
  const peer = await startTestPeer({ listen });
  const rooms = openShards(peer, "rooms", { count: 1, atLeast: 2 });
  rooms.host(() => {}, { onError() {} });
  await expect.poll(() => rooms.placement()).toHaveLength(1);
  const { code, stderr } = await new Workshop().run(["shards", "rooms", "a", "--peer", peer.address]).result();
  expect([code, stderr]).toEqual([7, expect.stringMatching(/fewer than 2 hosts.*runs on no host/s)]);
});
