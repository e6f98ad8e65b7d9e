import cookie from "@fastify/cookie";
import fastifySession from "@fastify/session";
import fastify from "fastify";
import { expect, test, vi } from "vitest";
import { createPeer } from "../../../src/index.ts";
import { HearsaySessionStore, type SessionStoreOptions } from "../../../src/integrations/adapters/express-session.ts";
import { deployment, oneMachine } from "../../durable/keys/support.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { browser, secret, serve, sessions } from "./web.ts";

const minute = 60_000;
const lasting = (forMs: number, more = {}) => ({ cookie: { expires: new Date(Date.now() + forMs) }, ...more });

async function twoStores(options?: SessionStoreOptions) {
  const world = await deployment(oneMachine);
  const [one, other] = world.peers.map((peer) => new HearsaySessionStore(peer, options));
  const keys = await world.open(world.peers[0]!, "express-session");
  return { ...world, one: one!, other: other!, stored: (id: string) => world.until(keys.get(id)) };
}

test("a user who logs in at one Express server is known to another, until the logout", async () => {
  const dataDir = tempFolder();
  const start = async () => serve(sessions(new HearsaySessionStore(closedAtEnd(await createPeer({ dataDir })))));
  const [one, other, visit] = [await start(), await start(), browser()];
  await visit(`${one}/login/ann`);
  expect([(await visit(`${other}/me`)).text, (await browser()(`${other}/me`)).text]).toEqual(["ann", "nobody"]);
  await visit(`${other}/logout`);
  expect((await visit(`${one}/me`)).text).toBe("nobody");
});

test("Fastify saves, regenerates and destroys sessions in it", async () => {
  const store = new HearsaySessionStore(closedAtEnd(await createPeer({ dataDir: tempFolder() })));
  const app = closedAtEnd(fastify());
  app.register(cookie).register(fastifySession, { secret, store, cookie: { secure: false, maxAge: minute } });
  app.get("/visit", async ({ session }) => Object.assign(session, { user: `${session.user ?? ""}+` }).user);
  app.get("/regenerate", ({ session }) => session.regenerate(["user"]).then(() => ""));
  app.get("/logout", ({ session }) => session.destroy().then(() => ""));
  const [url, visit] = [await app.listen({ host: "127.0.0.1", port: 0 }), browser()];
  const texts: string[] = [];
  for (const path of ["visit", "visit", "regenerate", "visit", "logout"])
    texts.push((await visit(`${url}/${path}`)).text);
  expect([texts, await store.length()]).toEqual([["+", "++", "", "+++", ""], 0]);
});

test("compareAndSet follows other writes, but not a regeneration or a logout", async () => {
  const { one, other, until } = await twoStores();
  const of = (generation: string, user: string) => lasting(minute, { user, __fastifySessionMetadata: { generation } });
  await until(one.set("s", of("first", "a")));
  await until(other.compareAndSet("s", "first", of("first", "b")));
  await until(one.compareAndSet("s", "first", of("second", "c")));
  await expect(until(other.compareAndSet("s", "first", of("first", "d")))).rejects.toMatchObject({ code: "ENOENT" });
  expect(await until(other.get("s"))).toMatchObject({ user: "c" });
  await until(one.destroy("s"));
  await expect(until(other.compareAndSet("s", "second", of("second", "e")))).rejects.toMatchObject({ code: "ENOENT" });
  expect(await until(other.get("s"))).toBeNull();
});

test("a session ends with its cookie, or else after ttlMs", async () => {
  const { one, until, network } = await twoStores({ ttlMs: 10 * minute });
  await until(Promise.all([one.set("short", lasting(minute)), one.set("open", { cookie: { expires: null } })]));
  await until(one.set("over", lasting(minute)).then(() => one.set("over", lasting(-1))));
  const left: string[][] = [];
  for (const minutes of [0, 2, 9]) {
    await network.advance(minutes * minute);
    left.push(await until(one.ids()));
  }
  expect(left).toEqual([["open", "short"], ["open"], []]);
});

test("a touch moves the end of a session without its data, unless that gains less than 1%", async () => {
  const { one, other, until, network, stored } = await twoStores();
  await until(one.set("s", lasting(30 * minute, { user: "ann" })));
  const requestAfter = async (delayMs: number, forMs = 30 * minute) => {
    await network.advance(delayMs);
    await until(other.get("s").then(() => other.touch("s", lasting(forMs, { user: "stale" }))));
    return Math.round((await stored("s")).ttlMs! / 1_000);
  };
  expect([await requestAfter(10_000), await requestAfter(10_000), await requestAfter(0, minute)]).toEqual([
    1_790, 1_800, 60,
  ]);
  expect((await stored("s")).value).toMatchObject({ user: "ann" });
  await until(one.destroy("s").then(() => other.touch("s", lasting(30 * minute))));
  expect(await until(one.get("s"))).toBeNull();
});

test("sessions are listed, counted and cleared, and hold what JSON.stringify writes", async () => {
  const { one, other, until } = await twoStores();
  const cart = new (class Cart {
    items = [undefined, 1];
  })();
  await until(Promise.all([one.set("a", lasting(minute, { cart })), one.set("b", lasting(minute))]));
  expect(await until(other.all())).toMatchObject([{ id: "a", cart: { items: [null, 1] } }, { id: "b" }]);
  expect(await until(other.length())).toBe(2);
  await until(other.clear());
  expect(await until(one.all())).toEqual([]);
});

test("an error reaches the callback once, and without one it is no unhandled rejection", async () => {
  const { one, until, network } = await twoStores({ maxBytes: 100 });
  const callback = vi.fn();
  void one.set("s", lasting(minute), callback);
  void one.set("s", lasting(minute));
  await network.advance(1_000);
  expect(callback.mock.calls).toEqual([[expect.objectContaining({ code: "busy" })]]);
  await until(one.close());
  await expect(until(one.get("s"))).rejects.toMatchObject({ code: "closed" });
});

test("the options of a Redis store, and other mistakes, are refused at once", async () => {
  const [peer] = (await deployment(oneMachine)).peers;
  const start =
    (options: object, on: unknown = peer) =>
    () =>
      new HearsaySessionStore(on as never, options);
  expect(start({ ttl: 60 })).toThrow("there is no option ttl");
  expect(start({ ttlMs: 0 })).toThrow("ttlMs must be");
  expect(start({ name: "" })).toThrow(expect.objectContaining({ code: "bad-topic" }));
  expect(start({}, { client: {} })).toThrow("needs a peer");
});
