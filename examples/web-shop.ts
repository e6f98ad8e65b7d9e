/**
 * A web application with sessions, a rate limit, a cache and billing, and no Redis. Any number of its processes can share
 * a data directory, and each may be restarted or killed at any time.
 *
 * Copy it into your project as `shop.mts`:
 *
 *     npm install express express-rate-limit express-session keyv
 *     HEARSAY_DATA_DIR="$HOME/demo-data" SESSION_SECRET=change-me PORT=3000 node shop.mts
 *
 *     curl -c cookies -X POST http://127.0.0.1:3000/login/ann
 *     curl -b cookies -X PUT http://127.0.0.1:3000/orders/1/tea
 *     curl -b cookies http://127.0.0.1:3000/account
 */
import type { AddressInfo } from "node:net";
import express from "express";
import { rateLimit } from "express-rate-limit";
import session from "express-session";
import { createPeer, json } from "hearsay";
import { HearsayRateLimitStore } from "hearsay/express-rate-limit";
import { HearsaySessionStore } from "hearsay/express-session";
import { openKeys } from "hearsay/keys";
import { HearsayKeyvStore } from "hearsay/keyv";
import { openQueue } from "hearsay/queue";
import { Keyv } from "keyv";

declare module "express-session" {
  interface SessionData {
    user: string;
  }
}
type Order = { id: string; user: string; cents: number };

const peer = await createPeer();
const shop = await openKeys(peer, "shop");
const billing = await openQueue<Order>(peer, "billing");
const cache = new Keyv<number>(new HearsayKeyvStore(peer, { maxBytes: 10_000_000, evict: true }));
/** Stands for your database. */
const catalog = new Map(Object.entries({ tea: 300, cake: 450 }));

async function priceOf(item: string): Promise<number | undefined> {
  const cached = await cache.get(item);
  if (cached === undefined && catalog.has(item)) await cache.set(item, catalog.get(item)!, 60_000);
  return cached ?? catalog.get(item);
}

// A user's orders are one group, so they are billed one at a time. A job may run twice, and its check then fails.
billing.work(
  async ({ data: { id, user, cents } }) => {
    const { value: before = 0 } = await shop.get<number>(`owed/${user}`);
    await shop.atomic([
      { check: `bill/${id}`, version: 0 },
      { set: `bill/${id}`, value: { before, cents } },
      { set: `owed/${user}`, value: before + cents },
    ]);
  },
  { concurrency: 8 },
);

const app = express();
const secret = process.env.SESSION_SECRET!;
app.use(rateLimit({ windowMs: 600_000, limit: 1_000, store: new HearsayRateLimitStore(peer) }));
app.use(session({ secret, resave: false, saveUninitialized: false, store: new HearsaySessionStore(peer) }));

// A real application checks a password here.
app.post("/login/:user", (request, response, next) => {
  request.session.regenerate((error) => {
    if (error) return next(error);
    request.session.user = encodeURIComponent(request.params.user);
    response.sendStatus(204);
  });
});
app.use(({ session }, response, next) => (session.user === undefined ? response.sendStatus(401) : next()));

// The client chooses the order's number, so it can repeat a request whose answer it has missed.
app.put("/orders/:number/:item", async ({ params, session }, response) => {
  const cents = await priceOf(params.item);
  if (cents === undefined) return response.sendStatus(404);
  const order = { id: `${session.user}/${params.number}`, user: session.user!, cents };
  const done = await shop.atomic([
    { check: `order/${order.id}`, version: 0 },
    { set: `order/${order.id}`, value: order },
    { add: billing, payload: json(order), group: order.user },
  ]);
  return response.sendStatus(done ? 201 : 200);
});
app.get("/account", async ({ session: { user } }, response) => {
  response.json({ user, owed: (await shop.get(`owed/${user}`)).value ?? 0 });
});

const server = app.listen(Number(process.env.PORT ?? 0), "127.0.0.1", (error) => {
  if (error) throw error;
  console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
});
// A keep-alive connection that stays in use would hold up `server.close`.
server.prependListener(
  "request",
  (_request, response) => server.listening || response.setHeader("connection", "close"),
);

// The drain finishes the open requests and jobs.
peer.onDrain(() => new Promise((resolve) => server.close(resolve)));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => peer.drain());
