/**
 * One replica of a small shop. Each replica takes orders over HTTP, answers requests for prices, and writes invoices from
 * a durable queue. It runs until SIGTERM or Ctrl-C.
 *
 * Copy it into your project as `service.mts`, and start three replicas, each in its own terminal:
 *
 *     npm install @opentelemetry/api
 *     HEARSAY_DATA_DIR="$HOME/demo-data" NAME=one PORT=3001 node service.mts
 *     HEARSAY_DATA_DIR="$HOME/demo-data" NAME=two PORT=3002 node service.mts
 *     HEARSAY_DATA_DIR="$HOME/demo-data" NAME=three PORT=3003 node service.mts
 *
 *     curl -X POST 'http://127.0.0.1:3001/orders?user=ann&item=tea'
 *     curl http://127.0.0.1:3002/orders
 */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { createPeer, type Exchange, json } from "hearsay";
import { serveAdmin } from "hearsay/admin";
import { tracePeer } from "hearsay/otel";
import { openQueue } from "hearsay/queue";

interface Order {
  id: string;
  user: string;
  item: string;
  cents: number;
}

interface Topics {
  price: Exchange<string, { cents: number } | null>;
  banner: Uint8Array;
  audit: string;
  [topic: `user:${string}:ordered`]: Order;
}

const name = process.env.NAME ?? `shop-${process.pid}`;
const prices = new Map(Object.entries({ tea: 300, cake: 450 }));
const bannerMaxBytes = 20_000_000;
/** The latest orders at all replicas. */
const recent: (Order & { takenBy: string | undefined })[] = [];
/** A real shop would also store it, and load it at the start. */
let banner: Uint8Array = new Uint8Array();

// The data directory, and any addresses and secret, come from the environment.
const peer = await createPeer<Topics>({ logger: console, tags: { name } });
// Records spans once you set up an OpenTelemetry SDK.
tracePeer(peer, { template: (topic) => (topic.startsWith("user:") ? "user:{id}:ordered" : undefined) });

peer.answer("price", (question) => {
  const cents = prices.get(question.text());
  return json(cents === undefined ? null : { cents });
});

// The jobs are in the data directory. Without one, `store` keeps them in the memory of two running replicas.
const invoices = await openQueue<Order>(peer, "invoice", { store: true });
invoices.work(
  async (job) => {
    await sleep(50, undefined, { signal: job.signal }); // slow work
    // A job may run twice. The order's id makes both runs write the same file.
    console.log(`wrote ${job.data.id}.pdf`);
  },
  { concurrency: 4 },
);

peer.listen(
  "user:*:ordered",
  (message) => {
    if (recent.push({ ...message.json(), takenBy: message.headers.replica }) > 100) recent.shift();
  },
  { match: "glob", onError: console.error },
);

peer.listen("banner", (message) => {
  banner = message.payload;
});

type Result = [status: number, body: string | Uint8Array];

async function takeOrder(user: string, item: string): Promise<Result> {
  // The request is safe to repeat, so it may go to another replica if the first one dies.
  const price = (await peer.request("price", item, { key: item, retry: true })).json();
  if (price === null) return [404, "there is no such item"];
  const order = { id: randomUUID(), user, item, cents: price.cents };
  // Once this resolves, the invoice is written even if this process crashes.
  await invoices.addJson(order, { timeoutMs: 15_000, waitMs: 5_000 });
  // The message is outdated after a minute, so a replica that was cut off for longer skips it.
  const options = { headers: { replica: name }, expiresInMs: 60_000, allowAlone: true };
  await peer.publish(`user:${user}:ordered`, json(order), options);
  // The customer need not wait for an acknowledgement.
  // `npx --no hearsay subscribe audit --data-dir ~/demo-data` prints these lines.
  await peer.enqueue("audit", `${user} has ordered ${item}`);
  return [201, order.id];
}

async function replaceBanner(request: IncomingMessage): Promise<Result> {
  if (!(Number(request.headers["content-length"]) <= bannerMaxBytes)) return [413, "a banner has at most 20 MB"];
  // If it were retained, this large message would evict many small ones.
  await peer.publish("banner", Buffer.concat(await request.toArray()), {
    inParts: true,
    retain: false,
    allowAlone: true,
  });
  return [204, ""];
}

async function route(request: IncomingMessage): Promise<Result> {
  const { pathname, searchParams } = new URL(request.url ?? "/", "http://shop");
  const [user, item] = [searchParams.get("user") ?? "", searchParams.get("item") ?? ""];
  switch (`${request.method} ${pathname}`) {
    case "POST /orders":
      return /^\w{1,64}$/.test(user) ? takeOrder(user, item) : [400, "name a user, with letters and digits"];
    case "GET /orders":
      return [200, JSON.stringify(recent)];
    case "PUT /banner":
      return replaceBanner(request);
    case "GET /banner":
      return [200, banner];
    default:
      return [404, "there is no such path"];
  }
}

const server = createServer(async (request, response) => {
  const [status, body] = await route(request).catch((error: unknown): Result => {
    console.error(error);
    return [503, "try again later"];
  });
  // A keep-alive connection would delay the shutdown.
  response.writeHead(status, server.listening ? {} : { connection: "close" }).end(body);
});
await once(server.listen(Number(process.env.PORT ?? 0), "127.0.0.1"), "listening");
const admin = await serveAdmin(peer);
const stopped = new Promise((stop) => process.on("SIGINT", stop).on("SIGTERM", stop));
// Without HEARSAY_HTTP_TOKEN, the URL contains a generated token. So only a terminal gets it, and no log.
const dashboard = process.stdout.isTTY ? admin.url : new URL("/", admin.url);
console.log(`shop at http://127.0.0.1:${(server.address() as AddressInfo).port}/ and dashboard at ${dashboard}`);

await stopped;
// Finish the open HTTP requests first. Then finish the work for other replicas, hand the queue over, and leave.
await new Promise((resolve) => server.close(resolve));
await peer.drain({ timeoutMs: 10_000 }).catch((error: Error) => {
  // Work is unfinished, or this was the last replica and had no data directory for its jobs.
  console.error(error.message);
  process.exitCode = 1;
});
