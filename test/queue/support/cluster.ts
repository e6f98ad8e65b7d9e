/** Named replicas with files or data directories in a test network, for tests of elections, merges and handovers. */
import { expect, onTestFinished } from "vitest";
import { createTestNetwork, type TestNetworkOptions } from "../../../src/index.js";
import { openQueue, type QueueOptions } from "../../../src/queue/index.js";

export const dayMs = 86_400_000;

/** Replicas with files. They start in the order of their names, so the first one leads. `app` stores nothing. */
export function cluster(names: string, replica: QueueOptions = {}, options: ClusterOptions = {}) {
  return startAll(names, (name) => ({ queue: { file: `/${name}`, ...replica } }), options);
}

/** Like {@link cluster}, with a data directory for each replica. Three of them make the list of voters binding. */
async function directories(names: string) {
  const world = await startAll(names, (dataDir) => ({ dataDir, queue: {} }), {});
  expect((await world.until(world.app.queue.status())).voting?.needsMajority).toBe(true);
  return world;
}

/** For `describe.each`: a cluster under each rule for a quorum. */
export const bothQuorums = [
  ["files", cluster],
  ["data directories", directories],
] as const;

/** `maxPauseMs` is for every peer. */
type ClusterOptions = TestNetworkOptions & { readonly maxPauseMs?: number };

type StorageOf = (name: string) => { readonly dataDir?: string; readonly queue: QueueOptions };

async function startAll(names: string, storageOf: StorageOf, { maxPauseMs, ...options }: ClusterOptions) {
  const network = await createTestNetwork({ peers: 0, seeds: 1, latencyMs: [1, 1], ...options });
  onTestFinished(() => {
    for (const peer of network.peers) network.crash(peer);
  });
  const warnings: string[] = [];
  const namesByPeer = new Map<string, string>();

  /** Without options, it starts a replica, or restarts the one with that name. */
  async function start(name: string, queueOptions?: QueueOptions) {
    const storage = queueOptions ? { queue: queueOptions } : storageOf(name);
    const peer = network.addPeer({ dataDir: storage.dataDir, maxPauseMs });
    namesByPeer.set(peer.id, name);
    peer.on("storage", ({ message }) => warnings.push(message));
    for (const event of ["handler-error", "attempt-failed", "queue-trouble"] as const) peer.on(event, () => {});
    const queue = await network.until(openQueue(peer, "mail", storage.queue));
    await network.advance(1_000);
    return { peer, queue };
  }

  const replicas = [];
  for (const name of names) replicas.push(await start(name));
  const app = await start("app", {});
  return { network, replicas, app, start, warnings, namesByPeer, until: network.until.bind(network) };
}
