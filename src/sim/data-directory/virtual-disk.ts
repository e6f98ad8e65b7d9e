/** Faults of the disk under a virtual data directory, for this project's tests and its checker. */
import type { TestNetwork } from "../test-network.ts";
import { directoriesByNetwork } from "./test-directories.ts";
import type { VirtualVolume } from "./virtual-volume.ts";

/** All that a directory stores, but nothing of its processes or of the condition of its disk. */
export type Backup = Omit<
  { [Key in keyof VirtualVolume]: VirtualVolume[Key] },
  | "path"
  | "syncMs"
  | "isFull"
  | "reserveBytes"
  | "capacityBytes"
  | "beforeCall"
  | "localPort"
  | "processes"
  | "sockets"
  | "fileLocks"
  | "lock"
  | "passLock"
  | "delete"
>;

/** Reads and changes a directory from outside, as an operator or a hardware fault does. */
export class VirtualDisk {
  /** Its `isFull` and `beforeCall` make the disk full, slow or broken. */
  readonly volume: VirtualVolume;

  constructor(volume: VirtualVolume) {
    this.volume = volume;
  }

  /**
   * Drops what was not synced. Crash the directory's processes first.
   *
   * @param remainsOf - what a file keeps of its unsynced bytes, for a torn write. Default: nothing
   */
  losePower(remainsOf: (unsynced: Buffer) => Uint8Array = () => new Uint8Array()): void {
    // A crashed test peer still runs its pending microtasks. Without its locks, they can't write any more.
    this.volume.fileLocks.clear();
    for (const [queue, { chunks, syncedChunks }] of this.volume.files)
      this.volume.files.set(queue, { chunks: chunks.slice(0, syncedChunks) });
    // A database goes back to its last checkpoint.
    for (const [name, { bytes, size, syncedSize }] of this.volume.replicaFiles) {
      const remains = size > syncedSize ? remainsOf(Buffer.from(bytes.subarray(syncedSize, size))) : new Uint8Array();
      this.writeReplicaFile(name, Buffer.concat([bytes.subarray(0, syncedSize), remains]));
    }
  }

  /** The names of the log's segments and of the database, with those that were set aside. */
  get replicaFiles(): string[] {
    return [...this.volume.replicaFiles.keys()];
  }

  /** A copy of a segment of the log, or of the database as of its last checkpoint. Empty if there is no such file. */
  readReplicaFile(name: string): Buffer {
    const file = this.volume.replicaFiles.get(name);
    return Buffer.from(file?.bytes.subarray(0, file.size) ?? []);
  }

  /** Replaces a segment of the log or the database, durably. The next holder reads the new content. */
  writeReplicaFile(name: string, content: Uint8Array): void {
    const size = content.length;
    this.volume.replicaFiles.set(name, { bytes: new Uint8Array(content), size, syncedSize: size });
  }

  /** Takes all free space, but leaves the replica its reserve, which on a real disk has at least 1 MiB. */
  fill(reserveBytes: number = 2 ** 20): void {
    Object.assign(this.volume, { isFull: true, reserveBytes });
  }

  /** Leaves an empty directory, as a new disk does. */
  wipe(): void {
    this.volume.delete();
  }

  /** Like `cp -r`. */
  backUp(): Backup {
    const {
      path,
      syncMs,
      isFull,
      reserveBytes,
      capacityBytes,
      beforeCall,
      localPort,
      processes,
      sockets,
      fileLocks,
      ...stored
    } = this.volume;
    return structuredClone(stored);
  }

  /** Replaces the whole directory with a backup, which may be that of another disk. End its processes first. */
  restore(backup: Backup): void {
    this.wipe();
    Object.assign(this.volume, structuredClone(backup));
    for (const file of this.volume.files.values()) file.syncedChunks = file.chunks.length;
    for (const file of this.volume.replicaFiles.values()) file.syncedSize = file.size;
  }
}

/** The disk of the directory that a test network's peers name in `dataDir`. No peer need have used it yet. */
export function diskOf(network: TestNetwork, dataDir: string): VirtualDisk {
  return new VirtualDisk(directoriesByNetwork.get(network)!.volumeOf(dataDir));
}
