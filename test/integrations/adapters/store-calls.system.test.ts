/** Counts what each request sends to its stores, beside the same application on a real Redis. */
import { RedisStore } from "connect-redis";
import { rateLimit, type Store } from "express-rate-limit";
import type session from "express-session";
import { RedisStore as RedisRateLimitStore } from "rate-limit-redis";
import { createClient } from "redis";
import { expect, test, vi } from "vitest";
import { Lane } from "../../../src/durable/queue/client/lane.ts";
import { createPeer } from "../../../src/index.ts";
import { HearsayRateLimitStore } from "../../../src/integrations/adapters/express-rate-limit.ts";
import { HearsaySessionStore } from "../../../src/integrations/adapters/express-session.ts";
import { atEnd, closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { hasRedisServer, startRedisServer } from "../redis/redis-server.ts";
import { browser, serve, sessions } from "./web.ts";

/** @param count - the calls so far */
async function callsOf(store: session.Store, limits: Store, count: () => number): Promise<number[]> {
  const [url, visit] = [await serve(rateLimit({ limit: 100, store: limits }), sessions(store)), browser()];
  await visit(`${url}/me`);
  return Array.fromAsync(["me", "login/ann", "me", "login/bob", "logout"], async (path) => {
    const before = count();
    expect((await visit(`${url}/${path}`)).status).toBe(200);
    return count() - before;
  });
}

test.runIf(hasRedisServer)("a request with a session and a rate limit makes no more calls than on Redis", async () => {
  const client = await createClient({ url: (await startRedisServer()).url }).connect();
  atEnd(() => client.destroy());
  let commands = 0;
  const counting = new Proxy(client, {
    get:
      (_client, name) =>
      (...args: unknown[]) => {
        commands++;
        return Reflect.get(client, name).apply(client, args);
      },
  });
  const limits = new RedisRateLimitStore({ sendCommand: (...words) => counting.sendCommand(words) });
  expect(await callsOf(new RedisStore({ client: counting }), limits, () => commands)).toEqual([1, 2, 3, 3, 3]);

  const peer = closedAtEnd(await createPeer({ dataDir: tempFolder() }));
  const push = vi.spyOn(Lane.prototype, "push");
  atEnd(() => push.mockRestore());
  const ours = [new HearsaySessionStore(peer), new HearsayRateLimitStore(peer)] as const;
  // The session has just been written, so it needs no touch. One that it does need is a single call too.
  expect(await callsOf(...ours, () => push.mock.calls.length)).toEqual([1, 2, 2, 3, 3]);
  push.mockClear();
  await ours[0].touch("another", {});
  expect(push).toHaveBeenCalledOnce();
});
