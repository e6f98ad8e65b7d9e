/**
 * Game rooms that live in memory, and keep their scores through a deployment. `POST /<room>` gives a point to the player
 * in the body, `GET /<room>` shows the scores, and `GET /` shows where the shards are. Start several, each with its own
 * `PORT` and `HEARSAY_STABLE_NAME`, and with the others' addresses in `HEARSAY_PEERS`. Runs until SIGTERM or Ctrl-C.
 */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { createPeer, json } from "hearsay";
import { openShards } from "hearsay/shards";

type Scores = [player: string, points: number][];

const peer = await createPeer();
const rooms = openShards(peer, "rooms", { count: 64 });

rooms.host((_shard, { saved }) => {
  // After a crash there is no saved state. A game that must survive one loads its rooms from a database here.
  const games = new Map(saved?.json<[room: string, scores: Scores][]>());
  return {
    answer(question) {
      const player = question.text();
      const scores = new Map(games.get(question.key));
      if (player !== "") games.set(question.key, [...scores.set(player, (scores.get(player) ?? 0) + 1)]);
      return json(Object.fromEntries(scores));
    },
    save: () => json([...games]),
  };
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
