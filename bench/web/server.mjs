// One process of the shop in examples/web-shop.ts, on Hearsay or on Redis. It tells its parent its port.
import { once } from "node:events";
import express from "express";
import { rateLimit } from "express-rate-limit";
import session from "express-session";
import { Keyv } from "keyv";

const { dataDir, redisPort } = JSON.parse(process.argv[2]);
let billed = 0;

async function withHearsay() {
  const names = [
    "index",
    "keys/index",
    "queue/index",
    "adapters/express-session",
    "adapters/express-rate-limit",
    "adapters/keyv",
  ];
  const hearsay = Object.assign({}, ...(await Promise.all(names.map((name) => import(`../../lib/${name}.js`)))));
  const peer = await hearsay.createPeer({ dataDir, listen: { host: "127.0.0.1" } });
  const [shop, billing] = [await hearsay.openKeys(peer, "shop"), await hearsay.openQueue(peer, "billing")];
  const bill = async ({ data: { id, user, cents } }) => {
    const { value: before = 0 } = await shop.get(`owed/${user}`);
    await shop.atomic([
      { check: `bill/${id}`, version: 0 },
      { set: `bill/${id}`, value: { before, cents } },
      { set: `owed/${user}`, value: before + cents },
    ]);
    billed++;
  };
  billing.work(bill, { concurrency: 8 });
  return {
    sessions: new hearsay.HearsaySessionStore(peer),
    limits: new hearsay.HearsayRateLimitStore(peer),
    cache: new hearsay.HearsayKeyvStore(peer, { maxBytes: 10_000_000, evict: true }),
    place: (order) =>
      shop.atomic([
        { check: `order/${order.id}`, version: 0 },
        { set: `order/${order.id}`, value: order },
        { add: billing, payload: hearsay.json(order), group: order.user },
      ]),
    close: () => peer.close(),
  };
}

// BullMQ has no groups, and can't add a job in a transaction, so this side promises less.
async function withRedis() {
  const { createClient } = await import("redis");
  const { Queue, Worker } = await import("bullmq");
  const connection = { host: "127.0.0.1", port: redisPort };
  const client = await createClient({ socket: connection }).connect();
  const billing = new Queue("billing", { connection, defaultJobOptions: { removeOnComplete: true } });
  const script = await client.scriptLoad(`
    if redis.call("EXISTS", KEYS[1]) == 1 then return end
    local before = redis.call("INCRBY", KEYS[2], ARGV[1]) - ARGV[1]
    redis.call("SET", KEYS[1], cjson.encode({ before = before, cents = ARGV[1] }))`);
  const bill = async ({ data: { id, user, cents } }) => {
    await client.evalSha(script, { keys: [`bill/${id}`, `owed/${user}`], arguments: [String(cents)] });
    billed++;
  };
  new Worker("billing", bill, { connection, concurrency: 8 });
  return {
    sessions: new (await import("connect-redis")).RedisStore({ client }),
    limits: new (await import("rate-limit-redis")).RedisStore({ sendCommand: (...words) => client.sendCommand(words) }),
    cache: new (await import("@keyv/redis")).default(client),
    place: async (order) =>
      (await client.set(`order/${order.id}`, JSON.stringify(order), { condition: "NX" })) && billing.add("bill", order),
    close() {},
  };
}

const { sessions, limits, cache: store, place, close } = await (dataDir ? withHearsay() : withRedis());
const cache = new Keyv(store);

async function priceOf(item) {
  const cached = await cache.get(item);
  if (cached === undefined) await cache.set(item, 300, 600_000);
  return cached ?? 300;
}

const app = express();
const keyGenerator = (request) => request.headers["x-client"];
app.use(rateLimit({ windowMs: 600_000, limit: 1e9, keyGenerator, store: limits }));
app.use(session({ secret: "for the benchmark", resave: false, saveUninitialized: false, store: sessions }));
app.get("/login/:user", ({ params, session }, response) => {
  session.user = params.user;
  response.end();
});
app.use(({ session }, response, next) => (session.user === undefined ? response.sendStatus(401) : next()));
app.get("/page/:number/:item", async ({ params }, response) => response.json(await priceOf(params.item)));
app.get("/cart/:number/:item", async ({ params, session }, response) => {
  session.cart = { ...params, cents: await priceOf(params.item) };
  response.json(session.cart);
});
app.get("/order/:number/:item", async ({ params, session: { user } }, response) => {
  const isNew = await place({ id: `${user}/${params.number}`, user, cents: await priceOf(params.item) });
  response.sendStatus(isNew ? 200 : 409);
});

const server = app.listen(0, "127.0.0.1");
await once(server, "listening");
process.on("message", () => process.send({ billed }));
process.on("disconnect", async () => {
  await close();
  process.exit();
});
process.send({ port: server.address().port });
