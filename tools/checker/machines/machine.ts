/** A machine with a data directory, and what can happen to its disk. */

import type { LocalQueue, Queue } from "../../../src/durable/queue/types.ts";
import { databaseOf } from "../../../src/durable/storage/memory-volume.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import type { VirtualDirectory } from "../../../src/sim/data-directory/virtual-directory.ts";
import { VirtualDisk } from "../../../src/sim/data-directory/virtual-disk.ts";
import { VirtualVolume } from "../../../src/sim/data-directory/virtual-volume.ts";
import { damageReplica, noteCopy, type Reach } from "../common/databases.ts";
import type { Dice } from "../common/dice.ts";
import type { ProcessRecord } from "../common/history.ts";
import { addressOf } from "../common/virtual-cluster.ts";
import type { VirtualHost } from "../common/virtual-host.ts";
import type { MachineLibrary } from "./library.ts";

/**
 * What a machine runs. A `dedicated` replica opens the queue as `hearsay queue replica` does. A `neighbor`
 * belongs to a service that never opens the queue. A `client` runs the application without a data directory.
 */
export type MachineKind = "application" | "dedicated" | "neighbor" | "client";

/** One start of the application, or of a script. */
export interface MachineProcess {
  readonly record: ProcessRecord;
  readonly host: VirtualHost;
  readonly directory: VirtualDirectory | undefined;
  readonly library: MachineLibrary;
  local(): LocalQueue | undefined;
  /** Set once it is open. */
  queue?: Queue;
}

/** Its number is its slot in the history, and its IP address ends in the next higher number. */
export class Machine {
  readonly slot: number;
  readonly address: Address;
  readonly kind: MachineKind;
  volume: VirtualVolume;
  /** The application's latest process. */
  process: MachineProcess | undefined;

  constructor(slot: number, syncMs: number, kind: MachineKind) {
    this.slot = slot;
    this.kind = kind;
    this.address = addressOf(slot);
    this.volume = new VirtualVolume("/data", syncMs);
  }

  /** Whether the application runs, and has not been told to end. */
  get isUp(): boolean {
    return this.process !== undefined && this.process.record.ending === undefined;
  }

  get isDown(): boolean {
    return this.process?.host.hasExited ?? true;
  }

  /** What the application knows of the queue, unless it is frozen. This sends nothing, so it wakes no stalled queue. */
  get local(): LocalQueue | undefined {
    if (this.isDown || this.process!.host.virtual.process.frozen) return undefined;
    return this.process!.local();
  }

  /** The size of the files in its directory. */
  get storedBytes(): number {
    return this.volume.replicaFiles.values().reduce((sum, { size }) => sum + size, 0);
  }

  /** Whether a database that was set aside has this text. */
  hasSetAside(text: string): boolean {
    return this.volume.replicaFiles
      .entries()
      .some(([name, file]) => /\/.*\.db$/.test(name) && Buffer.from(databaseOf(file).serialize()).includes(text));
  }

  /** Drops all unsynced data, or only its tail. */
  losePower(dice: Dice): void {
    new VirtualDisk(this.volume).losePower((rest) =>
      rest.subarray(0, dice.oneIn(2) ? dice.between(0, rest.length) : 0),
    );
  }

  loseDisk(): void {
    this.volume = new VirtualVolume(this.volume.path, this.volume.syncMs);
  }

  /** Flips a bit in the first half of one file. In the last write, that would look like a power loss. */
  damageDisk(dice: Dice): Reach {
    return damageReplica(new VirtualDisk(this.volume), dice);
  }

  /** Like `cp -r`: it takes all that a directory stores, but nothing of its processes. */
  copyFrom(other: Machine): void {
    const { processes: _processes, sockets: _sockets, fileLocks: _fileLocks, ...stored } = other.volume;
    Object.assign(this.volume, structuredClone(stored));
    for (const file of this.volume.replicaFiles.values()) file.syncedSize = file.size;
    noteCopy(new VirtualDisk(other.volume), new VirtualDisk(this.volume));
  }
}
