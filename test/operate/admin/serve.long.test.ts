import { readFileSync } from "node:fs";
import { Server } from "node:net";
import { Counter, Registry } from "prom-client";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { openOnDisk, queueOfStore } from "../../../src/durable/queue/internal.ts";
import { openShards } from "../../../src/durable/shards/index.ts";
import { addMetrics, type CustomMetric, createPeer, createTestNetwork, ListenError } from "../../../src/index.ts";
import { registerMetrics, serveAdmin } from "../../../src/operate/admin/index.ts";
import { countersSchema } from "../../../src/operate/http/schemas.ts";
import { VoteReadiness } from "../../../src/operate/http/vote-readiness.ts";
import { createSecret } from "../../../src/peer/net/security/secret.ts";
import { TestAuthority } from "../../peer/net/security/test-authority.ts";
import { linkedPeers, startTestPeer } from "../../support/api/loopback.ts";
import { atEnd, closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { patienceMs, until } from "../../support/patience.ts";
import { freePorts } from "../../support/ports.ts";

const token = "correct-horse-battery-staple";
const get = (url: string, path: string, headers: Record<string, string> = {}) =>
  fetch(`${url}${path}`, { headers: { Connection: "close", ...headers } });

describe("serveAdmin", () => {
  test("serves a peer from createPeer, and a peer with contacts is ready only once it has found another", async () => {
    const lone = await serveAdmin(await startTestPeer({ listen: { host: "127.0.0.1" } }));
    expect((await get(lone.url, "readyz")).status).toBe(200);
    const [unused] = await freePorts(1);
    const peer = await startTestPeer({ listen: { host: "127.0.0.1" }, peers: [`127.0.0.1:${unused}`] });
    const { url } = await serveAdmin(peer);
    expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/token\/[0-9a-f]{32}\/$/);
    expect(await (await get(url, "readyz")).json()).toEqual({
      isReady: false,
      reasons: ["no other peer can be reached"],
    });
    const other = await startTestPeer({ peers: [peer.address] });
    await peer.ready();
    expect((await get(url, "readyz")).status).toBe(200);
    await other.close();
    await expect.poll(() => peer.isAlone).toBe(true);
    expect((await get(url, "readyz")).status).toBe(200);
    expect(await (await get(url, "metrics")).text()).toMatch(/^process_resident_memory_bytes \d+$/m);
  });

  test.each(["EAFNOSUPPORT", "EADDRNOTAVAIL"])(
    '"::" accepts IPv4 on a host that refuses IPv6 with %s',
    async (code) => {
      const peer = await startTestPeer({ listen: { host: "127.0.0.1" } });
      const { listen } = Server.prototype;
      const spy = vi.spyOn(Server.prototype, "listen").mockImplementation(function (this: Server, options) {
        if (!options.host.includes(":")) return listen.call(this, options);
        process.nextTick(() => this.emit("error", Object.assign(new Error(code), { code })));
        return this;
      });
      onTestFinished(() => spy.mockRestore());
      const { url } = await serveAdmin(peer, { host: "::", token });
      expect((await get(url, "healthz")).status).toBe(200);
      await expect(serveAdmin(peer, { host: "::1" })).rejects.toBeInstanceOf(ListenError);
    },
  );

  test("a data directory that finds its network later is ready at the first scrape", async () => {
    const [unused] = await freePorts(1);
    const options = { listen: { host: "127.0.0.1" }, secret: createSecret() };
    const peer = await startTestPeer({ ...options, dataDir: tempFolder(), peers: [`127.0.0.1:${unused}`] });
    const registry = new Registry();
    registerMetrics(peer, registry);
    await startTestPeer({ ...options, dataDir: tempFolder(), peers: [peer.address] });
    await until(() => VoteReadiness.of(peer).hasBegun, "the wait for a vote has begun");
    expect(await registry.metrics()).toContain("\nhearsay_ready 1\n");
  });

  test("closes with its peer, and can be closed earlier", async () => {
    const [peer] = await linkedPeers(1);
    const [early, late] = [await serveAdmin(peer!), await serveAdmin(peer!)];
    await early.close();
    await expect(get(early.url, "healthz")).rejects.toThrow();
    expect((await get(late.url, "healthz")).status).toBe(200);
    await peer!.close();
    await expect(get(late.url, "healthz")).rejects.toThrow();
    await late.close();
    await expect(serveAdmin(peer!)).rejects.toMatchObject({ code: "closed" });
  });

  test("is not ready from the moment that the peer drains, and stays healthy until its work is done", async () => {
    const peer = closedAtEnd(await createPeer<{ price: number }>({ listen: { host: "127.0.0.1" } }));
    const caller = await startTestPeer({ peers: [peer.address] });
    const registry = new Registry();
    const { url } = await serveAdmin(peer, { registry });
    let finish: (() => void) | undefined;
    peer.answer("price", () => new Promise<void>((resolve) => (finish = resolve)));
    const asking = caller.ask("price", "", { timeoutMs: patienceMs });
    await until(() => finish !== undefined, "the responder runs");
    const draining = peer.drain({ timeoutMs: patienceMs });
    const ready = await get(url, "readyz");
    expect([ready.status, await ready.json()]).toEqual([503, { isReady: false, reasons: ["it is draining"] }]);
    expect((await get(url, "healthz")).status).toBe(200);
    expect(await registry.metrics()).toContain("\nhearsay_ready 0\n");
    finish!();
    await Promise.all([asking, draining]);
    await expect(get(url, "healthz")).rejects.toThrow();
  });

  test("keeps its generated token out of the peer's log, and out of what it serves", async () => {
    const lines: unknown[] = [];
    const log = (...line: unknown[]) => void lines.push(line);
    const peer = await startTestPeer({ logger: { debug: log, info: log, warn: log, error: log } });
    const { url, port } = await serveAdmin(peer);
    expect((await get(`http://127.0.0.1:${port}/`, "api/v1/queues")).status).toBe(401);
    const paths = ["api/v1/self", "api/v1/config", "metrics", "nothing"];
    const answers = await Promise.all(paths.map(async (path) => (await get(url, path)).text()));
    await peer.close();
    expect(lines).not.toEqual([]);
    expect(JSON.stringify([lines, answers])).not.toContain(url.split("/").at(-2));
  });

  test("takes the token from the environment", async () => {
    const [peer] = await linkedPeers(1);
    process.env.HEARSAY_HTTP_TOKEN = `${token}\n`;
    atEnd(() => delete process.env.HEARSAY_HTTP_TOKEN);
    const { url } = await serveAdmin(peer!);
    expect((await get(url, "metrics")).status).toBe(401);
    expect((await get(url, "metrics", { Authorization: `Bearer ${token}` })).status).toBe(200);
  });

  test.each([
    [{ host: "0.0.0.0" }, "other machines can reach 0.0.0.0: give a token"],
    [{ host: "" }, "host must be an IP or a name"],
    [{ port: "9090" }, 'port must be an integer from 0 to 65535, not "9090"'],
    [{ token: "short" }, "the token in the options is shorter than 16 characters"],
    [{ prot: 1 }, "there is no option prot"],
    [{ registry: {} }, "registry must be a Registry of prom-client"],
  ])("refuses %o", async (options, message) => {
    const [peer] = await linkedPeers(1);
    const refusal = { code: "bad-option", message: expect.stringContaining(message) };
    await expect(serveAdmin(peer!, options as never)).rejects.toMatchObject(refusal);
  });

  test("refuses anything but a peer on a real port", async () => {
    const network = closedAtEnd(await createTestNetwork({ peers: 1 }));
    const promised = createPeer({ listen: { host: "127.0.0.1" } }).then(closedAtEnd);
    for (const wrong of [network.peers[0], promised, undefined]) {
      await expect(serveAdmin(wrong as never)).rejects.toThrow("needs a peer of `await createPeer()`");
    }
    await promised;
  });

  test("leaves the registry as it was if the port is taken", async () => {
    const [peer] = await linkedPeers(1);
    const { port } = await serveAdmin(peer!);
    const registry = new Registry();
    await expect(serveAdmin(peer!, { port, registry })).rejects.toBeInstanceOf(ListenError);
    expect(registry.getMetricsAsArray()).toEqual([]);
  });
});

describe("the registry of an application", () => {
  test("gets every metric that the shipped alerts use", async () => {
    const tls = new TestAuthority(tempFolder(), "ours").issue("peer");
    const [peer] = await linkedPeers(2, { tls });
    // Metrics of queues, stores, jobs and shards have labels, and so exist only once these are used.
    await (await openQueue(peer!, "mail", { store: true, copies: 1 })).counts();
    await openOnDisk(peer!, queueOfStore("app"), { store: true, copies: 1 }, "keys");
    await (await openKeys(peer!, "app")).get("motd");
    peer!.work("resize", () => {});
    await peer!.dispatch("resize", "");
    openShards(peer!, "rooms", { count: 1 }).host(() => {});
    const registry = new Registry();
    registerMetrics(peer!, registry);
    const text = await registry.metrics();
    const used = readFileSync("deploy/prometheus-rules.yaml", "utf8").match(/\bhearsay_\w+/g)!;
    expect(used.length).toBeGreaterThan(5);
    expect(used.filter((name) => !new RegExp(`^${name}[ {]`, "m").test(text))).toEqual([]);
    expect(text).not.toContain("process_");
  });

  test.each([Registry.PROMETHEUS_CONTENT_TYPE, Registry.OPENMETRICS_CONTENT_TYPE])(
    "keeps its labels, its own metrics and the type %s, and is served",
    async (type) => {
      const [peer] = await linkedPeers(2);
      const registry = new Registry<typeof type>();
      registry.setContentType(type);
      registry.setDefaultLabels({ app: "shop" });
      new Counter({ name: "orders_total", help: "Orders.", registers: [registry] }).inc(7);
      const { url } = await serveAdmin(peer!, { registry });
      await peer!.publish("news", "hello");
      await registry.metrics();
      const answer = await get(url, "metrics");
      expect(answer.headers.get("content-type")).toBe(type);
      const lines = (await answer.text()).split("\n");
      expect(lines).toContain('orders_total{app="shop"} 7');
      expect(lines).toContain('hearsay_messages_published_total{app="shop"} 1');
      await peer!.close();
      expect(registry.getMetricsAsArray()).toHaveLength(1);
    },
  );

  test("takes one peer at a time", async () => {
    const [one, other] = await linkedPeers(2);
    const registry = new Registry();
    const remove = registerMetrics(one!, registry);
    expect(() => registerMetrics(other!, registry)).toThrow("has the metrics of a peer already");
    remove();
    registerMetrics(other!, registry);
    remove();
    await one!.close();
    await until(() => other!.isAlone, "the other peer is alone");
    registry.resetMetrics();
    expect(await registry.metrics()).toMatch(/^hearsay_build_info\{.*\} 1$.*^hearsay_ready 1$/ms);
  });
});

describe("addMetrics", () => {
  const rooms: CustomMetric = { name: "rooms", type: "gauge", help: "Open rooms", read: () => 3 };

  test("adds to the metrics and the counters, before and after the endpoint starts, until it is undone", async () => {
    const [peer] = await linkedPeers(1);
    const remove = addMetrics(peer!, [rooms]);
    const { url } = await serveAdmin(peer!);
    const metrics = async () => (await get(url, "metrics")).text();
    expect(await metrics()).toContain("# TYPE hearsay_rooms gauge\nhearsay_rooms 3\n");
    addMetrics(peer!, [{ name: "visits_total", type: "counter", help: "Visits", read: () => 5 }]);
    expect(await metrics()).toContain("\nhearsay_visits_total 5\n");
    remove();
    expect(await metrics()).not.toContain("hearsay_rooms");
    expect(countersSchema.parse(await (await get(url, "api/v1/counters")).json())).toMatchObject({
      custom: [{ name: "visits_total", type: "counter", help: "Visits", value: 5 }],
    });
  });

  test("a failing metric has no value, and a custom metric can't replace a built-in one", async () => {
    const [peer] = await linkedPeers(1);
    const registry = new Registry();
    registerMetrics(peer!, registry);
    const fail = () => {
      throw new Error("not yet");
    };
    addMetrics(peer!, [
      { ...rooms, read: fail },
      { ...rooms, name: "neighbors" },
      { ...rooms, name: "visits_total", type: "counter", read: () => -1 },
    ]);
    const text = await registry.metrics();
    expect(text).not.toMatch(/^hearsay_(rooms|visits_total) /m);
    expect(text).toContain("\nhearsay_neighbors 0\n");
  });

  test.each([
    [[{ ...rooms, name: "open rooms" }], "needs a name"],
    [[{ ...rooms, type: "counter" }], "must end with _total"],
    [[{ ...rooms, read: 3 }], "needs a function as read"],
    [[rooms, rooms], "was added before"],
    [Array.from({ length: 101 }, (_, at) => ({ ...rooms, name: `m${at}` })), "at most 100"],
  ])("refuses invalid metrics, and adds none of them: %#", async (metrics, message) => {
    const [peer] = await linkedPeers(1);
    expect(() => addMetrics(peer!, metrics as never)).toThrow(message);
    expect(() => addMetrics(peer!, [rooms])).not.toThrow();
  });
});
