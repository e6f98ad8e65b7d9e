/** The endpoint counts only the shards that run, and says why others don't. */
import { expect, test } from "vitest";
import { openShards } from "../../../src/durable/shards/index.ts";
import { shardKeySchema, shardsSchema } from "../../../src/operate/http/schemas.ts";
import { locateKey, shardSetsOf } from "../../../src/operate/http/shards.ts";
import { json, peerScene } from "./endpoints.ts";

const entry = (id: string, value: unknown, isDead = false) => ({
  map: "hearsay/shards/rooms",
  text: JSON.stringify(value),
  writer: { id, name: null, address: "" },
  isDead,
});

test("a frozen host's shards don't run, and its set stays listed after it has been declared dead", async () => {
  const { get, second } = await peerScene();
  const sets = async () => shardsSchema.parse(await json(await get("/api/v1/shards"))).sets;
  openShards(second.peer, "rooms", { count: 64 }).host(() => {});
  await expect.poll(sets).toMatchObject([{ name: "rooms", running: 64, hosts: [{ state: "answering" }] }]);
  const { topics } = await json(await get("/api/v1/topics"));
  for (const listed of [topics, second.peer.ownTopics()])
    expect(listed).toMatchObject([{ topic: "hearsay/shards/rooms" }]);
  second.watch.freeze();
  await expect.poll(sets).toMatchObject([{ count: 64, running: 0, hosts: [{ listed: 64 }] }]);
  second.crash();
  await expect.poll(sets).toMatchObject([{ count: 64, running: 0, hosts: [{ state: "dead" }] }]);
});

test("the host that is named for a key is the one that answers its calls", async () => {
  const { get, first, second } = await peerScene();
  const [rooms] = [first, second].map(({ peer }) => {
    const shards = openShards(peer, "rooms/a b", { count: 8 });
    shards.host(() => ({ answer: () => peer.id }));
    return shards;
  });
  const ask = (name: string, key: string) => get(`/api/v1/shards/key?${new URLSearchParams({ name, key })}`);
  const listed = async () => shardsSchema.parse(await json(await get("/api/v1/shards"))).sets[0]?.hosts;
  await expect.poll(listed).toMatchObject([{ listed: 4 }, { listed: 4 }]);
  for (const key of ["", "room-1", "room-2", "room-3", "a&b=ü/😀"]) {
    const { shard, hosts } = shardKeySchema.parse(await json(await ask("rooms/a b", key))).sets[0]!;
    const answer = await rooms!.request(key);
    expect([shard, hosts.map(({ peer }) => peer.id)]).toEqual([rooms!.shardOf(key), [answer.text()]]);
  }
  const refusals = [ask("halls", "a"), ask("rooms/a b", "k".repeat(1_025)), get("/api/v1/shards/key?name=rooms")];
  expect((await Promise.all(refusals)).map(({ status }) => status)).toEqual([404, 400, 400]);
});

test("a silent host is named only for the shards that have not moved away from it", () => {
  const setWith = (shards: string) =>
    shardSetsOf([entry("a", { count: 1, shards: "0" }), entry("b", { count: 1, shards })], new Set(["a"]))[0]!;
  expect(locateKey(setWith(""), "room").hosts).toMatchObject([{ peer: { id: "a" }, state: "silent" }]);
  expect(locateKey(setWith("0"), "room").hosts).toMatchObject([{ peer: { id: "b" }, state: "answering" }]);
  expect(setWith("0").hosts[0]).toMatchObject({ state: "silent", shards: "", listed: 0 });
});

test("neither a silent host's shards nor those that are tried again count as running", () => {
  const entries = [
    entry("a", { count: 8, shards: "0-3" }),
    entry("b", { count: 8, shards: "4,5-7", retrying: 1, trouble: "why" }),
  ];
  expect(shardSetsOf(entries, new Set(["a"]))).toMatchObject([
    {
      running: 3,
      hosts: [
        { state: "silent", listed: 4, running: 0 },
        { running: 3, trouble: "why" },
      ],
    },
  ]);
});

test("a dead host is listed only until its shards have been taken over", () => {
  const hostsWith = (shards: string) =>
    shardSetsOf([entry("a", { count: 4, shards: "0-1" }, true), entry("b", { count: 4, shards })], new Set())[0]!.hosts;
  expect([hostsWith("1-3").length, hostsWith("0-3").length]).toEqual([2, 1]);
});

test("foreign entries are skipped, and forged ranges are cut to the count", () => {
  const foreign = ["text", null, { count: 1e9, shards: "0" }, { count: 4, shards: "<b>" }];
  expect(
    shardSetsOf(
      foreign.map((value) => entry("a", value)),
      new Set(),
    ),
  ).toEqual([]);
  expect(shardSetsOf([entry("a", { count: 4, shards: "0-999999999999,0-3" })], new Set())[0]!.running).toBe(4);
});
