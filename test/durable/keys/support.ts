/** A test network whose peers have data directories. */

import {
  type Keys,
  type KeysOptions,
  type ListOptions,
  localStores,
  openKeys,
} from "../../../src/durable/keys/index.ts";
import { DirectoryStorage } from "../../../src/durable/queue/host/directory-storage.ts";
import { queueOfStore } from "../../../src/durable/queue/model/store-name.ts";
import { createTestNetwork, type TestNetworkOptions, type TestPeerOptions } from "../../../src/index.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { diskOf } from "../../../src/sim/data-directory/virtual-disk.ts";
import { scheduleOf } from "../queue/support/world.ts";

export const oneMachine = { dataDir: "a", peers: 2 };
export const threeMachines = { dataDir: ["a", "b", "c"] };
export const layouts: [string, TestNetworkOptions][] = [
  ["one directory", oneMachine],
  ["three directories", threeMachines],
];

/** The replica of a store that a peer runs, if it is its directory's holder. */
export const replicaAt = (peer: Peer, store = "app") =>
  DirectoryStorage.of(peer)?.queues.get(queueOfStore(store))?.replica;

export async function deployment(options: TestNetworkOptions) {
  const network = await createTestNetwork({ latencyMs: [1, 2], ...options });
  const warnings: { code: string; message: string }[] = [];
  const watched = (peer: Peer): Peer => {
    peer.on("storage", ({ code, message }) => warnings.push({ code, message }));
    peer.on("queue-trouble", () => {});
    return peer;
  };
  const until = <Value>(call: Promise<Value>) => network.until(call, { limitMs: 300_000 });
  const running = () => network.peers.filter((peer) => !scheduleOf(peer).isEnded);
  return {
    network,
    running,
    warnings,
    until,
    peers: network.peers.map(watched),
    open: (peer: Peer, name = "app", keysOptions?: KeysOptions) => until(openKeys(peer, name, keysOptions)),
    start: (dataDir: string | undefined, more?: TestPeerOptions) => watched(network.addPeer({ dataDir, ...more })),
    leader: (store = "app") =>
      running().find((peer) => localStores(peer).some(({ name, role }) => name === store && role === "leader"))!,
    disk: (dataDir: string) => diskOf(network, dataDir),
    /** The values of a listing, by key. */
    async contentOf(keys: Keys, listOptions: ListOptions | string = {}) {
      const entries = await until(Array.fromAsync(keys.list(listOptions)));
      return Object.fromEntries(entries.map(({ key, value }) => [key, value]));
    },
  };
}
