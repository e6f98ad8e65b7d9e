/**
 * Game rooms that keep their scores through deployments and crashes. `POST /<room>` gives a point to the player in the
 * body, `GET /<room>` shows the scores, and `GET /` shows where the shards are. Set `HEARSAY_DATA_DIR`, and start several,
 * each with its own `PORT`. Runs until SIGTERM or Ctrl-C.
 */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { createPeer, json } from "hearsay";
import { openShards } from "hearsay/shards";

type Scores = [player: string, points: number][];

const peer = await createPeer();
const rooms = openShards(peer, "rooms", { count: 64 });

rooms.serve<Scores>((call) => {
  const player = call.text();
  const scores = new Map(call.state);
  if (player !== "") call.state = [...scores.set(player, (scores.get(player) ?? 0) + 1)];
  return json(Object.fromEntries(scores));
});

const server = createServer(async (request, response) => {
  const room = request.url!.slice(1);
  // A keep-alive connection that stays in use would hold up `server.close`, and so the drain.
  const reply = (status: number, body?: string | Uint8Array): void =>
    void response.writeHead(status, server.listening ? {} : { connection: "close" }).end(body);
  try {
    if (room === "") {
      const hosts = rooms.placement().map(({ peer, shards }) => [peer.stableName ?? peer.address, shards]);
      return reply(200, json(Object.fromEntries(hosts)));
    }
    const answer = await rooms.request(room, request.method === "POST" ? await text(request) : "");
    reply(200, answer.payload);
  } catch (error) {
    reply(503, String(error));
  }
});
server.listen(Number(process.env.PORT ?? 0), "127.0.0.1", () => {
  console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port} is the peer ${peer.address}`);
});

peer.onDrain(() => new Promise((resolve) => server.close(resolve)));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => peer.drain());
