/**
 * Game rooms that live in memory, and keep their scores through a deployment. `POST /<room>` gives a point to the player
 * in the body, `GET /<room>` shows the scores, and `GET /` shows where the shards are. Start several, each with its own
 * `PORT` and `HEARSAY_STABLE_NAME`. Runs until SIGTERM or Ctrl-C.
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
  try {
    if (room === "") {
      const hosts = rooms.placement().map(({ peer, shards }) => [peer.stableName ?? peer.address, shards]);
      return void response.end(json(Object.fromEntries(hosts)));
    }
    const answer = await rooms.request(room, request.method === "POST" ? await text(request) : "");
    response.end(answer.payload);
  } catch (error) {
    response.writeHead(503).end(String(error));
  }
});
server.listen(Number(process.env.PORT ?? 0), "127.0.0.1", () => {
  console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port} is the peer ${peer.address}`);
});

peer.onDrain(() => new Promise((resolve) => server.close(resolve)));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => peer.drain());
