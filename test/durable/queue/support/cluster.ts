/** Named replicas in a test network, for tests of elections, merges and handovers. */
import { expect, onTestFinished } from "vitest";
import { openQueue, type QueueOptions } from "../../../../src/durable/queue/index.ts";
import { createTestNetwork, type TestNetworkOptions } from "../../../../src/index.ts";
import { addProcess, type ProcessOptions } from "./world.ts";

export const dayMs = 86_400_000;

/** Replicas with data directories. They start in the order of their names, so the first one leads. `app` stores nothing. */
export function cluster(names: string, replica: QueueOptions = {}, options: ClusterOptions = {}) {
  return startAll(names, (dataDir) => ({ dataDir, ...replica }), options);
}

/** Like {@link cluster}, with replicas in memory. Their quorum is open: any `copies` of them may continue. */
export function memoryCluster(names: string, replica: QueueOptions = {}, options: ClusterOptions = {}) {
  return startAll(names, () => ({ store: true, ...replica }), options);
}

async function boundCluster(names: string) {
  const world = await cluster(names);
  expect((await world.until(world.app.queue.status())).voting?.needsMajority).toBe(true);
  return world;
}

/** For `describe.each`: a cluster under each rule for a quorum. */
export const bothQuorums = [
  ["memory", memoryCluster],
  ["data directories", boundCluster],
] as const;

/** `maxPauseMs` is for every peer. */
type ClusterOptions = TestNetworkOptions & { readonly maxPauseMs?: number };

type StorageOf = (name: string) => ProcessOptions;

async function startAll(names: string, storageOf: StorageOf, { maxPauseMs, ...options }: ClusterOptions) {
  // The first peer has no queue. The others join through it, whichever of them have crashed or are cut off.
  const network = await createTestNetwork({ peers: 1, latencyMs: [1, 1], ...options });
  onTestFinished(() => {
    for (const peer of network.peers) network.crash(peer);
  });
  const warnings: string[] = [];
  const namesByPeer = new Map<string, string>();

  /** Without options, it starts a replica, or restarts the one with that name. */
  async function start(name: string, processOptions = storageOf(name)) {
    const { peer, options: queueOptions } = addProcess(network, processOptions, { maxPauseMs });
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
