/** Services of one test network, each with a folder that outlasts its processes. */
import { extensionKey } from "../../src/api/extension.js";
import { storeForFactory } from "../../src/queue/factory/factory-storage.js";
import { memoryFile } from "../../src/queue/file/memory-file.js";
import type { ReplicaOptions } from "../../src/queue/group/storage-requests.js";
import { localQueues, openQueue } from "../../src/queue/index.js";
import { virtualWorld } from "./virtual-world.js";

/** A factory's `dataDir` is on the real disk, so its storage is started by hand, with a virtual one. */
function virtualDisk() {
  const logs = new Map();
  const aside = new Map();
  const faults = { keepsNoFiles: false };
  const fileOf = (queue) => {
    const file = memoryFile(logs, queue);
    let deletes = false;
    const close = async () => (deletes ? void logs.delete(queue) : file.close());
    async function keepDeleted(kind) {
      if (faults.keepsNoFiles) throw Object.assign(new Error("no space"), { code: "ENOSPC" });
      aside.set(`${queue}.${kind}`, [...logs.get(queue).chunks]);
      return `${queue}.${kind}`;
    }
    return { ...file, close, keepDeleted, deleteOnClose: () => (deletes = true) };
  };
  let entries = [];
  const obliterated = { read: () => entries, write: (names) => (entries = names) };
  const folder = { queues: () => [...logs.keys()], fileOf, obliterated };
  return { logs, aside, faults, folder, marks: new Set<string>() };
}

type Options = ReplicaOptions & { readonly service?: string };

export async function serviceWorld(randomSeed = 1) {
  const world = await virtualWorld(randomSeed);
  const disks = new Map<string, ReturnType<typeof virtualDisk>>();

  /** Starts a process on a disk, whose application opens the queue `opens`. */
  async function service(
    diskName: string,
    opens: string | undefined,
    { service, ...options }: Options = {},
    heapBytes?: number,
  ) {
    if (!disks.has(diskName)) disks.set(diskName, virtualDisk());
    const disk = disks.get(diskName)!;
    for (const log of disk.logs.values()) log.isOpen = false;
    const started = await world.start({ service }, heapBytes);
    const stored = storeForFactory(started.peer, started.peer[extensionKey], disk, options);
    const open = (name) => world.until(stored.store(`bull:${name}`));
    if (opens !== undefined) await open(opens);
    await world.network.advance(3_000);
    return {
      ...started,
      disk,
      open,
      stores: (name) => localQueues(started.peer).some((one) => one.name === `bull:${name}` && one.role !== "client"),
      drain: () => world.until(started.peer.drain()),
    };
  }

  /** A process whose peer has a data directory. */
  async function directory(dataDir: string, opens: string) {
    const peer = world.network.addPeer({ dataDir });
    const queue = await world.until(openQueue(peer, opens, { copies: 1 }));
    await world.network.advance(3_000);
    return { queue, drain: () => world.until(peer.drain()) };
  }

  return { ...world, service, directory };
}
