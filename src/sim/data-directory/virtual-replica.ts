/**
 * The log and the database in a virtual data directory. This file is part of `import "hearsay"`, so it imports only
 * types from the storage.
 */
import type { SimulatedDisk } from "../../durable/storage/simulated-volume.ts";
import type { VirtualVolume, VolumeUser } from "./virtual-volume.ts";

/** Stands for the replica's files where a file lock, an event or `beforeCall` names a queue. */
const name = "hearsay.raft";

/** The volume's disk, as seen by the process named `self`. */
export function simulatedDisk(
  volume: VirtualVolume,
  self: string,
  user: VolumeUser,
  hasEnded: () => boolean,
): SimulatedDisk {
  return {
    path: volume.path,
    get files() {
      return volume.replicaFiles;
    },
    get isFull() {
      return volume.isFull;
    },
    get reserveBytes() {
      return volume.reserveBytes;
    },
    set reserveBytes(bytes) {
      volume.reserveBytes = bytes;
    },
    get capacityBytes() {
      return volume.capacityBytes;
    },
    get hasEnded() {
      return hasEnded();
    },
    take() {
      if (hasEnded() || volume.lock.holder !== self) return undefined;
      const holder = {};
      volume.fileLocks.set(name, holder);
      return () => !hasEnded() && volume.fileLocks.get(name) === holder;
    },
    async wait(call) {
      if (volume.beforeCall !== undefined) await volume.beforeCall(call, name);
      await user.systemCall(volume.syncMs);
    },
    record: (did) => user.record?.({ did, queue: name }),
  };
}
