/** Results that cover all servers are complete, or errors. */
import { setTimeout as sleep } from "node:timers/promises";
import { Server } from "socket.io";
import { expect, test } from "vitest";
import { createTestNetwork, type Peer, type TestNetwork } from "../../../src/index.ts";
import { createAdapter } from "../../../src/integrations/adapters/socket.io.ts";
import { stateOf } from "../../support/api/api-world.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { Servers } from "./socket.io-servers.ts";

const serverAt = (peer: Peer): Server => new Server({ adapter: createAdapter(peer, { requestsTimeout: 20 }) });

/** Lets virtual time and real sockets make progress together. */
async function finish<Result>(network: TestNetwork, promise: Promise<Result>): Promise<Result> {
  while ((await stateOf(promise)) === "pending") await Promise.all([network.advance(20), sleep(1)]);
  return promise;
}

async function expectTimeouts(io: Server): Promise<void> {
  await expect(io.fetchSockets()).rejects.toThrow("timeout reached");
  await expect(io.serverSideEmitWithAck("ask")).rejects.toThrow("timeout reached");
  await expect(io.timeout(20).emitWithAck("ask")).rejects.toThrow("timed out");
}

test("a request fails if a suspect server has not answered in time", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 3 }));
  const [here, there] = network.peers as [Peer, Peer];
  const [io] = [serverAt(here), serverAt(there)];
  await network.advance(5_000);
  network.freeze(there);
  while (here.peers({ where: { status: "suspect" } }).length === 0) await network.advance(10);
  await expectTimeouts(io);
});

test("a server that stalls for 25 s is not left out of a request", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 3 }));
  const [here, there] = network.peers as [Peer, Peer];
  const [io] = [serverAt(here), serverAt(there)];
  await network.advance(5_000);
  network.freeze(there);
  await network.advance(25_000);
  await expectTimeouts(io);
});

test("a request fails if a new server does not learn of the others in time", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 1 }));
  serverAt(network.peers[0]!);
  await expectTimeouts(serverAt(network.addPeer()));
});

test("a new server's first count and acknowledgements include the other servers", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 1 }));
  const servers = new Servers();
  const { client } = await servers.visit(await finish(network, servers.addServer({}, network.peers[0]!)));
  client.on("ask", (ack) => ack("yes"));
  await network.advance(5_000);
  const io = serverAt(network.addPeer());
  const results = Promise.all([io.of("/").adapter.serverCount(), io.timeout(30_000).emitWithAck("ask")]);
  expect(await finish(network, results)).toEqual([2, ["yes"]]);
  await finish(network, servers.close());
});
