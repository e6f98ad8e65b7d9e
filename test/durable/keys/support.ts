/** A test network whose peers have data directories. */

import {
  type Keys,
  type KeysOptions,
  type ListOptions,
  localStores,
  openKeys,
} from "../../../src/durable/keys/index.ts";
import { keyOfBytes } from "../../../src/durable/keys/machine/tables.ts";
import { databaseName, databasesAmong } from "../../../src/durable/storage/files.ts";
import { databaseOf } from "../../../src/durable/storage/memory-volume.ts";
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
    /** The keys that a directory's own database has, of all stores and in order. */
    storedKeys(dataDir: string): string[] {
      const files = diskOf(network, dataDir).volume.replicaFiles;
      const database = databaseOf(files.get(databaseName(databasesAmong([...files.keys()]).at(-1)!))!);
      const rows = database.prepare("select key from keys order by key").all();
      return rows.map(({ key }) => keyOfBytes(key as Uint8Array));
    },
    /** The values of a listing, by key. */
    async contentOf(keys: Keys, listOptions: ListOptions | string = {}) {
      const entries = await until(Array.fromAsync(keys.list(listOptions)));
      return Object.fromEntries(entries.map(({ key, value }) => [key, value]));
    },
  };
}
