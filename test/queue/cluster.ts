/** Named replicas with files in a test network, for tests of elections, merges and handovers. */
import { onTestFinished } from "vitest";
import { createTestNetwork, type TestNetworkOptions } from "../../src/index.js";
import { openQueue, type QueueOptions } from "../../src/queue/index.js";

export const dayMs = 86_400_000;

/** The replicas start in the order of their names, so the first one leads. `app` stores nothing. */
export async function cluster(names: string, replica: QueueOptions = {}, options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ peers: 0, seeds: 1, latencyMs: [1, 1], ...options });
  onTestFinished(() => {
    for (const peer of network.peers) network.crash(peer);
  });
  const warnings: string[] = [];
  const namesByPeer = new Map<string, string>();

  async function start(name: string, queueOptions: QueueOptions = { file: `/${name}`, ...replica }) {
    const peer = network.addPeer();
    namesByPeer.set(peer.id, name);
    peer.on("storage", ({ message }) => warnings.push(message));
    for (const event of ["handler-error", "attempt-failed", "queue-trouble"] as const) peer.on(event, () => {});
    const queue = await network.until(openQueue(peer, "mail", queueOptions));
    await network.advance(1_000);
    return { peer, queue };
  }

  const replicas = [];
  for (const name of names) replicas.push(await start(name));
  const app = await start("app", {});
  return { network, replicas, app, start, warnings, namesByPeer, until: network.until.bind(network) };
}
