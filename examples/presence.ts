/** The users in a chat room on three servers. When a server ends, its users disappear everywhere. Ends by itself. */
import { createPeer, json, type Peer } from "hearsay";

/** One server's view of the room. Call `connected` and `disconnected` from your WebSocket server. */
class Room {
  readonly #presence;

  constructor(peer: Peer, name: string) {
    this.#presence = peer.presence(name);
  }

  connected(user: string): void {
    this.#presence.track(user, json({ since: Date.now() }));
  }
  disconnected(user: string): void {
    this.#presence.untrack(user);
  }

  get users(): string[] {
    return this.#presence
      .list()
      .map(({ key }) => key)
      .sort();
  }
}

const first = await createPeer();
const servers = [first, await createPeer({ peers: [first.address] }), await createPeer({ peers: [first.address] })];
const rooms = servers.map((server) => new Room(server, "room:42"));
const seen = async (count: number) => {
  while (rooms[0]!.users.length !== count) await new Promise((resolve) => setTimeout(resolve, 10));
  return rooms[0]!.users.join(", ");
};
for (const [index, user] of ["ann", "bob", "cleo", "dan"].entries()) rooms[index % 3]!.connected(user);
console.log(`in the room: ${await seen(4)}`);
rooms[0]!.disconnected("dan");
console.log(`dan has gone: ${await seen(3)}`);
await servers.pop()!.close();
console.log(`and a server with cleo: ${await seen(2)}`);
for (const server of servers) await server.close();
