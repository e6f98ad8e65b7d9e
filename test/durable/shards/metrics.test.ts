import { Registry } from "prom-client";
import { expect, test } from "vitest";
import { openShards } from "../../../src/durable/shards/index.ts";
import { createPeer } from "../../../src/index.ts";
import { registerMetrics } from "../../../src/operate/admin/index.ts";
import { closedAtEnd } from "../../support/cleanup.ts";

test("a host's metrics count open shards, moves and failed opens, and outlast it", async () => {
  const peer = closedAtEnd(await createPeer());
  const registry = new Registry();
  registerMetrics(peer, registry);
  const read = async () => (await registry.metrics()).split("\n").filter((line) => line.startsWith("hearsay_shard"));
  expect(await read()).toEqual([]);
  let tries = 0;
  const open = () => (++tries === 1 ? JSON.parse("{") : { answer: () => "" });
  const rooms = openShards(peer, "rooms", { count: 1, atLeast: 1 });
  const withdraw = rooms.host(open, { onError() {} });
  await rooms.request("room-7");
  expect(await read()).toContain('hearsay_shards_open{shards="rooms"} 1');
  await withdraw();
  expect(await read()).toEqual([
    'hearsay_shards_open{shards="rooms"} 0',
    'hearsay_shard_moves_total{shards="rooms"} 1',
    'hearsay_shard_failed_opens_total{shards="rooms"} 1',
    'hearsay_shard_failed_writes_total{shards="rooms"} 0',
  ]);
});
