/** The simulator's back end for processes that store a queue in memory, or in a data directory of their own. */

import { Directory } from "../../../src/durable/engine/directory.ts";
import { processName } from "../../../src/peer/api/data-directory.ts";
import { type ExtensionHooks, extensionKey } from "../../../src/peer/api/extension.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import {
  defaultMaxPauseMs,
  VirtualDirectory,
  type VirtualDirectoryUser,
} from "../../../src/sim/data-directory/virtual-directory.ts";
import { type Backup, VirtualDisk } from "../../../src/sim/data-directory/virtual-disk.ts";
import { VirtualVolume } from "../../../src/sim/data-directory/virtual-volume.ts";
import type { DiskFaults } from "../common/cluster.ts";
import { noteDamage } from "../common/databases.ts";
import type { Application } from "../common/host.ts";
import { ownLibrary } from "../common/library.ts";
import type { Outage, Plan, Slot } from "../common/plan.ts";
import { addressOf, VirtualCluster } from "../common/virtual-cluster.ts";
import { VirtualHost, type VirtualHostOptions } from "../common/virtual-host.ts";
import { type Disk, diskFaultsOf } from "./disk.ts";
import { mountsDirectory } from "./volumes.ts";

/** A process that is alone listens on a port above this, which no other machine knows. */
const unknownPortMin = 40_000;

/** Starts the application of one process. `nowMs` counts from the start of the history. */
export type StartQueueApp = (peer: Peer, host: VirtualHost, slot: Slot, nowMs: number) => Application;

/** The files of a volume's replica, without those that were set aside. */
function diskOf(volume: VirtualVolume): Disk<Backup> {
  const disk = new VirtualDisk(volume);
  return {
    files: disk.replicaFiles.filter((name) => !name.includes("/")),
    read: (name) => disk.readReplicaFile(name),
    syncedBytes: (name) => volume.replicaFiles.get(name)!.syncedSize,
    write(name, content) {
      if (name.endsWith(".db") && !disk.readReplicaFile(name).equals(content)) noteDamage(disk);
      disk.writeReplicaFile(name, content);
    },
    wipe: () => disk.wipe(),
    backUp: () => disk.backUp(),
    restore: (backup) => disk.restore(backup),
  };
}

/** Each slot has a volume with the same number, which holds one data directory. */
export class QueueCluster extends VirtualCluster {
  readonly diskFaults: DiskFaults = diskFaultsOf((volume) => diskOf(this.#volumes[volume]!));
  readonly #volumes: readonly VirtualVolume[];

  constructor(plan: Plan, startApp: StartQueueApp) {
    super(plan, ownLibrary, (peer, host, slot) => startApp(peer, host, slot, this.now));
    this.#volumes = plan.slots.map(({ syncMs = 1 }) => new VirtualVolume("/data", syncMs));
  }

  override setOutages(outages: readonly Outage[]): void {
    for (const [slot, volume] of this.#volumes.entries())
      volume.isFull = outages.some((one) => one.slot === slot && one.do === "full-disk");
    super.setOutages(outages);
  }

  protected override createHost(given: VirtualHostOptions): VirtualHost {
    const { slot, spawned } = this.history.processes[given.number - 1]!;
    const options: VirtualHostOptions = {
      ...given,
      ...this.#contactsOf(slot, given),
      holdsOutput: slot.store !== undefined,
      startApp(peer, host) {
        // Opening a queue starts microtasks, which must run before virtual time passes.
        given.onActivity();
        return given.startApp(peer, host);
      },
    };
    if (!mountsDirectory(slot)) return super.createHost(options);
    return this.#createWithDirectory(options, this.#volumes[spawned.volume!]!, slot);
  }

  #contactsOf({ peers, aloneUntilMs = 0 }: Slot, options: VirtualHostOptions): Partial<VirtualHostOptions> {
    const { slot, number, self } = options;
    if (this.now < aloneUntilMs) {
      const contact = { ...self.contact, address: addressOf(slot, unknownPortMin + number) };
      return { self: { ...self, contact }, beginning: { seeds: [], peers: [] } };
    }
    const others = peers?.filter((other) => other !== slot).map((other) => addressOf(other));
    return others === undefined ? {} : { beginning: { seeds: [], peers: others } };
  }

  /** Starts a process as `createPeer` starts one with `dataDir`. */
  #createWithDirectory(options: VirtualHostOptions, volume: VirtualVolume, slot: Slot): VirtualHost {
    const { maxPauseMs = defaultMaxPauseMs, zone } = slot;
    const { contact, epoch } = options.self;
    const user: VirtualDirectoryUser = {
      sleep: (forMs) => host.sleep(forMs),
      systemCall: (takesMs) => host.sleep(takesMs),
      get process() {
        return host.virtual.process;
      },
    };
    const entry = { contact, maxPauseMs, secret: "", startedAt: epoch };
    const directory = new VirtualDirectory(volume, processName({ id: contact.id, epoch }), entry, user);
    const tags = ownLibrary.ownTags({ slot: `${options.slot}` }, false, maxPauseMs, undefined, zone);
    const host: VirtualHost = new VirtualHost(this.network, {
      ...options,
      dataDirectory: directory,
      self: { ...options.self, tags },
      beginning: { ...options.beginning, contacts: directory.enter() },
      startApp(peer, own) {
        Directory.start(peer, hooks);
        return options.startApp(peer, own);
      },
    });
    const hooks: ExtensionHooks = Reflect.get(host.virtual.peer, extensionKey);
    hooks.schedule.whenEnded(() => directory.close());
    // A poison job kills its own process, so the cluster does not see every kill.
    const kill = host.kill.bind(host);
    host.kill = () => {
      kill();
      directory.kill();
    };
    void directory.watch();
    return host;
  }
}
