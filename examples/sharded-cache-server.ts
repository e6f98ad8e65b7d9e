/**
 * Serves `sharded-cache.ts` over HTTP: `PUT /<key>` stores a value, `GET /<key>` reads it, and `GET /` lists the keys
 * of this process. Start several, each with its own `PORT` and `HEARSAY_STABLE_NAME`. Runs until SIGTERM or Ctrl-C.
 */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { createPeer } from "hearsay";
import { ShardedCache } from "./sharded-cache.ts";

const peer = await createPeer();
const cache = new ShardedCache(peer);

const server = createServer(async (request, response) => {
  const key = request.url!.slice(1);
  // A keep-alive connection that stays in use would hold up `server.close`, and so the drain.
  const reply = (status: number, body?: string | Uint8Array): void =>
    void response.writeHead(status, server.listening ? {} : { connection: "close" }).end(body);
  try {
    if (key === "") return reply(200, JSON.stringify([...cache.entries.keys()]));
    if (request.method === "PUT") await cache.set(key, await text(request));
    const value = request.method === "PUT" ? "" : await cache.get(key);
    reply(value === undefined ? 404 : 200, value);
  } catch (error) {
    reply(503, String(error));
  }
});
server.listen(Number(process.env.PORT ?? 0), "127.0.0.1", () => {
  console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port} is the peer ${peer.address}`);
});

peer.onDrain(() => new Promise((resolve) => server.close(resolve)));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => peer.drain());
