/** Shared maps over HTTP. */
import { beforeAll, expect, test } from "vitest";
import { until } from "../cli/running.ts";
import { json, type NetworkScene, networkScene, type PeerScene, peerScene } from "./endpoints.ts";

let scene: PeerScene;
let network: NetworkScene;
beforeAll(async () => {
  [scene, network] = await Promise.all([peerScene(), networkScene(2)]);
});

const read = async (path: string) => json(await scene.get(`/api/v1/${path}`));

test("a value that is set is visible on the other peer, until it is deleted", async () => {
  const config = scene.second.peer.latest("config");
  const changes = config.changes();
  const write = async (path: string, body: object) => json(await scene.post(`/api/v1/${path}`, body));
  expect(await write("set", { map: "config", key: "color", text: "grün" })).toEqual({ done: true });
  const { value } = await changes.next();
  expect([value?.key, value?.value?.text()]).toEqual(["color", "grün"]);
  const { id, address } = scene.first.peer;
  const entry = { kind: "latest", map: "config", key: "color", text: "grün", base64: null, writer: { id, address } };
  expect((await read("entries?map=config")).entries).toMatchObject([entry]);
  expect(await write("delete", { map: "config", key: "color" })).toEqual({ done: true });
  expect((await changes.next()).value).toMatchObject({ key: "color", value: undefined });
  expect(await write("delete", { map: "config", key: "color" })).toEqual({ done: false });
  expect(await read("entries?map=config")).toMatchObject({ matching: 0, entries: [], next: null });
});

test("maps and entries are filtered, and read page by page, each once", async () => {
  const { first, second } = scene;
  const names = ["jobs", "jobs b", "jobs/a", "öl"];
  for (const name of names) for (const key of ["a", "a/b", "%", "Ä"]) first.peer.latest(name).set(key, name);
  first.peer.latest("bytes").set("raw", new Uint8Array([255]));
  for (const { peer } of [first, second]) peer.presence("room").track("ann", "hi");
  await until(() => first.peer.presence("room").list().length === 2, "ann is there twice");

  const paged = async (path: string, list: string) => {
    const found: Record<string, string>[] = [];
    for (let next: string | null = ""; next !== null;) {
      const answer = await read(`${path}limit=3&after=${encodeURIComponent(next)}`);
      expect(answer[list].length).toBeLessThanOrEqual(3);
      found.push(...answer[list]);
      next = answer.next;
    }
    return found;
  };
  const places = (await paged("entries?", "entries")).map(({ map, key, writer }) => JSON.stringify([map, key, writer]));
  expect([places.length, new Set(places).size]).toEqual([19, 19]);
  const maps = (await paged("maps?", "maps")).map(({ kind, name, entries }) => [kind, name, entries]);
  expect(maps).toEqual([["latest", "bytes", 1], ...names.map((name) => ["latest", name, 4]), ["presence", "room", 2]]);

  expect(await read("entries")).toMatchObject({ counts: { latest: 17, presence: 2 }, matching: 19, next: null });
  expect(await read("entries?map=jobs&key=a")).toMatchObject({ matching: 1, entries: [{ text: "jobs" }] });
  expect(await read("entries?search=JOBS")).toMatchObject({ matching: 12 });
  expect(await read("entries?map=bytes")).toMatchObject({ entries: [{ text: null, base64: "/w==" }] });
  const { entries } = await read("entries?kind=presence");
  const addresses = entries.map(({ writer }: { writer: { address: string } }) => writer.address).sort();
  expect(addresses).toEqual([first.peer.address, second.peer.address].sort());
});

test("a page ends early when its values are large", async () => {
  const large = scene.first.peer.latest("large");
  for (let i = 0; i < 100; i++) large.set(`${i}`, "x".repeat(16_384));
  const { entries, next } = await read("entries?map=large&limit=1000");
  expect(entries).toHaveLength(64);
  const rest = await read(`entries?map=large&limit=1000&after=${encodeURIComponent(next)}`);
  expect([rest.entries.length, rest.next]).toEqual([36, null]);
});

test("an invalid read or write gets an error message and a status code", async () => {
  const failure = async (answer: Response) => [answer.status, (await json(answer)).error.code];
  const tried = async (body: object) => failure(await scene.post("/api/v1/set", body));
  expect(await tried({ map: "config", key: "color" })).toEqual([400, "bad-request"]);
  expect(await tried({ map: "config", key: "", text: "x" })).toEqual([400, "bad-request"]);
  expect(await tried({ map: "ö".repeat(200), key: "color", text: "x" })).toEqual([400, "bad-request"]);
  expect(await tried({ map: "config", key: "\ud800", text: "x" })).toEqual([400, "bad-topic"]);
  expect(await tried({ map: "config", key: "color", text: "x".repeat(16_385) })).toEqual([413, "too-large"]);
  expect(await failure(await scene.post("/api/v1/delete", { map: "config" }))).toEqual([400, "bad-request"]);
  expect(await failure(await scene.get("/api/v1/entries?kind=newest"))).toEqual([400, "bad-request"]);
  const headers = { "Content-Type": "text/plain" };
  expect(await failure(await scene.post("/api/v1/set", {}, headers))).toEqual([415, "not-json"]);
});

test("in a network, each peer's maps can be read and written by the peer's name", async () => {
  const { post, get } = network;
  const body = { map: "config", key: "color", text: "red" };
  expect((await post("/api/v1/set", { ...body, peer: "p9" })).status).toBe(404);
  expect((await post("/api/v1/set", { ...body, peer: "p2" })).status).toBe(200);
  const colors = async () => (await json(await get("/api/v1/entries?peer=p1"))).entries;
  await expect.poll(colors).toMatchObject([{ text: "red", writer: { name: "p2" } }]);
});

test("the presence entries of a peer that has left are no longer listed", async () => {
  const { first, second } = scene;
  second.peer.presence("desk").track("bob");
  await until(() => first.peer.presence("desk").list().length === 1, "bob is there");
  expect(await read("entries?map=desk")).toMatchObject({ matching: 1 });
  await second.peer.close();
  await expect.poll(() => read("entries?map=desk")).toMatchObject({ matching: 0 });
});
