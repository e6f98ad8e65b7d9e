import { Ajv2020 } from "ajv/dist/2020.js";
import { beforeAll, describe, expect, test } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { openOnDisk, queueOfStore } from "../../../src/durable/queue/internal.ts";
import { until } from "../../support/patience.ts";
import {
  eventsUntil,
  json,
  type NetworkScene,
  networkScene,
  type PeerScene,
  peerScene,
  type Scene,
  seedScene,
} from "./endpoints.ts";

let peer: PeerScene;
let seed: Scene;
let network: NetworkScene;
const config = { broadcast: { straightPeersMax: 0 } };
beforeAll(async () => {
  [peer, seed, network] = await Promise.all([peerScene({}, { config }), seedScene(), networkScene(4, {}, config)]);
});

const bodies: Record<string, unknown> = {
  "/api/v1/publish": { text: "hello" },
  "/api/v1/ask": { topic: "load" },
  "/api/v1/set": { map: "config", key: "color", text: "green" },
  "/api/v1/delete": { map: "config", key: "color" },
  "/api/v1/queues/add": { queue: "mail", text: "ann" },
  "/api/v1/queues/retry": { queue: "mail", ids: ["unknown"] },
  "/api/v1/queues/remove": { queue: "mail", ids: ["unknown"] },
  "/api/v1/queues/promote": { queue: "mail", ids: ["welcome"] },
  "/api/v1/queues/update": { queue: "mail", job: "welcome", text: "bob" },
  "/api/v1/queues/schedules/run": { queue: "mail", schedule: "daily" },
  "/api/v1/queues/schedules/remove": { queue: "mail", schedule: "daily" },
  "/api/v1/queues/purge": { queue: "mail", state: "failed" },
  "/api/v1/queues/retry-all": { queue: "mail" },
  "/api/v1/queues/delete": { queue: "mail", confirm: "mail" },
  "/api/v1/queues/pause": { queue: "mail" },
  "/api/v1/queues/resume": { queue: "mail" },
  "/api/v1/peers": { count: 1 },
  "/api/v1/links/cut": { a: "p1", b: "p2" },
  "/api/v1/partition": { groups: [["p1", "s1"]] },
};

const queries: Record<string, string> = {
  "/api/v1/shards/key": "?key=room",
  "/api/v1/stores/keys": "?store=app",
  "/api/v1/stores/locks": "?store=app",
  "/api/v1/stores/value": "?store=app&key=motd",
  "/api/v1/queues/failed": "?queue=mail",
  "/api/v1/queues/jobs": "?queue=mail&state=waiting",
  "/api/v1/queues/job": "?queue=mail&job=welcome",
  "/api/v1/queues/payload": "?queue=mail&job=welcome",
  "/api/v1/queues/history": "?queue=mail",
  "/api/v1/queues/schedules": "?queue=mail",
};

interface Operation {
  readonly responses: Record<string, { readonly content: Record<string, { readonly schema: object }> }>;
}

describe("responses match the API description", () => {
  for (const kind of ["peer", "seed", "network"] as const) {
    test(`on a ${kind}, for every path and method`, async () => {
      // Only a mixed network has peers for all routes.
      const scene = kind === "network" ? await networkScene(4, {}, config, "mixed") : { peer, seed }[kind];
      const description = (await json(await scene.get("/api/v1/openapi.json"))) as {
        readonly openapi: string;
        readonly paths: Record<string, Record<string, Operation>>;
        readonly components: object;
      };
      expect(description.openapi).toBe("3.1.0");
      // Not strict, because OpenAPI adds its own keywords, such as x-event, to those of JSON Schema.
      const ajv = new Ajv2020({ strict: false });
      ajv.addSchema({ $id: "api", components: description.components });
      const rebased = (schema: object) =>
        JSON.parse(JSON.stringify(schema).replaceAll('"#/components', '"api#/components')) as object;
      for (const pages of scene.subject.peers().slice(0, 1)) {
        const mail = await openQueue(pages.peer, "mail", { store: true, copies: 1 });
        await Promise.all([mail.add("ann", { key: "welcome" }), mail.schedule("daily", "", { everyMs: 86_400_000 })]);
        // These peers have no data directory, so the store is kept in memory.
        await openOnDisk(pages.peer, queueOfStore("app"), { store: true, copies: 1 }, "keys");
        await (await openKeys(pages.peer, "app")).set("motd", "hello");
      }
      if (kind !== "seed") {
        const stream = await scene.get("/api/v1/events?types=message");
        await scene.post("/api/v1/publish", { text: "hello" });
        const [, message] = await eventsUntil(stream, (all) => all.length > 1);
        queries["/api/v1/message"] = `?id=${encodeURIComponent(message!.body.id)}`;
      }
      const called: string[] = [];
      for (const [path, operations] of Object.entries(description.paths)) {
        for (const [method, { responses }] of Object.entries(operations)) {
          // Kills come last: see below.
          const url = path.replace("{name}", path.endsWith("/leave") ? "p4" : "p3") + (queries[path] ?? "");
          if (path.endsWith("/events")) continue;
          const answer = method === "get" ? await scene.get(url) : await scene.post(url, bodies[path] ?? {});
          const { content } = responses[String(answer.status)]!;
          const type = answer.headers.get("content-type")!.split(";")[0]!;
          const schema = content[type]!.schema;
          const body: unknown = type === "text/plain" ? await answer.text() : await json(answer);
          const isValid = ajv.validate(rebased(schema), body);
          expect(isValid ? [] : ajv.errors, `${method} ${path}: ${JSON.stringify(body).slice(0, 300)}`).toEqual([]);
          expect(answer.status, path).toBe(200);
          called.push(`${method} ${path}`);
        }
      }
      expect(called).toHaveLength({ peer: 45, seed: 8, network: 56 }[kind]);
      const failure = await scene.get("/api/v1/nothing");
      const error = description.paths["/healthz"]!.get!.responses.default!.content["application/json"]!.schema;
      expect(ajv.validate(rebased(error), await failure.json())).toBe(true);
    });
  }
});

describe("responses", () => {
  test("a member list is filtered by status and tags, and read page by page", async () => {
    const read = async (query: string) => json(await peer.get(`/api/v1/directory${query}`));
    expect(await read("")).toMatchObject({ matching: 2, counts: { alive: 2 }, next: null });
    expect(await read("?tag=role=worker&tag=zone")).toMatchObject({ matching: 1, peers: [{ isSelf: true }] });
    expect(await read("?tag=role=other")).toMatchObject({ matching: 0, peers: [], next: null });
    expect(await read("?status=dead,left")).toMatchObject({ matching: 0 });
    const first = await read("?limit=1");
    expect(first.peers).toHaveLength(1);
    expect(first.next).toBe(first.peers[0].id);
    const second = await read(`?limit=1&after=${first.next}`);
    expect(second).toMatchObject({ matching: 2, next: null });
    expect(second.peers[0].id > first.peers[0].id).toBe(true);
  });

  test("a published message appears in the history, counters and trees, and reaches the other peer", async () => {
    const { second } = peer;
    const subscription = second.peer.subscribe("news", { history: "none" });
    const answer = await peer.post("/api/v1/publish", {
      topic: "news",
      base64: Buffer.from("höre").toString("base64"),
    });
    const { id, neighbors } = await json(answer);
    expect(neighbors).toBe(1);
    for await (const message of subscription) {
      expect([message.id, message.text()]).toEqual([id, "höre"]);
      break;
    }
    const history = await json(await peer.get("/api/v1/history"));
    const own = history.marks.find(({ origin }: { origin: { id: string } }) => origin.id === peer.first.peer.id);
    expect(own).toMatchObject({ missing: 0, kept: own.last, contiguous: own.last });
    const counters = await json(await peer.get("/api/v1/counters"));
    expect(counters).toMatchObject({ kind: "peer", published: own.last, neighbors: 1 });
    const { trees, sendsStraight } = await json(await peer.get("/api/v1/trees"));
    expect(sendsStraight).toBe(false);
    expect(trees[0]).toMatchObject({ isInUse: true, eager: [{ id: second.peer.id }], lazy: [] });
    const { neighbors: links } = await json(await peer.get("/api/v1/neighbors"));
    expect(links).toMatchObject([{ id: second.peer.id, isCongested: false, eager: [trees[0].root.id], lazy: [] }]);
  });

  test("a request returns the answers of all other peers, and lists those that did not answer", async () => {
    const { second } = peer;
    const question = { topic: "load", text: "now" };
    const who = { id: second.peer.id, address: second.peer.address };
    const asked = async () => json(await peer.post("/api/v1/ask", question));
    expect(await asked()).toMatchObject({ answers: [], missing: [{ peer: who, reason: "no-handler" }] });
    const end = second.peer.answer("load", (one) => `${one.text()}: low`);
    expect(await asked()).toMatchObject({ answers: [{ peer: who, text: "now: low", base64: null }], missing: [] });
    end();
  });

  test("an invalid publish gets an error message and a status code", async () => {
    const tried = async (body: unknown) => {
      const answer = await peer.post("/api/v1/publish", body);
      return [answer.status, (await json(answer)).error.code];
    };
    expect(await tried({ topic: "x" })).toEqual([400, "bad-request"]);
    expect(await tried({ text: "x", base64: "eA==" })).toEqual([400, "bad-request"]);
    expect(await tried({ text: "x", unknown: 1 })).toEqual([400, "bad-request"]);
    expect(await tried("{nonsense")).toEqual([400, "bad-request"]);
    expect(await tried({ topic: "ö".repeat(200), text: "x" })).toEqual([400, "bad-topic"]);
    expect(await tried({ text: "x".repeat(1_100_000) })).toEqual([413, "too-large"]);
    expect(await tried({ text: Array(20_000).fill([]) })).toEqual([413, "too-large"]);
    expect(await tried({ text: JSON.parse("[".repeat(64) + "]".repeat(64)) })).toEqual([413, "too-large"]);
    const chunks = new Blob(Array.from({ length: 200 }, () => "x".repeat(10_000))).stream();
    const headers = { "Content-Type": "application/json" };
    const chunked = await peer.get("/api/v1/publish", {
      method: "POST",
      headers,
      body: chunks,
      duplex: "half",
    } as RequestInit);
    expect(chunked.status).toBe(413);
  });

  test("a network lists its peers by name, its links with their kind, and the path of a message", async () => {
    const { post, get, network: local } = network;
    await post("/api/v1/heal");
    await until(() => local.connected, "the network is connected");
    const others = local.living().length - 1;
    let way: { hops: { peer: string; from: string | null; round: number; at: number }[]; delivered: number };
    let answer: { messages: { id: string }[]; links: { a: string; b: string; kind: string; roots: string[] }[] };
    let eager: typeof answer.links;
    // A message may have come as a repair over a link that is new: the tree takes that link in with a later one.
    do {
      const { id } = await json(await post("/api/v1/publish", { text: "way", peer: "p2" }));
      do {
        answer = await json(await get("/api/v1/network"));
        way = answer.messages.find((message) => message.id === id) as never;
      } while ((way?.delivered ?? 0) < others);
      eager = answer.links.filter(({ kind }) => kind === "eager");
    } while (eager.length < others);
    expect(answer).toMatchObject({ sendsStraight: false });
    expect(eager.every(({ roots }) => roots.length > 0)).toBe(true);
    expect(way.hops[0]).toMatchObject({ peer: "p2", from: null, round: 0 });
    for (const { peer: name, from, round } of way.hops.slice(1)) {
      expect([...local.peers().find((one) => one.name === name)!.neighbors]).toContain(from);
      expect(round).toBe(way.hops.find((hop) => hop.peer === from)!.round + 1);
    }
    const asked = await json(await get("/api/v1/neighbors?peer=p2"));
    expect(asked.observer.name).toBe("p2");
    expect((await get("/api/v1/neighbors?peer=p99")).status).toBe(404);
    expect((await post("/api/v1/peers/s1/kill")).status).toBe(404);
    expect((await post("/api/v1/partition", { groups: [["p1"], ["p1"]] })).status).toBe(400);
  });

  test("a small network reports direct fan-out, and all hops begin at the publisher", async () => {
    // With seven others, some are not neighbors of the publisher.
    const { get, post } = await networkScene(8);
    const read = async (path: string) => json(await get(`/api/v1/${path}`));
    await expect.poll(() => read("directory?peer=p2")).toMatchObject({ counts: { alive: 8 } });
    const hopsOfNext = async () => {
      const { id } = await json(await post("/api/v1/publish", { text: "way", peer: "p2" }));
      await expect.poll(async () => (await read("network")).messages[0]).toMatchObject({ id, delivered: 7 });
      return (await read("network")).messages[0].hops.slice(1);
    };
    // The first message makes the publisher dial. Until those links are open, a neighbor's repair may be quicker.
    await expect.poll(hopsOfNext).toMatchObject(Array(7).fill({ from: "p2", round: 1 }));
    expect(await read("network")).toMatchObject({ sendsStraight: true });
    expect(await read("trees?peer=p2")).toMatchObject({ sendsStraight: true, trees: [] });
    expect(await read("neighbors?peer=p2")).toMatchObject({ sendsStraight: true });
  });

  test("a network is not ready while its peers are not linked", async () => {
    const { post, get, network: local } = network;
    expect((await get("/readyz")).status).toBe(200);
    const alone = local.living()[0]!;
    await post("/api/v1/partition", { groups: [[alone]] });
    await until(() => local.reachable() !== local.living().length, "a peer is out of reach");
    const answer = await get("/readyz");
    expect(answer.status).toBe(503);
    expect((await json(answer)).reasons[0]).toMatch(/^only \d of \d peers are linked/);
    await post("/api/v1/heal");
  });
});
