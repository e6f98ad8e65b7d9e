/** The routes and metrics for key-value stores. */
import { expect, test } from "vitest";
import { type KeysOptions, listStores, openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createPeer } from "../../../src/index.ts";
import { serveAdmin } from "../../../src/operate/admin/index.ts";
import { storeKeysSchema, storeLocksSchema, storesSchema } from "../../../src/operate/http/schemas.ts";
import { storeRoutes } from "../../../src/operate/http/store-routes.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { json } from "./endpoints.ts";

const name = "../app?x=1&";
const [token, metricsToken] = ["correct-horse-battery-staple", "only-for-the-metrics"];

async function endpointIn(dataDir: string) {
  const peer = closedAtEnd(await createPeer({ dataDir }));
  const { url } = await serveAdmin(peer, { token, metricsToken });
  const get = (path: string, bearer = token) =>
    fetch(url + path, { headers: { Authorization: `Bearer ${bearer}`, Connection: "close" } });
  return {
    peer,
    url,
    get,
    async read(path: string, query: Record<string, string> = {}) {
      const response = await get(`api/v1/${path}?${new URLSearchParams(query)}`);
      return { status: response.status, ...(await json(response)) };
    },
    metrics: async () => (await (await get("metrics", metricsToken)).text()).replaceAll(`store="${name}"`, "S"),
  };
}

/** The first process leads the store, and the second has not opened it. */
async function storeScene(options?: KeysOptions) {
  const dataDir = tempFolder();
  const first = await endpointIn(dataDir);
  const keys = await openKeys(first.peer, name, options);
  await keys.set("motd", "hello");
  const second = await endpointIn(dataDir);
  await expect.poll(() => listStores(second.peer)).toHaveLength(1);
  return { first, second, keys };
}

test("any peer lists a store with its keys, budget and leader, and never as a queue", async () => {
  const { first, second, keys } = await storeScene({ maxBytes: 1_000_000 });
  await keys.lock("job");
  await (await openQueue(first.peer, name)).add("ann");
  const replicas = [{ peer: { id: first.peer.id }, role: "leader", hasFile: true }];
  const { stores, total } = storesSchema.parse(await second.read("stores"));
  expect([total, stores]).toMatchObject([
    1,
    [{ name, status: { keys: 1, locks: 1, maxBytes: 1_000_000, replicas }, troubles: [] }],
  ]);
  expect(stores[0]!.status!.bytes).toBeGreaterThan(0);
  expect(await first.read("queues")).toMatchObject({
    total: 1,
    queues: [{ name, status: { counts: { waiting: 1 } } }],
  });
  for (const list of ["maps", "entries", "topics"]) expect((await first.read(list))[list]).toEqual([]);
  const queue = `hearsay/keys/${name}`;
  for (const path of ["queues/history", "queues/schedules"])
    expect(await first.read(path, { queue })).toMatchObject({ status: 400 });
  for (const [action, more] of Object.entries({ add: { text: "" }, pause: {}, delete: { confirm: queue } })) {
    const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
    const body = JSON.stringify({ queue, ...more });
    expect((await fetch(`${first.url}api/v1/queues/${action}`, { method: "POST", headers, body })).status, action).toBe(
      400,
    );
  }
  expect(await keys.get("motd")).toMatchObject({ value: "hello" });
});

test("keys are listed by prefix and in pages, and a value is read whole", async () => {
  const { second, keys } = await storeScene();
  const large = "€".repeat(2_000);
  await Promise.all([
    keys.set("user/a", large),
    keys.set("user/b", 2, { ttlMs: 3_600_000 }),
    keys.set("user/c", 3),
    keys.set("z", 0),
  ]);
  const list = async (query: Record<string, string>) =>
    storeKeysSchema.parse(await second.read("stores/keys", { store: name, prefix: "user/", ...query }));
  expect(await list({ limit: "2" })).toMatchObject({
    keys: [
      { key: "user/a", bytes: 6_002, text: `"${"€".repeat(341)}…`, ttlMs: null },
      { key: "user/b", text: "2", ttlMs: expect.any(Number) },
    ],
    next: "user/b",
  });
  expect(await list({ limit: "1", after: "user/b" })).toMatchObject({ keys: [{ key: "user/c" }], next: null });
  const { version } = await keys.get("user/a");
  expect(await second.read("stores/value", { store: name, key: "user/a" })).toMatchObject({
    text: JSON.stringify(large),
    version,
  });
});

test("locks are listed in pages, with their holders and waiters", async () => {
  const { first, second, keys } = await storeScene();
  const [{ token }] = await Promise.all([keys.lock("a"), keys.lock("b")]);
  (await openKeys(second.peer, name)).lock("a").catch(() => {});
  const list = async (query = {}) =>
    storeLocksSchema.parse(await second.read("stores/locks", { store: name, ...query }));
  const [holder, peer] = [first, second].map(({ peer: { id, address } }) => ({ id, address }));
  await expect
    .poll(() => list({ limit: "1" }))
    .toMatchObject({ locks: [{ name: "a", token, holder, waiting: 1, waiters: [{ peer, callers: 1 }] }], next: "a" });
  expect(await list({ after: "a" })).toMatchObject({ locks: [{ name: "b", waiters: [] }], next: null });
});

test("a full cache counts its evictions, and is no trouble", async () => {
  const { first, keys } = await storeScene({ maxBytes: 172, evict: true });
  await keys.set("next", "hello");
  const { stores } = storesSchema.parse(await first.read("stores"));
  expect(stores).toMatchObject([{ status: { keys: 1, evicted: 1 }, troubles: [] }]);
});

test("a wrong name or key has its own error, and creates no store", async () => {
  const { first } = await storeScene();
  const failure = (store: string, key: string) => first.read("stores/value", { store, key });
  expect([
    await failure("typo", "motd"),
    await failure(name, "typo"),
    await failure(name, "k".repeat(1_025)),
  ]).toMatchObject([
    { status: 404, error: { message: 'no replica of the store "typo" is running' } },
    { status: 404, error: { code: "no-key" } },
    { status: 400, error: { message: expect.stringContaining("1024 bytes") } },
  ]);
  expect(await listStores(first.peer)).toHaveLength(1);
});

test("the routes only read, and neither a stranger nor the metrics token gets a key", async () => {
  const { first } = await storeScene();
  for (const { method, path } of storeRoutes)
    for (const bearer of ["guessed", metricsToken])
      expect([method, (await first.get(path.slice(1), bearer)).status]).toEqual(["GET", 401]);
  expect(await first.metrics()).not.toMatch(/motd|hello/);
});

test("only the leader has metrics of a store's state, and none of a queue", async () => {
  const { first, second } = await storeScene({ maxBytes: 1_000_000 });
  await openKeys(second.peer, name);
  const series = async (endpoint: typeof first) =>
    (await endpoint.metrics()).match(/^hearsay_(?:store|queue)_.*/gm) ?? [];
  const state = [
    "keys{S} 1",
    "locks{S} 0",
    "max_bytes{S} 1000000",
    "replicas{S} 1",
    "missing_copies{S} 0",
    "file_failing{S} 0",
  ];
  await expect.poll(() => series(first)).toEqual(expect.arrayContaining(state.map((line) => `hearsay_store_${line}`)));
  expect(await series(first)).not.toContainEqual(expect.stringContaining("hearsay_queue_"));
  await expect.poll(() => series(second)).toEqual(["hearsay_store_has_leader{S} 1"]);
});

test("a store that is nearly full is a trouble of stores alone", async () => {
  const { peer, read } = await endpointIn(tempFolder());
  const full = await openKeys(peer, "full", { maxBytes: 100_000 });
  await expect(async () => {
    for (let at = 0; at < 1_000; at++) await full.set(`${at}`, "x".repeat(2_000));
  }).rejects.toMatchObject({ code: "busy" });
  await expect
    .poll(async () => (await read("stores")).stores)
    .toMatchObject([{ name: "full", troubles: [{ cause: "nearly-full" }] }]);
  expect(await read("queues")).toMatchObject({ total: 0 });
});
