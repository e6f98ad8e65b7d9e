/** The admin endpoint inside the real Express, Fastify and Hono. */
import { once } from "node:events";
import { createServer, request, type Server } from "node:http";
import { type AddressInfo, createServer as createTcpServer } from "node:net";
import { getRequestListener } from "@hono/node-server";
import express from "express";
import { fastify } from "fastify";
import { Hono } from "hono";
import { mount } from "hono/mount";
import { describe, expect, test } from "vitest";
import { type Admin, type CreateAdminOptions, createAdmin } from "../../../src/operate/admin/index.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { atEnd } from "../../support/cleanup.ts";
import { serve } from "../../support/ports.ts";
import { eventsUntil, json } from "../http/endpoints.ts";

const token = "correct-horse-battery-staple";
const bearer = { Authorization: `Bearer ${token}` };
const asJson = { "Content-Type": "application/json" };

/** Each application has a route of its own, and middleware that refuses the header `X-Stranger`. */
const servers: Record<string, (admin: Admin, prefix: string) => Promise<number>> = {
  Express: (admin, prefix) => served(createServer(expressApp(express(), admin, prefix))),
  "Express with express.json()": (admin, prefix) =>
    served(createServer(expressApp(express().use(express.json({ limit: "10mb" })), admin, prefix))),
  async Fastify(admin, prefix) {
    const app = fastify({ forceCloseConnections: true });
    app.post("/shop", async (request) => request.body);
    app.addHook("preHandler", async (request, reply) => {
      if (request.headers["x-stranger"]) await reply.code(418).send();
    });
    await app.register(admin.fastify, { prefix });
    await app.listen({ host: "127.0.0.1", port: 0 });
    atEnd(() => app.close());
    return (app.server.address() as AddressInfo).port;
  },
  Hono(admin, prefix) {
    const app = new Hono();
    app.post("/shop", async (context) => context.json(await context.req.json()));
    app.use(async (context, next) => (context.req.header("x-stranger") ? context.body(null, 418) : next()));
    app.all(`${prefix}/*`, mount(admin.fetch));
    return served(createServer(getRequestListener(app.fetch, { overrideGlobalObjects: false })));
  },
};

function expressApp(app: express.Express, admin: Admin, prefix: string): express.Express {
  app.post("/shop", express.json(), (request, response) => void response.json(request.body));
  app.use((request, response, next) => (request.headers["x-stranger"] ? void response.sendStatus(418) : next()));
  return app.use(prefix || "/", admin.handler);
}

async function served(server: Server): Promise<number> {
  const port = await serve(server);
  atEnd(() => server.closeAllConnections());
  return port;
}

async function mounted(name: string, prefix: string, options: CreateAdminOptions = { token }) {
  const [peer, other] = await linkedPeers(2);
  const admin = createAdmin(peer!, options);
  const origin = `http://127.0.0.1:${await servers[name]!(admin, prefix)}`;
  const get = (path: string, headers: Record<string, string> = bearer) =>
    fetch(`${origin}${prefix}${path}`, { headers, redirect: "manual" });
  const post = (path: string, body: string, headers: Record<string, string> = { ...bearer, ...asJson }) =>
    fetch(`${origin}${prefix}${path}`, { method: "POST", body, headers });
  return { peer: peer!, other: other!, admin, origin, get, post };
}

describe.each(Object.keys(servers))("in %s", (name) => {
  test.each(["", "/ops/hearsay"])("under '%s', it serves health, metrics, the API and events", async (prefix) => {
    const { peer, other, origin, get, post } = await mounted(name, prefix);
    expect([(await get("/healthz", {})).status, (await get("/readyz", {})).status]).toEqual([200, 200]);
    expect(await (await get("/metrics")).text()).toContain("\nhearsay_neighbors 1\n");
    expect((await json(await get("/api/v1/self"))).id).toBe(peer.id);
    expect((await json(await get("/api/v1/directory?limit=1"))).peers).toHaveLength(1);
    expect((await get("/")).headers.get("content-security-policy")).toContain("frame-ancestors 'none'");
    const stream = await get("/api/v1/events?types=message");
    const news = other.subscribe("news");
    expect((await post("/api/v1/publish", '{"topic":"news","text":"grüß"}')).status).toBe(200);
    expect((await news.next()).value?.text()).toBe("grüß");
    const events = await eventsUntil(stream, (all) => all.length === 2);
    expect(events[1]!.body.preview).toBe("grüß");
    await expect.poll(async () => (await get("/metrics")).text()).toContain("\nhearsay_stream_listeners 0\n");
    const own = await fetch(`${origin}/shop`, { method: "POST", headers: asJson, body: '{"a":1}' });
    expect(await own.json()).toEqual({ a: 1 });
  });

  test("the bare prefix leads to the dashboard", async () => {
    const { origin, get } = await mounted(name, "/ops/hearsay");
    const { status, headers, url } = await get("", {});
    expect([status, new URL(headers.get("location")!, url).href]).toEqual([307, `${origin}/ops/hearsay/`]);
  });

  test("its access checks also apply to requests from this machine", async () => {
    const { get, post } = await mounted(name, "/hearsay");
    for (const path of ["/metrics", "/api/v1/self", "/api/v1/events"]) expect((await get(path, {})).status).toBe(401);
    const status = async (body: string, headers?: Record<string, string>) =>
      (await post("/api/v1/publish", body, headers)).status;
    expect(await status('{"text":"x"}', asJson)).toBe(401);
    expect(await status('{"text":"x"}', { ...bearer, "Content-Type": "text/plain" })).toBe(415);
    expect(await status('{"text":"x"}', { ...bearer, ...asJson, Origin: "http://other.example" })).toBe(403);
    expect(await status(JSON.stringify({ text: "x".repeat(1_048_576) }))).toBe(413);
    expect(await status("[".repeat(40_000) + "]".repeat(40_000))).toBe(413);
  });

  test("the application's middleware can replace the token, and other sites are still refused", async () => {
    const { get } = await mounted(name, "/hearsay", { auth: "application" });
    const status = async (headers: Record<string, string>) => (await get("/api/v1/self", headers)).status;
    expect(await status({})).toBe(200);
    expect(await status({ "X-Stranger": "1" })).toBe(418);
    expect(await status({ "Sec-Fetch-Site": "cross-site" })).toBe(403);
  });

  test("closing the peer ends event streams, but health checks still respond", async () => {
    const { peer, get } = await mounted(name, "/hearsay");
    const stream = await get("/api/v1/events");
    await peer.close();
    // Some servers break the connection, and some end the response.
    await Promise.allSettled([stream.text()]);
    const ready = await get("/readyz");
    expect([ready.status, (await json(ready)).reasons]).toEqual([503, ["it is closed"]]);
    expect([(await get("/healthz")).status, (await get("/metrics")).status]).toEqual([200, 503]);
  });
});

const listeners = {
  "node:http": (admin: Admin) => admin.handler,
  Express: (admin: Admin) => express().use(admin.handler),
  Hono: (admin: Admin) =>
    getRequestListener(new Hono().all("/*", mount(admin.fetch)).fetch, { overrideGlobalObjects: false }),
};

describe.each(Object.entries(listeners))("a closing server of %s", (_name, listenerOf) => {
  async function started() {
    const [peer] = await linkedPeers(1);
    // Otherwise the server would end an idle connection by itself.
    const server = createServer({ keepAliveTimeout: 0 }, listenerOf(createAdmin(peer!, { token })));
    const origin = `http://127.0.0.1:${await served(server)}`;
    return { server, origin, close: () => new Promise((resolve) => server.close(resolve)) };
  }

  test("does not wait for an event stream", async () => {
    const { origin, close } = await started();
    const stream = await fetch(`${origin}/api/v1/events`, { headers: bearer });
    const reading = Promise.allSettled([stream.text()]);
    expect([stream.status, await close()]).toEqual([200, undefined]);
    await reading;
  });

  test("answers a request in progress, and then closes its keep-alive connection", async () => {
    const { server, origin, close } = await started();
    await fetch(`${origin}/healthz`);
    const headers = { ...bearer, ...asJson, Connection: "keep-alive" };
    const sending = request(`${origin}/api/v1/queues/pause`, { method: "POST", headers });
    sending.write("{");
    await once(server, "request");
    const closing = close();
    const [response] = await once(sending.end('"queue":"none"}'), "response");
    expect([response.resume().statusCode, response.headers.connection]).toEqual([404, "close"]);
    await closing;
  });
});

test("a server that is handed its connections is not mistaken for a closing one", async () => {
  const [peer] = await linkedPeers(1);
  const server = createServer(createAdmin(peer!, { token }).handler);
  const port = await serve(createTcpServer((socket) => server.emit("connection", socket)));
  expect((await fetch(`http://127.0.0.1:${port}/healthz`)).headers.get("connection")).toBe("keep-alive");
});

test("an open dashboard does not keep Fastify from closing", async () => {
  const [peer] = await linkedPeers(1);
  const app = fastify();
  await app.register(createAdmin(peer!, { token }).fastify, { prefix: "/hearsay" });
  const url = await app.listen({ host: "127.0.0.1", port: 0 });
  const stream = await fetch(`${url}/hearsay/api/v1/events`, { headers: bearer });
  await app.close();
  await expect(stream.text()).rejects.toThrow();
});

test("nothing is buffered for a stalled Fetch API reader, and its stream resumes later", async () => {
  const [peer, other] = await linkedPeers(2);
  const admin = createAdmin(peer!, { auth: "application" });
  const open = () => admin.fetch(new Request("http://shop.example/api/v1/events?types=message"));
  const [stream, second] = [await open(), await open()];
  const count = 9_000;
  const untilLast = (response: Response) => eventsUntil(response, (all) => all.at(-1)?.body.preview === `${count - 1}`);
  for (let from = 0; from < count; from += 500) {
    await Promise.all(Array.from({ length: 500 }, (_, at) => other!.publish("news", `${from + at}`)));
  }
  // A peer acknowledges a message before its subscribers get it. The second reader shows when the endpoint has all.
  await untilLast(second);
  const events = await untilLast(stream);
  const lost = events.filter(({ type }) => type === "dropped").reduce((sum, { body }) => sum + body.count, 0);
  expect(lost).toBeGreaterThan(0);
  expect(events.filter(({ type }) => type === "message")).toHaveLength(count - lost);
});

test("createAdmin requires a token or application auth", async () => {
  const [peer] = await linkedPeers(1);
  expect(() => createAdmin(peer!)).toThrow(/pass a token.*auth: "application"/);
  expect(() => createAdmin(peer!, { token: "" })).toThrow("the token in the options is shorter than 16 characters");
  expect(() => createAdmin(peer!, { auth: "none" as never })).toThrow("auth must be one of token, application");
  expect(() => createAdmin(peer!, { auth: "application", token })).toThrow("a token has no effect");
});
